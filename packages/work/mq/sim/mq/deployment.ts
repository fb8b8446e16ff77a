/**
 * A deployment while payments are sent. A new version of the ledger application, with other tags or
 * another filter, and maybe another group, runs alongside the old version until one of them stops.
 * One payment crashes each process that receives it, and delayed payments are recalled and sent
 * again.
 *
 * All accepted work is done once or reported: a payment that a version had subscribed to is
 * acknowledged by a process that accepts it, or an operator finds it among the dead letters.
 */
import { selectionOf } from '../../src/core/selection.ts'
import { ack, type Delivery } from '../../src/protocol/engine.ts'
import { blankEnvelope, type Envelope } from '../../src/protocol/message.ts'
import type { Broker } from '../../src/server/broker.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

/** What a version asks for, and the model's own test for the same messages. */
interface Choice {
  readonly tags: readonly string[]
  readonly filter?: string
  readonly takes: (message: Envelope) => boolean
}

interface Version extends Choice {
  readonly name: string
  readonly group: string
  readonly stop: AbortController
  /** The queue must deliver to this version everything that is sent during this time. */
  fromMs: number
  untilMs: number
}

interface Payment {
  readonly message: Envelope
  /** When it was first sent, and the latest time at which it entered the topic. */
  readonly sentMs: number
  storedMs: number
  isRecalled: boolean
}

const topic = 'payments'
const paymentCount = 12
const poison = 'pay-4'
const tagSets = [['paid'], ['paid', 'refunded'], ['refunded'], []] as const
const choices: readonly Choice[] = [
  ...tagSets.map((tags: readonly string[]) => ({
    tags,
    takes: ({ tag }: Envelope) => tags.length === 0 || tags.includes(tag),
  })),
  { tags: [], filter: 'amount > 100', takes: (message) => amountOf(message) > 100 },
  { tags: [], filter: 'NOT (amount > 1000)', takes: (message) => amountOf(message) <= 1000 },
  {
    tags: [],
    filter: "TAGS = 'paid' OR amount IS NULL",
    takes: (message) => message.tag === 'paid' || Number.isNaN(amountOf(message)),
  },
]

export class Deployment {
  readonly #world: World
  readonly #machine: Machine
  readonly #versions: readonly [old: Version, next: Version]
  readonly #maxAttempts: number
  /** By body, because two payments may have the same id. */
  readonly #payments = new Map<string, Payment>()
  /** These four collections contain strings of the form `GROUP BODY`. */
  readonly #handled = new Set<string>()
  readonly #confirmed = new Set<string>()
  readonly #reported = new Set<string>()
  readonly #suspects = new Set<string>()

