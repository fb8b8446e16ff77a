/** A process with the real worker. It checks the worker's own limits. */
import { openGuard, silentMeter, silentTracer } from '@settee/kit'
import { HandledRun, type Attempt } from '../../src/client/run.ts'
import { Worker, type WorkerContext } from '../../src/client/worker.ts'
import { never } from '../../src/protocol/durable.ts'
import { decodeReply, type WorkflowCheckpoint } from '../../src/histories/protocol/history.ts'
import { Client } from './client.ts'
import type { Cluster } from './cluster.ts'
import { jobs, limitsInCode, type Programs } from './programs.ts'
import { log, type World } from './world.ts'

const retries = { maxAttempts: 100, backoff: { minMs: 50, maxMs: 300 } }

export class Application {
  readonly client: Client
  readonly #world: World
  readonly #cluster: Cluster
  readonly #programs: Programs
  readonly #worker: Worker
  readonly #concurrency: number
  readonly #handlerConcurrency: number
  readonly #running = new Set<Attempt>()
  readonly #begunTokens = new Set<number>()

  constructor(world: World, cluster: Cluster, programs: Programs, isDirect: boolean) {
    const { chance } = (this.#world = world)
    world.count('workers')
    this.#cluster = cluster
    this.#programs = programs
    this.#concurrency = chance.pick([3, 6])
    this.#handlerConcurrency = chance.pick([2, 3])
    this.client = new Client(world, cluster, `worker-${world.counts['workers']}`, isDirect)
    const identity = { name: 'bank', zone: '', labels: {} } as WorkerContext['identity']
    const { clock, workerApi } = this.client
    const ports = { tracer: silentTracer, guard: openGuard, meter: silentMeter, log, clock }
    const ctx = { identity, random: chance.random, ...ports }
    this.#worker = new Worker(ctx, workerApi, this.#concurrency)
    for (const job of Object.values(jobs)) if (job !== jobs.s) this.declare(job)
    world.spawn(this.#worker.start())
  }

  declare(name: string): void {
    if (this.#worker.handlerNames.includes(name)) return
    const options = JSON.stringify({ ...retries, ...limitsInCode[name] })
    const offer = { name, concurrency: this.#handlerConcurrency, options, payload: '' }
    this.#worker.add(offer, { name }, (run) => this.#handle(HandledRun.attemptOf(run)))
  }

  async #handle(attempt: Attempt): Promise<void> {
    const world = this.#world
    const { job, sagaHistory } = attempt.start
    this.#checkStart(attempt)
    this.#running.add(attempt)
    await world.pause(job === jobs.e ? 600 : 30)
    if (job === jobs.w) attempt.checkpoint = await this.#runWorkflow(attempt)
    this.#running.delete(attempt)
    if (job === jobs.s) {
      const from = sagaHistory!.entries.length
      const wakeAt = from < 2 ? this.#chooseWakeTime() : 0
      const entries = from < 2 ? ['step'] : []
      attempt.checkpoint = {
        from,
        entries,
        seen: sagaHistory!.signals.length,
        wakeAt,
        problemJson: '',
      }
    } else if (job !== jobs.w && world.chance.happens(0.1)) throw 'the handler has failed'
  }

  #checkStart({ start: { token, job, key } }: Attempt): void {
    const world = this.#world
    if (!this.client.isAlive) return
    const others = [...this.#running].filter(({ stopReason }) => stopReason === undefined)
    const hasRoom =
      others.length < this.#concurrency &&
      others.filter(({ start }) => start.job === job).length < this.#handlerConcurrency
    world.check(hasRoom, 'a worker stays within its limits', key)
    // A deposed leader does not know that the attempt has ended.
    const isNew = !this.#begunTokens.has(token) || this.#cluster.deposedUntilMs >= 0
    world.check(isNew, 'an attempt begins once', key)
    this.#begunTokens.add(token)
  }

  async #runWorkflow({ start }: Attempt): Promise<WorkflowCheckpoint> {
    const { key, token, history } = start
    const { generation, entries, signals } = history!
    const program = this.#programs.of(key)
    const steps = program[generation]!
    const from = entries.length
    const base = { from, entries: [], seen: signals.length, problemJson: '' }
    if (from < steps.length) {
      const wakeAt = this.#chooseWakeTime()
      const checkpoint = { ...base, entries: ['step'], effects: steps[from]!, wakeAt }
      if (this.#world.chance.happens(0.2)) await this.client.ask('append', { token, checkpoint })
      return checkpoint
    }
    const tags = new Set(signals.map(({ text }) => decodeReply(text)?.tag))
    if (!steps.flat().every(({ tag }) => tags.has(tag))) return { ...base, wakeAt: never }
    if (generation === program.length - 1) return { ...base, wakeAt: 0, result: `result of ${key}` }
    const effect = { kind: 'continue', job: jobs.w, payload: '', unread: [] } as const
    return { ...base, entries: ['continue'], effects: [effect], wakeAt: 0 }
  }

  #chooseWakeTime(): number {
    return this.client.clock.now() + this.#world.chance.pick([1, 1, 40, 1500])
  }
}
