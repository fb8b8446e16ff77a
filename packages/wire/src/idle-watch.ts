/**
 * Watches a connection for silence: asks the peer for a sign of life when one of the sides was
 * silent for a while, and gives up a peer that neither sends nor takes anything for longer. It
 * samples what happened since its last poll, so busy connections pay nothing per message. Original:
 * io.netty.handler.timeout.IdleStateHandler.
 *
 *     silence of the peer   0 s ------ 15 s ------ 30 s ------ 45 s -- 50 s
 *                                   heartbeat   heartbeat   heartbeat  closed
 *
 * A peer that stands still costs memory, too: one for which much waits is given up earlier.
 */
import {
  durationOrZeroRange,
  numberOption,
  runWithContext,
  type Clock,
  type Timer,
} from '@settee/kit'
import {
  watchIdleWithCallbacks,
  type DeprecatedIdleFields,
  type DeprecatedIdleWatchOptions,
} from './compat.ts'
import type { Connection } from './connection.ts'
import { badOption, wireError } from './errors.ts'

export interface IdleOptions {
  /**
   * Silence of either side after which the peer is asked for a sign of life, in ms; 0 never.
   */
  readonly heartbeatIdleMs?: number
  /** Time without anything that the peer sends or takes until it is given up, in ms; 0 never. */
  readonly readIdleMs?: number
}

export interface IdleWatchOptions extends Required<IdleOptions>, DeprecatedIdleFields {
  readonly clock: Clock
  /** Asks the peer for a sign of life; any byte is one. */
  readonly sendHeartbeat: () => void
}

/** Polls per idle period; silence is noticed at most one poll late. */
const pollsPerPeriod = 5
/** So many heartbeats may leave in one turn. */
const maxWatchesPerRound = 256
/**
 * Bytes that may wait for a peer that takes nothing for longer than `stallMs`. Forty such peers
 * hold 40 MiB. What hundreds of slow handlers answer them meanwhile is not kept for minutes. On
 * an overloaded machine TCP itself stood still for 12 s (measured).
 */
const stalledBacklogBytes = 2 ** 20
const stallMs = 30_000

/**
 * Starts watching; cancel the timer when the connection closes.
 * @throws SETTEE_WIRE_BAD_OPTION, also when a healthy peer would be given up before it is asked.
 */
export function watchIdle(
  connection: Connection,
  options: IdleWatchOptions | DeprecatedIdleWatchOptions,
): Timer {
  if (!('sendHeartbeat' in options)) return watchIdleWithCallbacks(connection, options)
  const { clock, sendHeartbeat } = options
  const heartbeatIdleMs = idleOption('heartbeatIdleMs', options.heartbeatIdleMs)
  const readIdleMs = idleOption('readIdleMs', options.readIdleMs)
  if (readIdleMs <= heartbeatIdleMs && heartbeatIdleMs !== Infinity) {
    throw badOption(
      `readIdleMs (${readIdleMs}) must be longer than heartbeatIdleMs (${heartbeatIdleMs}): a ` +
        'peer that has nothing to say would be given up before it is asked',
    )
  }
  const shortestMs = Math.min(heartbeatIdleMs, readIdleMs)
  if (shortestMs === Infinity) return { cancel() {} }
  const round = findRound(clock, Math.min(shortestMs, stallMs) / pollsPerPeriod)
  return new IdleWatch(connection, round, { heartbeatIdleMs, readIdleMs, sendHeartbeat })
}

/** By the time between polls, the round that new watches join. */
const newestRounds = new WeakMap<Clock, Map<number, Round>>()

function findRound(clock: Clock, pollMs: number): Round {
  const rounds = newestRounds.get(clock) ?? new Map<number, Round>()
  const size = rounds.get(pollMs)?.watches.size ?? 0
  // An empty one has ended.
  if (size === 0 || size >= maxWatchesPerRound)
    newestRounds.set(clock, rounds.set(pollMs, new Round(clock, pollMs)))
  return rounds.get(pollMs)!
}

/**
 * Watches that share a timer: one for each poll of each connection lives long enough to be garbage of
 * the old generation. The first poll may so come early, but a new connection counts as alive there.
 */
class Round {
  readonly watches = new Set<IdleWatch>()
  #timer: Timer

  constructor(clock: Clock, pollMs: number) {
    const poll = (): void => {
      this.#timer = clock.after(pollMs, poll)
      const nowMs = clock.monotonic()
      for (const watch of this.watches) watch.poll(pollMs, nowMs)
    }
    // It outlives the request that has opened its first connection.
    this.#timer = runWithContext({}, () => clock.after(pollMs, poll))
  }

  remove(watch: IdleWatch): void {
    this.watches.delete(watch)
    if (this.watches.size === 0) this.#timer.cancel()
  }
}

class IdleWatch implements Timer {
  readonly #connection: Connection
  readonly #round: Round
  readonly #options: Omit<IdleWatchOptions, 'clock'>
  #peerSilenceMs = 0
  #ownSilenceMs = 0
  #sinceHeartbeatMs = 0

  constructor(connection: Connection, round: Round, options: Omit<IdleWatchOptions, 'clock'>) {
    this.#connection = connection
    this.#round = round
    this.#options = options
    round.watches.add(this)
  }

  cancel(): void {
    this.#round.remove(this)
  }

  poll(pollMs: number, nowMs: number): void {
    const connection = this.#connection
    const { heartbeatIdleMs, readIdleMs, sendHeartbeat } = this.#options
    if (!connection.isOpen) return
    connection.dropLate(nowMs)
    this.#peerSilenceMs = connection.takeSignOfLife() ? 0 : this.#peerSilenceMs + pollMs
    this.#ownSilenceMs = connection.takeHasWritten() ? 0 : this.#ownSilenceMs + pollMs
    this.#sinceHeartbeatMs += pollMs
    const isStalled = connection.backlogBytes > stalledBacklogBytes && readIdleMs !== Infinity
    const limitMs = isStalled ? Math.min(readIdleMs, stallMs) : readIdleMs
    if (this.#peerSilenceMs >= limitMs) {
      giveUp(connection, limitMs)
    } else if (
      Math.max(this.#peerSilenceMs, this.#ownSilenceMs) >= heartbeatIdleMs &&
      this.#sinceHeartbeatMs >= heartbeatIdleMs &&
      // A peer that is behind has enough to read already.
      !connection.isCongested
    ) {
      this.#sinceHeartbeatMs = 0
      sendHeartbeat()
    }
  }
}

/** 0 is never, which is a silence that does not end. */
function idleOption(name: string, valueMs: number): number {
  const idleMs = numberOption(name, valueMs, 0, durationOrZeroRange, badOption)
  return idleMs === 0 ? Infinity : idleMs
}

function giveUp(connection: Connection, silenceMs: number): void {
  const { remoteAddress, isCongested, backlogBytes } = connection
  const what = isCongested
    ? `read nothing for ${silenceMs} ms while ${backlogBytes} bytes wait for it`
    : `sent nothing for ${silenceMs} ms`
  connection.destroy(
    wireError('SETTEE_WIRE_CLOSED', `${remoteAddress} ${what}; the connection was closed`),
  )
}
