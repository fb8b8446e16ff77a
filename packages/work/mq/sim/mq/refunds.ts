/**
 * A group with `onFailure`, whose old processes reject some bodies, and whose processes crash. A new
 * process, which accepts all bodies, starts when the faults have ended.
 */
import { ack, defaultOwnTerms, unknownBodyReason } from '../../src/protocol/engine.ts'
import type { Delivery, Outcome } from '../../src/protocol/engine.ts'
import { blankEnvelope } from '../../src/protocol/message.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

const [topic, group] = ['refunds', 'accounts']
const refundCount = 10
const request = {
  topic,
  group,
  tags: [],
  maxAttempts: 2,
  startsAtEnd: false,
  maxCount: 3,
  leaseMs: 3000,
  waitMs: 1500,
  own: { ...defaultOwnTerms, hasOnFailure: true },
}

export class Refunds {
  readonly #world: World
  readonly #machine: Machine
  readonly #ids: string[] = []
  /** The ids for which the handler has succeeded, or `onFailure` has run. */
  readonly #ended = new Set<string>()

  constructor(world: World, machine: Machine) {
    this.#world = world
    this.#machine = machine
  }

  /** Resolves when everything is sent. The processes and the operator keep running. */
  async run(): Promise<void> {
    const world = this.#world
    for (const name of ['old-1', 'old-2', 'new']) world.spawn(this.#consume(name))
    for (let i = 0; i < refundCount; i++) {
      const id = `${world.chance.pick(['good', 'failing', 'newer'])}-${i}`
      const orderKey = world.chance.pick(['', 'ada'])
      const message = { ...blankEnvelope, topic, id, orderKey, body: Buffer.from(id) }
      await this.#machine.retryUntilDone((broker) => broker.send(message))
      this.#ids.push(id)
      await world.pause(1000)
    }
    world.spawn(this.#discardReported())
  }

  checkEnd(): void {
    for (const id of this.#ids)
      this.#world.check(this.#ended.has(id), 'a message is handled, or onFailure runs', id)
  }

  async #consume(name: string): Promise<void> {
    const world = this.#world
    while (name === 'new' && !world.isCalm) await world.pause(1000)
    const { signal } = new AbortController()
    for (let crashCount = 0; ; await world.pause(200)) {
      const receiver = { consumer: `${name}/${crashCount}`, graceMs: 200 }
      const answer = await this.#machine.call((broker) => broker.receive(request, receiver, signal))
      for (const delivery of answer.kind === 'done' ? answer.value : []) {
        if (world.strikes('dying consumers', 0.15)) {
          this.#machine.broker?.leave(`${name}/${crashCount++}`)
          break
        }
        const outcome = this.#handle(delivery, name === 'new')
        await this.#machine.call((broker) =>
          broker.settle(topic, group, delivery.receipt, outcome, true),
        )
      }
    }
  }

  #handle({ message: { id }, failure }: Delivery, isNew: boolean): Outcome {
    if (failure !== undefined) this.#world.count('final failures')
    else if (id.startsWith('failing')) return { kind: 'retry', afterMs: 200, reason: 'no' }
    else if (id.startsWith('newer') && !isNew) {
      this.#world.count('rejected bodies')
      return { kind: 'release', afterMs: 0, reason: unknownBodyReason('no') }
    }
    this.#ended.add(id)
    return ack
  }

  async #discardReported(): Promise<void> {
    for (;;) {
      await this.#world.pause(1000)
      const subscription = this.#machine.broker?.state.subscriptionOf(topic, group)
      if (subscription === undefined) continue
      const { leases, notices } = subscription
      const offsets = [...leases.dead.keys()].filter((offset) => !notices.open.has(offset))
      if (offsets.length > 0)
        await this.#machine.call((broker) =>
          broker.admin.endDead(topic, group, 'discarded', offsets),
        )
    }
  }
}
