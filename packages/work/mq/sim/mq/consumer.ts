/**
 * A simulated consumer that fails, stalls, crashes and sends invalid receipts until the faults end,
 * and then works normally.
 */
import { taskOutcomeKinds } from '@settee/kit'
import { ack, type Delivery, type Outcome } from '../../src/protocol/engine.ts'
import type { Receiver } from '../../src/server/dispatcher.ts'
import type { GroupModel } from './group-model.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

export class Consumer {
  readonly #world: World
  readonly #machine: Machine
  readonly #group: GroupModel
  /** Every delivery to any consumer of any group: the source of invalid receipts. */
  readonly #seen: Delivery[]
  /** Whether its acknowledgements linger, like those of Settee's own client. */
  readonly #isPipelined: boolean
  #connection = new AbortController()

  constructor(world: World, machine: Machine, group: GroupModel, seen: Delivery[]) {
    this.#world = world
    this.#machine = machine
    this.#group = group
    this.#seen = seen
    this.#isPipelined = world.chance.happens(0.7)
  }

  /** Never ends. */
  async run(consumer: string): Promise<void> {
    const world = this.#world
    const receiver = { consumer, graceMs: world.chance.pick([0, 200]) }
    for (;;) {
      while (this.#machine.broker === undefined) await world.pause(500)
      if (world.strikes('dying consumers', 0.1)) world.spawn(this.#die(receiver))
      const deliveries = await this.#receive(receiver)
      this.#seen.push(...deliveries)
      for (const one of deliveries) world.spawn(this.#handle(one))
      if (this.#seen.length > 0 && world.strikes('lies', 0.3)) world.spawn(this.#lie())
      await world.pause(world.strikes('slow consumers', 0.1) ? 9000 : 200)
    }
  }

  async #receive(receiver: Receiver): Promise<readonly Delivery[]> {
    const { chance, isCalm, nowMs } = this.#world
    const { topic, name, policy } = this.#group
    const { signal } = this.#connection
    const leaseMs = isCalm ? 5000 : chance.pick([100, 1500, 1500, 4000])
    const request = {
      ...policy,
      topic: topic.name,
      group: name,
      startsAtEnd: false,
      maxCount: chance.pick([1, 3, 16]),
      leaseMs,
      waitMs: isCalm ? 60_000 : leaseMs / 2,
    }
    const onAnswer = this.#group.onReceive({ receiver, signal, untilMs: nowMs + leaseMs })
    const answer = await this.#machine.call((broker) => broker.receive(request, receiver, signal))
    onAnswer(answer, this.#machine.process.clock.now())
    return answer.kind === 'done' ? answer.value : []
  }

  async #handle({ offset, receipt }: Delivery): Promise<void> {
    const world = this.#world
    const { signal } = this.#connection
    if (world.strikes('lost answers', 0.05)) return
    for (;;) {
      await world.pause(world.strikes('slow consumers', 0.15) ? 4000 : 30)
      // Otherwise it has reconnected, and continues with the messages that it holds.
      if (signal.aborted && world.chance.happens(0.7)) return
      const outcome = world.isCalm || world.chance.happens(0.55) ? ack : this.#drawOutcome()
      while (
        !(await this.#settle(offset, receipt, outcome)) ||
        world.strikes('lost answers', 0.1)
      ) {
        await world.pause(1500)
      }
      if (outcome.kind !== 'renew') return
    }
  }

  /** Whether the call has received a final response. */
  async #settle(offset: number, receipt: string, outcome: Outcome): Promise<boolean> {
    const { topic, name } = this.#group
    const onAnswer = this.#group.onSettle(offset, receipt, outcome)
    const answer = await this.#machine.call((broker) =>
      broker.settle(topic.name, name, receipt, outcome, this.#isPipelined),
    )
    onAnswer(answer)
    return answer.kind === 'done' || answer.kind === 'lost'
  }

  #drawOutcome(): Outcome {
    const { chance } = this.#world
    const kind = chance.pick([...taskOutcomeKinds, 'retry', 'retry'] as const)
    return { kind, afterMs: chance.pick([0, 200, 2000]), reason: 'out of stock' }
  }

  /** Settles with a receipt that is stale, belongs to another group or message, or is invented. */
  async #lie(): Promise<void> {
    const { chance } = this.#world
    const real = chance.pick(this.#seen.slice(-12))
    const [id, , token] = real.receipt.split('.')
    const offset = real.offset + chance.pick([0, 0, 1])
    const receipt = `${id}.${offset}.${chance.pick([token, token, token, 0, 1e6, `${token}.1`])}`
    await this.#settle(offset, receipt, chance.pick([ack, this.#drawOutcome()]))
  }

  async #die(receiver: Receiver): Promise<void> {
    await this.#world.pause(100)
    this.#connection.abort()
    this.#connection = new AbortController()
    this.#group.onLeave(receiver)
    this.#machine.broker?.leave(receiver.consumer)
  }
}
