/** Follows the firings of an ordinary job through the durable commands, and knows nothing of blocks. */
import type { Command, Content } from '../../src/core/commands.ts'
import type { State } from '../../src/core/state.ts'
import type { Keying } from '../../src/protocol/keys.ts'
import { jobs } from './contents.ts'
import type { World } from './world.ts'

export interface Order {
  readonly id: number
  readonly key: string
  readonly priority: number
  payload: string
  status: 'open' | 'running' | 'stopping' | 'dead' | 'succeeded' | 'cancelled'
  /** Set while it holds its key. */
  keying: Keying | undefined
  /** Whether it was due at once, has not started, and was not brought back by a request. */
  isInLine: boolean
  isDeferred: boolean
  /** Set for a debounced job from its start to its end. */
  debounced?: 'started' | 'superseded' | undefined
  run: number
  result?: string
}

export class OrderModel {
  readonly #world: World
  readonly #orders: Map<number, Order>

  constructor(world: World, orders: Map<number, Order>) {
    this.#world = world
    this.#orders = orders
  }

  /** Call this with the state right after the command. */
  apply(state: State, { kind, content }: Command, result: number): void {
    const isOwn = 'job' in content && content.job === jobs.order
    if (kind === 'start' && result > 0) this.#start(state, content as Content<'start'>)
    else if (kind === 'start') this.#replace(state, content as Content<'start'>)
    else if (kind === 'due' && result > 0) this.#becomeDue(content as Content<'due'>)
    else if (kind === 'end' && result > 0) this.#end(state, content as Content<'end'>)
    else if (isOwn && (kind === 'call' || kind === 'callKeyed'))
      this.#enqueue(state, content as Content<'callKeyed'>, result)
    else if (isOwn && ['cancel', 'cancelWaiting', 'retry'].includes(kind))
      this.#change(kind, content as Content<'cancel'> & Content<'cancelWaiting'>, result)
  }

  #enqueue(state: State, content: Content<'callKeyed'>, result: number): void {
    const { key, payload, priority, at, keying } = content
    if (result === 0 || this.#orders.has(result)) return
    const holder = keying && this.#orders.values().find((one) => one.keying?.key === keying.key)
    this.#world.check((holder?.id ?? 0) === Math.max(-result, 0), 'a key has one holder', key)
    if (holder?.keying!.mode === 'debounce') holder.payload = payload
    if (result < 0) return
    const order = { id: result, key, payload, priority, keying, isInLine: at === 0, run: 0 }
    for (const one of keying?.mode === 'debounce' ? this.#orders.values() : [])
      one.debounced &&= 'superseded'
    this.#orders.set(result, { ...order, isDeferred: at > state.at, status: 'open' })
  }

  #becomeDue({ firing }: Content<'due'>): void {
    const order = this.#orders.get(firing)
    if (order !== undefined) order.isDeferred = false
  }

  /** A superseded job is cancelled instead of started. */
  #replace({ blocks, leases }: State, { run }: Content<'start'>): void {
    const order = this.#orders.values().find((one) => one.run === run)
    if (order?.debounced !== 'superseded' || leases.open.has(run)) return
    if (blocks.outcomes.get(order.id)?.phase === 'replaced') order.status = 'cancelled'
  }

  #start({ leases }: State, { run }: Content<'start'>): void {
    const { id, payload } = leases.open.get(run)!.firing
    const order = this.#orders.get(id)
    if (order === undefined) return
    const check = (holds: boolean, rule: string) => this.#world.check(holds, rule, order.key)
    check(order.status === 'open', 'only an open job starts')
    check(order.payload === payload, 'a job runs with its newest payload')
    const isOlder = (one: Order): boolean =>
      one.isInLine && one.status === 'open' && one.priority === order.priority && one.id < id
    // A block whose row is lost holds up no others.
    if (order.isInLine && !this.#world.faults.has('lost rows'))
      check(!this.#orders.values().some(isOlder), 'no job overtakes an older one')
    check(order.debounced !== 'superseded', 'no debounced job starts after a newer one has come')
    if (order.keying?.mode === 'debounce') order.debounced = 'started'
    if (order.keying?.mode !== 'unfinished') order.keying = undefined
    Object.assign(order, { status: 'running', isInLine: false, run })
  }

  #end({ leases }: State, { run, ending, text }: Content<'end'>): void {
    const order = this.#orders.values().find((one) => one.run === run)
    if (order === undefined) return
    if (ending === 'succeeded') Object.assign(order, { status: 'succeeded', result: text })
    else if (order.status === 'stopping') order.status = 'cancelled'
    else order.status = leases.dead.has(run) ? 'dead' : 'open'
    if (order.status !== 'open') order.keying = order.debounced = undefined
  }

  #change(
    kind: string,
    content: Content<'cancel'> & Content<'cancelWaiting'>,
    result: number,
  ): void {
    const firing = kind === 'cancelWaiting' ? 0 : content.firing
    // A command for one firing does nothing while that is in a block.
    if (firing !== 0 && result === 0) return
    const unended = kind === 'cancel' ? ['open', 'running', 'stopping', 'dead'] : ['open']
    const statuses = kind === 'retry' || content.isDeadOnly ? ['dead'] : unended
    const isMeant = ({ id, status, isDeferred }: Order): boolean =>
      (firing || id) === id &&
      statuses.includes(status) &&
      (kind !== 'cancelWaiting' || isDeferred === content.isDeferred)
    const orders = this.#orders.values().filter(isMeant).toArray()
    this.#world.check(orders.length === result, 'a command counts its firings', kind)
    for (const order of orders) {
      const isRunning = order.status === 'running' || order.status === 'stopping'
      order.status = kind === 'retry' ? 'open' : isRunning ? 'stopping' : 'cancelled'
      order.keying = order.debounced = undefined
    }
  }
}
