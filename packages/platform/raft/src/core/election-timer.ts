/** Decides when a member starts an election, and how long it honours the last leader's lease. */
import { priorityOf } from './configuration.ts'
import type { MemberState } from './member-state.ts'

/** The random part of the wait, and the extra wait for each rank, in election timeouts. */
const stepTimeouts = 0.5
const maxRank = 2

/** The time that a candidate gets to ask for the votes after its pre-vote, in election timeouts. */
const postponementTimeouts = 0.25

export class ElectionTimer {
  /** Whether the leader has stopped its heartbeats because the group is idle. */
  isIdle = false
  readonly #state: MemberState
  #startMs: number
  #extraMs = 0
  #mayPostpone = true
  #leaderContactMs: number

  constructor(state: MemberState, nowMs: number) {
    this.#state = state
    this.#startMs = nowMs
    // Before a restart, this member may just have extended a leader's lease.
    this.#leaderContactMs = state.term === 0 ? -Infinity : nowMs
    this.draw()
    this.hurry(nowMs)
  }

  get deadlineMs(): number {
    if (this.isIdle) return Infinity
    return this.#startMs + this.#state.options.electionTimeoutMs + this.#extraMs
  }

  /** Whether a leader may rely on this member not to vote. */
  isLeaseRunning(nowMs: number): boolean {
    return nowMs - this.#leaderContactMs < this.#state.options.electionTimeoutMs
  }

  onLeaderContact(atMs: number): void {
    this.#leaderContactMs = Math.max(this.#leaderContactMs, atMs)
    this.#startMs = this.#leaderContactMs
    this.#mayPostpone = true
    this.isIdle = false
  }

  onLeaderResigned(nowMs: number): void {
    this.#leaderContactMs = -Infinity
    this.hurry(nowMs)
  }

  restart(nowMs: number): void {
    this.#startMs = nowMs
    this.isIdle = false
    this.#mayPostpone = true
    this.draw()
  }

  /**
   * Gives another candidate time to finish. This works once for each wait, or a member that can send
   * but not receive could prevent every election.
   */
  postpone(nowMs: number): void {
    const earliestMs = nowMs + postponementTimeouts * this.#state.options.electionTimeoutMs
    if (!this.#mayPostpone || this.deadlineMs >= earliestMs) return
    this.#mayPostpone = false
    this.#startMs += earliestMs - this.deadlineMs
  }

  /** Shortens the wait to its random part, as far as the lease allows. */
  hurry(nowMs: number): void {
    const earliestMs = Math.max(
      nowMs - this.#state.options.electionTimeoutMs,
      this.#leaderContactMs,
    )
    this.#startMs = Math.min(this.#startMs, earliestMs)
  }

  /** Draws the wait beyond one timeout. Reachable voters of higher priority get a head start. */
  draw(): void {
    const { log, options, downPeers } = this.#state
    const { configuration } = log
    const own = priorityOf(configuration, options.id)
    const higher = configuration.voters
      .filter((id) => !downPeers.has(id))
      .map((id) => priorityOf(configuration, id))
      .filter((priority) => priority > own)
    const rank = Math.min(new Set(higher).size, maxRank)
    this.#extraMs = (rank + options.random()) * stepTimeouts * options.electionTimeoutMs
  }
}
