/**
 * Detects idle connections. It sends a heartbeat when either side has been idle for a while, and
 * closes the connection when the peer has neither sent nor read anything for longer. It polls, so
 * busy connections pay nothing per message. Netty's equivalent: IdleStateHandler.
 *
 *     silence of the peer   0 s ------ 15 s ------ 30 s ------ 45 s -- 50 s
 *                                   heartbeat   heartbeat   heartbeat  closed
 *
 * A stalled peer with a large backlog is disconnected sooner, because the backlog costs memory.
 */
import {
  durationOrZeroRange,
  numberOption,
  runWithContext,
  type Clock,
  type Timer,
} from '@settee/kit/internal'
import type { Connection } from './connection.ts'
import { badOption, wireError } from './errors.ts'
import { wireCatalog } from './message-catalog.ts'

export interface IdleOptions {
  /** Idle time of either side after which a heartbeat is sent, in ms; 0 means never. */
  readonly heartbeatIdleMs?: number
  /**
   * Closes the connection if the peer neither sends nor reads for this long, in ms; 0 means never.
   */
  readonly readIdleMs?: number
}

export interface IdleWatchOptions extends Required<IdleOptions> {
  readonly clock: Clock
  /** Sends a heartbeat request. Any received byte counts as the reply. */
  readonly sendHeartbeat: () => void
}

/** Polls per idle period; silence is noticed at most one poll late. */
const pollsPerPeriod = 5
/** Limits the heartbeats that are sent in one turn of the event loop. */
const maxWatchesPerGroup = 256
/**
 * The largest backlog that is tolerated for a peer that reads nothing for longer than `stallMs`.
 * Forty such peers hold at most 40 MiB. With a larger backlog, such as the responses of hundreds of
 * slow handlers, the connection is closed after `stallMs`, so that the memory is not held for
 * minutes. `stallMs` is generous because on an overloaded machine TCP itself stalled for 12 s
 * (measured).
 */
const stalledBacklogBytes = 2 ** 20
const stallMs = 30_000

/**
 * Starts watching. Cancel the returned timer when the connection closes.
 * @throws SETTEE_WIRE_BAD_OPTION, also if an idle peer would be disconnected before its first
 *   heartbeat.
 */
export function watchIdle(connection: Connection, options: IdleWatchOptions): Timer {
  const { clock, sendHeartbeat } = options
  const heartbeatIdleMs = idleOption('heartbeatIdleMs', options.heartbeatIdleMs)
  const readIdleMs = idleOption('readIdleMs', options.readIdleMs)
  if (readIdleMs <= heartbeatIdleMs && heartbeatIdleMs !== Infinity) {
    throw badOption(
      `readIdleMs (${readIdleMs}) must be longer than heartbeatIdleMs (${heartbeatIdleMs}); ` +
        'otherwise an idle peer is disconnected before its first heartbeat',
    )
  }
  const shortestMs = Math.min(heartbeatIdleMs, readIdleMs)
  if (shortestMs === Infinity) return { cancel() {} }
  const group = findPollGroup(clock, Math.min(shortestMs, stallMs) / pollsPerPeriod)
  return new IdleWatch(connection, group, { heartbeatIdleMs, readIdleMs, sendHeartbeat })
}

/** The poll group that new watches join, by clock and poll interval. */
const newestGroups = new WeakMap<Clock, Map<number, PollGroup>>()

function findPollGroup(clock: Clock, pollMs: number): PollGroup {
  const groups = newestGroups.get(clock) ?? new Map<number, PollGroup>()
  const size = groups.get(pollMs)?.watches.size ?? 0
  // An empty group cannot be reused, because it has cancelled its timer.
  if (size === 0 || size >= maxWatchesPerGroup)
    newestGroups.set(clock, groups.set(pollMs, new PollGroup(clock, pollMs)))
  return groups.get(pollMs)!
}

/**
 * A group of watches that share one timer. A timer per connection and poll would live long enough
 * to become old-generation garbage. The first poll of a new watch may come early, which is harmless
 * because a new connection counts as active.
 */
class PollGroup {
  readonly watches = new Set<IdleWatch>()
  #timer: Timer

  constructor(clock: Clock, pollMs: number) {
    let dueMs = clock.monotonic() + pollMs
    const poll = (): void => {
      this.#timer = clock.after(pollMs, poll)
      const nowMs = clock.monotonic()
      const lateMs = Math.max(0, nowMs - dueMs)
      dueMs = nowMs + pollMs
      for (const watch of this.watches) watch.poll(pollMs, lateMs, nowMs)
    }
    // The timer outlives the request that opened the first connection, so it starts with an empty
    // context instead of that request's context.
    this.#timer = runWithContext({}, () => clock.after(pollMs, poll))
  }

  remove(watch: IdleWatch): void {
    this.watches.delete(watch)
    if (this.watches.size === 0) this.#timer.cancel()
  }
}

class IdleWatch implements Timer {
  readonly #connection: Connection
  readonly #group: PollGroup
  readonly #options: Omit<IdleWatchOptions, 'clock'>
  #peerIdleMs = 0
  #localIdleMs = 0
  #sinceHeartbeatMs = 0

  constructor(connection: Connection, group: PollGroup, options: Omit<IdleWatchOptions, 'clock'>) {
    this.#connection = connection
    this.#group = group
    this.#options = options
    group.watches.add(this)
  }

  cancel(): void {
    this.#group.remove(this)
  }

  /**
   * @param lateMs how long a stall of this process has delayed the poll. It counts towards the next
   *   heartbeat, because the peer's idle limit keeps running. It does not count against the peer,
   *   whose bytes this process could not read.
   */
  poll(pollMs: number, lateMs: number, nowMs: number): void {
    const connection = this.#connection
    const { heartbeatIdleMs, readIdleMs, sendHeartbeat } = this.#options
    if (!connection.isOpen) return
    connection.dropLate(nowMs)
    this.#peerIdleMs = connection.takeSignOfLife() ? 0 : this.#peerIdleMs + pollMs
    this.#localIdleMs = lateMs + (connection.takeHasWritten() ? 0 : this.#localIdleMs + pollMs)
    this.#sinceHeartbeatMs += pollMs + lateMs
    const isStalled = connection.backlogBytes > stalledBacklogBytes && readIdleMs !== Infinity
    const limitMs = isStalled ? Math.min(readIdleMs, stallMs) : readIdleMs
    if (this.#peerIdleMs >= limitMs) {
      closeIdleConnection(connection, limitMs)
    } else if (
      Math.max(this.#peerIdleMs, this.#localIdleMs) >= heartbeatIdleMs &&
      this.#sinceHeartbeatMs >= heartbeatIdleMs &&
      // A heartbeat would only add to the backlog.
      !connection.isCongested
    ) {
      this.#sinceHeartbeatMs = 0
      sendHeartbeat()
    }
  }
}

/** Converts 0, which means never, to Infinity. */
function idleOption(name: string, valueMs: number): number {
  const idleMs = numberOption(name, valueMs, 0, durationOrZeroRange, badOption)
  return idleMs === 0 ? Infinity : idleMs
}

function closeIdleConnection(connection: Connection, silenceMs: number): void {
  const { remoteAddress, isCongested, backlogBytes } = connection
  const text = isCongested
    ? `${remoteAddress} read nothing for ${silenceMs} ms while ${backlogBytes} bytes wait for it; the connection was closed`
    : wireCatalog.format('wire.silent', { address: remoteAddress, silenceMs })
  connection.destroy(wireError('SETTEE_WIRE_CLOSED', text))
}
