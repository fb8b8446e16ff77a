/**
 * Measures how long each subscription has had no consumer, and remembers which kind it last had.
 *
 * Idle time has a clock of its own, which runs only while the queue serves. So neither downtime, a
 * paused process, a database outage nor a change of the wall clock makes a group look retired. A
 * crash loses the time since the last save, which can only delay a release.
 */
import { heldFromName, wholeQueue, type Attribute } from '../../core/attributes.ts'
import { siteGroupPrefix } from '../../core/position.ts'
import type { Subscription } from '../../core/subscription.ts'
import { isPullerName } from '../../core/puller-name.ts'
import type { Store } from '../store.ts'

export type ConsumerKind = 'remoting' | 'other'

interface IdleMark {
  readonly sinceMs: number
  /** The group's deliveries at that time. Any more show that it has had a consumer. */
  readonly delivered: number
}

/** The names of the attributes. @format */
const names = { clock: 'idle-clock', mark: 'idle', kind: 'consumers' }
/** A longer time between two ticks is a pause of the process. */
const maxStepMs = 5000
/** If the log goes on for this long after a save was due, an earlier release has written it. */
const maxLateSaveMs = 60_000
const maxAttributesPerRecord = 200

export class IdleGroups {
  /** Whether remoting consumers can connect. */
  isListening = false
  readonly #store: Store
  readonly #marks = new WeakMap<Subscription, IdleMark>()
  #nowMs = 0
  #listenedMs = 0
  /** When the listener was last off for longer than a start takes. */
  #closedMs = 0
  /** In queue time. */
  #tickedMs: number | undefined
  #savedMs = 0

  constructor(store: Store) {
    this.#store = store
  }

  idleMsOf(subscription: Subscription): number {
    const mark = this.#marks.get(subscription)
    if (mark?.delivered !== subscription.totals.delivered) return 0
    return Math.max(this.#nowMs - mark.sinceMs, 0)
  }

  /** Whether it is a remoting group that has had no consumer for longer than the retention time. */
  isRetired(subscription: Subscription): boolean {
    const { retentionMs } = this.#store.limits
    const idleMs = Math.min(this.idleMsOf(subscription), this.#nowMs - this.#closedMs)
    return idleMs > retentionMs && this.#isRemoting(subscription)
  }

  /** Ends the idle time. Throws if the log rejects the record. */
  reset(subscription: Subscription, kind?: ConsumerKind): void {
    const { id, progress } = subscription
    this.#marks.delete(subscription)
    this.#store.setAttribute(id, names.mark, '')
    if (kind === 'remoting' || (kind !== undefined && progress !== undefined))
      this.#store.setAttribute(id, names.kind, kind)
  }

  /** Call this every second, with the subscriptions that have no consumer. */
  tick(idle: readonly Subscription[]): void {
    const { state, limits, steadyMs } = this.#store
    if (this.#tickedMs === undefined) this.#restore()
    this.#nowMs += Math.min(steadyMs - (this.#tickedMs ?? steadyMs), maxStepMs)
    this.#tickedMs = steadyMs
    if (this.isListening) this.#listenedMs = this.#nowMs
    if (this.#nowMs - this.#listenedMs > Math.min(limits.reconnectMs, limits.retentionMs))
      this.#closedMs = this.#nowMs
    for (const one of idle) {
      const { delivered } = one.totals
      if (this.#marks.get(one)?.delivered === delivered) continue
      this.reset(one)
      this.#marks.set(one, { sinceMs: this.#nowMs, delivered })
    }
    const hasRemoting = state.subscriptions.values().some((one) => this.#isRemoting(one))
    const periodMs = hasRemoting ? Math.min(Math.ceil(limits.retentionMs / 10), 60_000) : 3_600_000
    if ((hasRemoting || idle.length > 0) && steadyMs - this.#savedMs >= periodMs)
      this.#save(idle, periodMs)
  }

  #isRemoting({ id, group, policy }: Subscription): boolean {
    if (this.#store.state.attributes.get(id, names.kind) !== 'remoting') return false
    return policy.target === '' && !group.startsWith(siteGroupPrefix)
  }

  #save(idle: readonly Subscription[], periodMs: number): void {
    const { state, steadyMs } = this.#store
    const value = [this.#nowMs, steadyMs, periodMs, this.#closedMs].join(' ')
    const changes: Attribute[] = [{ id: wholeQueue, name: names.clock, value }]
    for (const one of idle) {
      const { sinceMs, delivered } = this.#marks.get(one)!
      if (state.attributes.get(one.id, names.mark) === undefined)
        changes.push({ id: one.id, name: names.mark, value: `${sinceMs} ${delivered}` })
    }
    while (changes.length > 0)
      this.#store.append('due', { rows: [], attributes: changes.splice(0, maxAttributesPerRecord) })
    this.#savedMs = steadyMs
  }

  /** An earlier release may have served a group without updating its attributes. */
  #restore(): void {
    const store = this.#store
    const { attributes, subscriptions, steadyMs } = store.state
    const read = (id: number, name: string): number[] =>
      attributes.get(id, name)?.split(' ').map(Number) ?? []
    const [nowMs = 0, savedMs = 0, periodMs = Infinity, closedMs = 0] = read(
      wholeQueue,
      names.clock,
    )
    const isOutdated = steadyMs > savedMs + periodMs + maxLateSaveMs
    this.#nowMs = this.#listenedMs = nowMs
    this.#closedMs = closedMs
    this.#savedMs = savedMs
    for (const one of subscriptions.values()) {
      const { id, totals } = one
      const [, delivered = totals.delivered] = read(id, names.mark)
      if (isOutdated || delivered !== totals.delivered) {
        if (this.#isRemoting(one)) store.setAttribute(id, names.kind, '')
        for (const name of [heldFromName, names.mark]) store.setAttribute(id, name, '')
      }
      if (attributes.get(id, names.kind) === undefined && wasLastPulled(one))
        store.setAttribute(id, names.kind, 'remoting')
      const [sinceMs = nowMs + store.limits.reconnectMs] = read(id, names.mark)
      this.#marks.set(one, { sinceMs, delivered: totals.delivered })
    }
  }
}

/**
 * For data of release 0.3.0: it has offsets, and its last lease, if any, was a remoting retry. If
 * that task has ended, the cursor tells: only other consumers and skips move it past all offsets.
 */
function wasLastPulled({ progress, cursor, leases }: Subscription): boolean {
  const { lastToken, open, dead } = leases
  if (progress === undefined) return false
  if (lastToken === 0) return true
  const last = [...open.values(), ...dead.values()].find(({ token }) => token === lastToken)
  if (last !== undefined) return isPullerName(last.consumer)
  return cursor <= Math.max(...progress.offsets) && progress.movedQueues.includes(false)
}