  constructor(world: World, machine: Machine) {
    const { chance } = world
    const version = (name: string, group: string): Version => {
      const times = { fromMs: Infinity, untilMs: Infinity }
      return { name, group, ...chance.pick(choices), stop: new AbortController(), ...times }
    }
    this.#world = world
    this.#machine = machine
    this.#maxAttempts = chance.pick([1, 2, 3])
    this.#versions = [
      version('v1', 'ledger'),
      version('v2', chance.pick(['ledger', 'ledger', 'ledger', 'books'])),
    ]
  }

  /** Resolves when everything is sent and deployed. The processes and the operator keep running. */
  async run(): Promise<void> {
    const [old] = this.#versions
    const policy = { ...selectionOf(old), maxAttempts: this.#maxAttempts }
    await this.#machine.retryUntilDone((broker) => broker.admin.subscribe(topic, old.group, policy))
    old.fromMs = this.#world.nowMs
    this.#world.spawn(this.#supervise(old))
    this.#world.spawn(this.#readDeadLetters())
    await Promise.all([this.#deploy(), this.#sendAll()])
  }

  checkEnd(): void {
    const [old, next] = this.#versions
    for (const [body, { message, sentMs, storedMs, isRecalled }] of this.#payments) {
      const takers = this.#versions.filter((one) => one.takes(message))
      for (const { group, fromMs, untilMs } of isRecalled ? [] : takers) {
        const isAlwaysTaken = takers.length === 2 && old.group === next.group
        if (!isAlwaysTaken && (sentMs <= fromMs || storedMs > untilMs)) continue
        const key = `${group} ${body}`
        const isSettled = this.#handled.has(key) || this.#reported.has(key)
        this.#world.check(isSettled, 'accepted work is done or reported', body)
      }
    }
  }

  async #deploy(): Promise<void> {
    const world = this.#world
    const [old, next] = this.#versions
    const isRenamed = old.group !== next.group
    await world.pause(4000)
    if (!isRenamed) old.untilMs = world.nowMs
    world.spawn(this.#supervise(next))
    do await world.pause(4000)
    while (next.fromMs === Infinity)
    const isRollback = !isRenamed && world.chance.happens(0.3)
    if (isRollback) next.untilMs = world.nowMs
    if (old.filter !== next.filter) world.count('changed filters')
    world.count(isRollback ? 'rollbacks' : isRenamed ? 'renamed groups' : 'rollouts')
    ;(isRollback ? next : old).stop.abort()
    if (!isRenamed) return
    // The old group keeps its messages, and its incident asks the operator to start a consumer.
    while (!world.isCalm) await world.pause(4000)
    world.spawn(this.#supervise({ ...old, name: 'v1-again', stop: new AbortController() }))
  }

  async #sendAll(): Promise<void> {
    const { chance } = this.#world
    const moves: Promise<void>[] = []
    for (let i = 0; i < paymentCount; i++) {
      await this.#world.pause(chance.pick([0, 0, 3000]))
      const id = `pay-${i}`
      const tag = chance.pick(['paid', 'refunded', 'other'])
      if (chance.happens(0.2)) moves.push(this.#move(id, tag))
      else await this.#send(id, { id, tag, orderKey: chance.pick(['', '', 'ada']) })
    }
    await Promise.all(moves)
  }

  /** Reschedules a delayed payment under the same id. */
  async #move(id: string, tag: string): Promise<void> {
    const handle = await this.#send(id, { id, tag, delayMs: 3000 })
    if (!(await this.#machine.retryUntilDone((broker) => broker.recall(topic, handle)))) return
    this.#payments.get(id)!.isRecalled = true
    this.#world.count('resends')
    await this.#send(`${id} again`, { id, tag, delayMs: 500 })
  }

  /** Returns the recall handle. */
  async #send(body: string, fields: Partial<Envelope>): Promise<string> {
    const world = this.#world
    const amount = world.chance.pick(['', '5', '500', '5000'])
    const properties = amount === '' ? [] : [{ name: 'amount', value: amount }]
    const message = { ...blankEnvelope, topic, properties, body: Buffer.from(body), ...fields }
    const payment = { message, sentMs: world.nowMs, storedMs: Infinity, isRecalled: false }
    this.#payments.set(body, payment)
    const { recallHandle } = await this.#machine.retryUntilDone((broker) => broker.send(message))
    if (message.delayMs === 0) payment.storedMs = world.nowMs
    world.trace.add(body, `is sent with the tag ${message.tag} and the amount [${amount}]`)
    return recallHandle
  }

  async #supervise(version: Version): Promise<void> {
    for (let generation = 1; !version.stop.signal.aborted; generation++) {
      const consumer = `${version.name}-${generation}`
      const choice = version.filter ?? version.tags.join()
      this.#world.trace.add('', `${consumer} of ${version.group} takes [${choice}]`)
      await this.#consume(version, consumer)
      this.#world.trace.add('', `${consumer} has ended`)
      this.#machine.broker?.leave(consumer)
      await this.#world.pause(1000)
    }
  }

  /** Runs one process from start to end. */
  async #consume(version: Version, consumer: string): Promise<void> {
    const world = this.#world
    const { group, tags, filter, stop } = version
    const terms = { topic, group, tags, filter, maxAttempts: this.#maxAttempts, startsAtEnd: false }
    while (!stop.signal.aborted) {
      const waitMs = version.fromMs === Infinity ? 0 : 60_000
      const request = { ...terms, maxCount: 8, leaseMs: 5000, waitMs }
      const answer = await this.#machine.call((broker) =>
        broker.receive(request, { consumer, graceMs: 200 }, stop.signal),
      )
      if (answer.kind === 'done') {
        version.fromMs = Math.min(version.fromMs, world.nowMs)
        if (!(await this.#handleAll(version, answer.value))) return
      }
      await world.pause(1000)
    }
  }

  /** Returns false if one of the messages crashed the process. */
  async #handleAll(version: Version, deliveries: readonly Delivery[]): Promise<boolean> {
    const world = this.#world
    const { group } = version
    const keyOf = ({ message }: Delivery): string => `${group} ${bodyOf(message)}`
    for (const one of deliveries) {
      const body = bodyOf(one.message)
      world.trace.add(body, `goes to ${version.name}: attempt ${one.attempt}`)
      world.check(version.takes(one.message), 'a process gets only what it selects', body)
      world.check(!this.#payments.get(body)!.isRecalled, 'no recalled message is delivered', body)
      world.check(!this.#confirmed.has(keyOf(one)), 'accepted work is done once', body)
      const isApart = deliveries.length === 1 || !this.#suspects.has(keyOf(one))
      world.check(isApart, 'the messages of a lost process are redelivered one at a time', body)
    }
    if (deliveries.some(({ message }) => message.id === poison)) {
      world.count('poisoned processes')
      for (const one of deliveries) this.#suspects.add(keyOf(one))
      return false
    }
    const finish = async (one: Delivery): Promise<void> => {
      this.#handled.add(keyOf(one))
      const answer = await this.#machine.call((broker) =>
        broker.settle(topic, group, one.receipt, ack),
      )
      if (answer.kind === 'done') this.#confirmed.add(keyOf(one))
    }
    await Promise.all(deliveries.map(finish))
    return true
  }

  /** Never ends. */
  async #readDeadLetters(): Promise<void> {
    for (;;) {
      await this.#world.pause(3000)
      for (const { group } of this.#versions) {
        const dead = this.#machine.broker?.state.subscriptionOf(topic, group)?.leases.dead
        if (dead?.size) await this.#machine.call((broker) => this.#discard(broker, group))
      }
    }
  }

  async #discard(broker: Broker, group: string): Promise<void> {
    const subscription = broker.subscriptionOf(topic, group)
    const [offset] = subscription.leases.dead.keys()
    await broker.store.durable()
    const [message] = await broker.store.messagesAt(subscription.topic, [offset!])
    if (message instanceof Error || broker !== this.#machine.broker) return
    this.#world.trace.add(bodyOf(message!), `is a dead letter of ${group}`)
    this.#reported.add(`${group} ${bodyOf(message!)}`)
    await broker.admin.endDead(topic, group, 'discarded', [offset!])
  }
}

/** NaN if the payment has none. */
function amountOf({ properties }: Envelope): number {
  return Number(properties[0]?.value)
}

function bodyOf({ body }: Envelope): string {
  return Buffer.from(body).toString()
}
