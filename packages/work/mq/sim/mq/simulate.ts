/**
 * Runs one seed: first messages and faults, then no faults until everything is consumed. Finally
 * the models are checked, and retention must free the disk space.
 *
 *     orders ─► audit      receives everything, so that the model learns every offset
 *            ─► search     is replayed, skipped and subscribed again
 *            ─► billing    receives some tags ─ dead letters ─► %DLQ%billing ─► repair
 *     mails  ─► post       shares the log with them
 *     payments ─► ledger   is deployed in a new version: see deployment.ts
 *     refunds ─► accounts  has `onFailure`, and rejects newer bodies: see refunds.ts
 *     trades ─► journal, clearing   pull over the remoting protocol: see remoting/trading.ts
 */
import type { SeedResult } from '@settee/sim/seeded-world'
import type { Delivery } from '../../src/protocol/engine.ts'
import { defaultOwnTerms } from '../../src/protocol/engine.ts'
import { deadLetterTopicOf } from '../../src/protocol/message.ts'
import type { Broker } from '../../src/server/broker.ts'
import { Consumer } from './consumer.ts'
import { Deployment } from './deployment.ts'
import { GroupModel } from './group-model.ts'
import { Machine } from './machine.ts'
import { endDead, move } from './operator.ts'
import { Producer } from './producer.ts'
import { Refunds } from './refunds.ts'
import { Trading } from './remoting/trading.ts'
import { TopicModel } from './topic-model.ts'
import { World } from './world.ts'

export function simulateSeed(seed: number): Promise<SeedResult> {
  const world = new World(seed)
  const scenario = new Scenario(world)
  world.spawn(scenario.live())
  return world.run(() => {
    scenario.listDead()
    return scenario.goal
  })
}

class Scenario {
  /** The next condition that the run waits for; empty at the end. */
  goal = 'every call is answered'
  readonly #world: World
  readonly #machine: Machine
  readonly #trading: Trading | undefined
  readonly #topics: readonly [orders: TopicModel, mails: TopicModel, deadLetters: TopicModel]
  readonly #groups: readonly [search: GroupModel, billing: GroupModel, ...GroupModel[]]

  constructor(world: World) {
    const machine = new Machine(world)
    const orders = new TopicModel(world, 'orders')
    const mails = new TopicModel(world, 'mails')
    const deadLetters = new TopicModel(world, deadLetterTopicOf('billing'), orders)
    const group = (topic: TopicModel, name: string, tags: readonly string[] = []): GroupModel =>
      new GroupModel(world, topic, name, {
        tags,
        maxAttempts: world.chance.pick([1, 2, 3, 17]),
        own: name === 'search' ? defaultOwnTerms : undefined,
      })
    this.#world = world
    this.#machine = machine
    this.#topics = [orders, mails, deadLetters]
    this.#groups = [
      group(orders, 'search'),
      group(orders, 'billing', world.chance.pick([['paid'], ['paid', 'sent']])),
      group(orders, 'audit'),
      group(mails, 'post'),
      group(deadLetters, 'repair'),
    ]
    machine.onDown = () => this.#groups.forEach((one) => one.onLeave())
    this.#trading = world.hasRemotingConsumers ? new Trading(world, machine) : undefined
    machine.onClockJump = () => {
      for (const one of [...this.#topics, this.#trading?.topic])
        one?.seeClock(machine.process.clock.now())
    }
  }

  async live(): Promise<void> {
    const world = this.#world
    const machine = this.#machine
    const [orders, mails] = this.#topics
    const seen: Delivery[] = []
    for (const group of this.#groups) {
      const { topic, name, policy } = group
      await machine.retryUntilDone((broker) => broker.admin.subscribe(topic.name, name, policy))
      for (let i = world.chance.integer(1, 2); i > 0; i--) {
        world.spawn(new Consumer(world, machine, group, seen).run(`${name}-${i}`))
      }
    }
    world.spawn(this.#revive())
    const producers = [orders, orders, mails].map((topic) => new Producer(world, machine, topic))
    const deployment = world.strikes('deployments', 1) ? new Deployment(world, machine) : undefined
    const refunds = world.hasRefunds ? new Refunds(world, machine) : undefined
    await Promise.all([
      refunds?.run(),
      this.#trading?.run(),
      deployment?.run(),
      this.#runOperator(),
      ...producers.map((one, i) => one.run(`p${i}`)),
    ])
    await this.#reach('everything drains', isDrained)
    // The final checks use state that was read back from disk.
    machine.crash()
    this.#checkModels(await this.#reach('everything stays drained', isDrained))
    deployment?.checkEnd()
    refunds?.checkEnd()
    machine.jumpClock(2 * 3_600_000)
    await this.#reach('disk space is freed', ({ retention, state }) => {
      const hasBacklog = state.topics
        .values()
        .some((topic) => retention.backlogBytesOf(topic) !== 0)
      // One segment is being filled, one may have become full since the clock jump, and one is
      // spare.
      return !hasBacklog && machine.files.names.filter((name) => name.endsWith('.log')).length <= 3
    })
    this.goal = ''
  }

  /** Shows the model the dead letters, as the console would. */
  listDead(): void {
    for (const group of this.#groups) {
      const dead = this.#machine.broker?.state.subscriptionOf(group.topic.name, group.name)?.leases
        .dead
      if (dead?.size) for (const { offset, attempt } of dead.values()) group.onDead(offset, attempt)
    }
  }

  async #runOperator(): Promise<void> {
    const world = this.#world
    const [search] = this.#groups
    while (!world.isCalm) {
      await world.pause(6000)
      if (world.chance.happens(0.3)) await endDead(this.#machine, search, 'discarded')
      else await move(world, this.#machine, search)
    }
  }

  async #revive(): Promise<void> {
    const world = this.#world
    for (;;) {
      await world.pause(world.isCalm ? 500 : 2000)
      await endDead(this.#machine, world.chance.pick(this.#groups), 'revived')
    }
  }

  async #reach(goal: string, isReached: (broker: Broker) => boolean): Promise<Broker> {
    this.goal = goal
    for (;;) {
      await this.#world.pause(1000)
      const { broker } = this.#machine
      if (broker !== undefined && isReached(broker)) return broker
    }
  }

  #checkModels(broker: Broker): void {
    const [, billing] = this.#groups
    for (const topic of this.#topics) topic.checkEnd(broker.topicOf(topic.name).end)
    for (const one of this.#groups) one.checkEnd(one === billing ? this.#topics[2] : undefined)
    this.#trading?.checkEnd(broker.topicOf(this.#trading.topic.name).end)
  }
}

function isDrained({ state, store }: Broker): boolean {
  const waitingCount = state.delayed.size + state.halves.size + state.taskCount
  return (
    waitingCount + store.unflushedBytes === 0 &&
    state.subscriptions.values().every(({ lag }) => lag === 0)
  )
}
