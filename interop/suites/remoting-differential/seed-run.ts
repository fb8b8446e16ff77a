/** Carries out the plan of one seed, step by step on both servers. */
import { messageOf } from '@settee/kit'
import { isTraced, until } from './client.ts'
import { Comparison, formatValue } from './comparison.ts'
import { itemAt, type SeedContext } from './context.ts'
import { Group } from './group.ts'
import { prepareProbes, probeNames } from './probes.ts'
import { Producer } from './producer.ts'
import type { RestartBarrier } from './restart-barrier.ts'
import type { Servers } from './servers.ts'
import { generatePlan, type Plan, type StepKind, type StepOf } from './steps.ts'
import { Topics, type Queue } from './topics.ts'

const slowWorkMs = 18_000
const commitEveryMs = 5000
const heartbeatEveryMs = 20_000
const maxQueueCount = 256

export class SeedRun {
  readonly comparison: Comparison = new Comparison()
  readonly #plan: Plan
  readonly #context: SeedContext
  readonly #topics: Topics
  readonly #barrier: RestartBarrier
  readonly #producer: Producer
  #groups: Group[] = []
  #probe: ((name: string) => Promise<void>) | undefined
  #heartbeatMs = 0

  readonly #actions: { [Kind in StepKind]: (step: StepOf<Kind>) => Promise<unknown> } = {
    send: (step) => this.#producer.send(this.#queueOf(step), this.#producer.create(step.content)),
    sendWithKey: (step) =>
      this.#producer.send(
        this.#queueOf(step),
        this.#producer.create(step.content, { __SHARDINGKEY: step.key }),
      ),
    sendOneWay: (step) => this.#producer.sendOneWay(this.#queueOf(step), step.content),
    sendAsync: ({ content }) => this.#producer.sendToAll(content),
    sendBatch: (step) => this.#producer.sendBatch(this.#queueOf(step), step.contents),
    sendDelayed: (step) =>
      this.#producer.sendDelayed(this.#queueOf(step), step.content, step.delay),
    reuse: ({ content, sends }) => this.#producer.reuse(content, sends),
    forward: (step) => this.#producer.forward(this.#queueOf(step), step.message),
    sendHalf: (step) => this.#producer.sendHalf(this.#queueOf(step), step.content, step.outcome),
    answerCheck: ({ outcome }) => this.#producer.answerCheck(outcome),
    restartProducer: () => this.#producer.client.reconnect().then(() => this.#producer.heartbeat()),
    pull: (step) => this.#groupOf(step).pull(step),
    consume: (step) =>
      this.#groupOf(step)
        .pull()
        .then(() => this.#groupOf(step).handle(step.pattern)),
    pullDuringSend: (step) =>
      this.#groupOf(step).pullDuring(this.#queueOf(step), async () => {
        await this.#actions.send(step)
      }),
    commit: (step) => this.#groupOf(step).commit(),
    join: (step) => this.#groupOf(step).join(),
    leave: (step) => this.#groupOf(step).leave(step.member, step.isCrash),
    reconnect: (step) => this.#groupOf(step).reconnect(),
    overlap: (step) => this.#groupOf(step).overlap(this.#queueOf(step)),
    contestLocks: (step) => this.#groupOf(step).contestLocks(false),
    changeFilter: (step) => this.#groupOf(step).changeFilter(step.filter),
    seek: (step) => this.#groupOf(step).seek(this.#queueOf(step), step.message),
    resetByScript: (step) =>
      this.#groupOf(step).resetByScript(this.#queueOf(step), step.message, step.waits),
    resetByTime: (step) =>
      this.#groupOf(step).resetByTime(
        this.#queueOf(step).place.topic,
        itemAt(this.#topics.times, step.time),
        step.isRunning,
      ),
    findOffsets: (step) =>
      this.#topics.compareOffsets(this.#queueOf(step), itemAt(this.#topics.times, step.time)),
    readDeadLetters: (step) => this.#groupOf(step).failures.compareDeadLetters(),
    grow: (step) => {
      const { topic } = this.#queueOf(step).place
      return this.#topics.setQueueCount(
        topic,
        Math.min(this.#topics.queueCounts.get(topic)! + step.by, maxQueueCount),
      )
    },
    probe: async ({ probe }) => {
      this.#probe ??= await prepareProbes(this.#context, this.#producer)
      await this.#probe(itemAt(probeNames, probe))
    },
    workSlowly: () => this.#workSlowly(),
    restartServers: ({ readsBacklog }) => this.#restartServers(readsBacklog),
  }

  constructor(seed: number, servers: Servers, barrier: RestartBarrier) {
    const { comparison } = this
    this.#plan = generatePlan(seed)
    this.#topics = new Topics(servers, comparison)
    this.#context = {
      seed,
      prefix: `${this.#plan.namespace}s${seed}`,
      servers,
      comparison,
      topics: this.#topics,
      keepAlive: () => this.#keepAlive(),
    }
    this.#barrier = barrier
    this.#producer = new Producer(this.#context)
  }

  /** Returns the differences that no rule accepts. */
  async run(): Promise<string[]> {
    const { comparison } = this
    try {
      await this.#start()
      for (const [kind, step] of this.#plan.steps) {
        comparison.stepNumber++
        if (isTraced)
          console.log(`seed ${this.#context.seed}, step ${comparison.stepNumber}: ${kind}`)
        await this.#keepAlive()
        await this.#actions[kind](step as never)
      }
      comparison.stepNumber++
      await this.#finish()
    } catch (error) {
      comparison.problems.set('end', `step ${comparison.stepNumber}: ${messageOf(error)}`)
    }
    this.#barrier.leave(this.#context.seed)
    const clients = [this.#producer, ...this.#consumers].map(({ client }) => client)
    for (const client of [...clients, this.#topics.reader, this.#topics.nameServer])
      await client.close()
    return [...comparison.problems.values()]
  }

  /** The plan, up to the last step that has begun. */
  formatSteps(): string {
    const { steps, ...setup } = this.#plan
    const lines = [
      `set up ${formatValue(setup)}`,
      ...steps.map(([kind, step]) => `${kind} ${formatValue(step)}`),
      'finish everything',
    ]
    return lines
      .slice(0, this.comparison.stepNumber + 1)
      .map((line, i) => `${`${i}`.padStart(4)} ${line}`)
      .join('\n')
  }

  get #consumers() {
    return this.#groups.flatMap(({ members }) => members)
  }

  #queueOf({ queue }: { queue: number }): Queue {
    return itemAt(this.#topics.queues, queue)
  }

  #groupOf({ group }: { group: number }): Group {
    return itemAt(this.#groups, group)
  }

  async #start(): Promise<void> {
    await this.#connect()
    for (const [i, count] of this.#plan.queueCounts.entries())
      await this.#topics.setQueueCount(`${this.#context.prefix}-t${i}`, count)
    this.#groups = this.#plan.groups.map((plan, i) => new Group(this.#context, plan, `g${i}`))
  }

  async #connect(): Promise<void> {
    await this.#topics.reader.reconnect()
    await this.#topics.nameServer.reconnect()
    await this.#actions.restartProducer({})
    for (const group of this.#groups) await group.reconnect()
    this.#heartbeatMs = performance.now()
  }

  /** What the timers of clients do. It changes no result. */
  async #keepAlive(): Promise<void> {
    if (performance.now() < this.#heartbeatMs + heartbeatEveryMs) return
    this.#heartbeatMs = performance.now()
    for (const client of [this.#producer, ...this.#consumers]) await client.heartbeat()
    for (const group of this.#groups) await group.renewLocks()
    await this.#topics.keepAlive()
  }

  /** The consumers hold messages and retries. They send heartbeats and commits, but do not pull. */
  async #workSlowly(): Promise<void> {
    for (const group of this.#groups) {
      await group.pull()
      await group.handle(['retry', 'keep'])
      await group.pull()
    }
    for (const endMs = performance.now() + slowWorkMs; performance.now() < endMs;) {
      for (const group of this.#groups) await group.commit()
      await this.#keepAlive()
      const nextMs = Math.min(performance.now() + commitEveryMs, endMs)
      await until(() => performance.now() >= nextMs)
    }
    for (const group of this.#groups) await group.handle(['finish'])
  }

  async #restartServers(readsBacklog: boolean): Promise<void> {
    for (const group of this.#groups) await group.commit(true)
    await this.#barrier.pass(this.#context.seed, () => this.#keepAlive())
    await this.#connect()
    for (const group of this.#groups) await group.contestLocks(true)
    for (const group of this.#groups) await group.resumeResets()
    if (readsBacklog) await this.#compareTopics()
  }

  /** Beside a hundred other seeds, this can take longer than a connection may stay silent. */
  async #compareTopics(): Promise<void> {
    let hasEnded = false
    await Promise.all([
      this.#topics.compareAll().finally(() => (hasEnded = true)),
      until(() => this.#keepAlive().then(() => hasEnded), { timeoutMs: Infinity }),
    ])
  }

  /** After everything is finished, a new consumer must get the same from both: usually nothing. */
  async #finish(): Promise<void> {
    while (await this.#producer.answerCheck('commit')) await this.#keepAlive()
    for (const group of this.#groups) {
      await group.finishAll()
      await group.failures.compareDeadLetters()
      await group.stop()
      await group.pull()
    }
    await this.#compareTopics()
  }
}
