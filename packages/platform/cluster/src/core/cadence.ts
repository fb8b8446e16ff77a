/**
 * Makes the journals of a node renew and poll their leases at the same moments, so that they share
 * statements. The main leader announces each of its renewals, and all nodes then poll:
 *
 *     other nodes renew ─► the main leader renews ─► its notice ─► all nodes poll
 *
 * So a rare poll still sees each renewal early, and a silent leader is noticed in time. The cadence
 * only brings work forward: each member keeps its own timer, and trusts only the database.
 */
import type { Clock, Timer } from '@settee/kit/internal'
import { beatsPerLease, defaultPollMs } from './member.ts'

/** What the main leader has written. Nodes send this to each other. @format */
export interface WriteNotice {
  readonly renewals: number
  /** Whether the last write was a renewal. */
  readonly isIdle: boolean
}

export interface PacedJournal {
  renew(): void
  poll(): void
}

/** These are in beat intervals. After this time, the next notice is overdue. */
const overdueBeats = 1.2
/** The time between polls while no notices arrive. */
const unannouncedBeats = beatsPerLease / 6
const maxPollBeats = 1.25
/** How long after a notice the other nodes renew. They shorten their intervals until they do. */
const renewalPhase = { min: 0.6, max: 0.9, step: 0.15 }
/** Even with a long lease, a follower soon notices that it has lost its database. */
const maxIdlePollMs = 500
/** A poll costs more than the replay of `bytes`. While each finds less, the interval grows. */
const smallPolls = { bytes: 32 * 1024, stepMs: 5, maxMs: 150, maxBeats: 0.5 }

export class Cadence {
  /** Whether the main leader's last write was a recent renewal. It will announce its next write. */
  isLeaderIdle = false
  /** A member polls by itself after this time, which is longer than any between common polls. */
  readonly maxPollMs: number
  readonly #clock: Clock
  readonly #beatMs: number
  readonly #journals = new Set<PacedJournal>()
  #notice: WriteNotice = { renewals: 0, isIdle: false }
  /** When another node last announced a renewal. */
  #noticedAtMs = -Infinity
  #busyPollMs = defaultPollMs
  #renewalTimer: Timer | undefined
  #pollTimer: Timer | undefined

  constructor(clock: Clock, leaseMs: number) {
    this.#clock = clock
    this.#beatMs = leaseMs / beatsPerLease
    this.maxPollMs = maxPollBeats * this.#beatMs
  }

  get notice(): WriteNotice {
    return this.#notice
  }

  /** Returns the function that removes the journal. */
  add(journal: PacedJournal): () => void {
    const { size } = this.#journals.add(journal)
    if (size === 2) {
      this.#renewalTimer = this.#clock.after(this.#beatMs, this.#renewAll)
      this.#pollAll(unannouncedBeats)
    }
    return () => {
      this.#journals.delete(journal)
      if (this.#journals.size < 2) this.#renewalTimer?.cancel()
      if (this.#journals.size === 0) this.#pollTimer?.cancel()
    }
  }

  /** Takes a write of this node as the main leader. Returns whether to announce {@link notice}. */
  onOwnWrite(isRenewal: boolean): boolean {
    const { renewals, isIdle } = this.#notice
    if (!isRenewal && !isIdle) return false
    this.#notice = { renewals: renewals + Number(isRenewal), isIdle: isRenewal }
    if (isRenewal) this.#pollAll(overdueBeats)
    return true
  }

  /**
   * Takes a notice of the main leader, perhaps a repeated one. After a renewal, all journals poll.
   * Returns whether the notice is of another write, which only the main journal must read.
   */
  onNotice(notice: WriteNotice): boolean {
    const hasRenewed = notice.renewals !== this.#notice.renewals
    if (!hasRenewed && notice.isIdle === this.#notice.isIdle) return false
    this.#notice = notice
    this.isLeaderIdle = hasRenewed && notice.isIdle
    if (hasRenewed) {
      this.#noticedAtMs = this.#clock.monotonic()
      this.#pollAll(overdueBeats)
    }
    return !hasRenewed
  }

  /**
   * Returns the time until a follower's next poll of the main journal.
   * @param readBytes what its last poll has found.
   */
  planMainPoll(readBytes: number): number {
    const { bytes, stepMs, maxMs, maxBeats } = smallPolls
    const wantedMs =
      this.#busyPollMs * (readBytes === 0 ? 0.8 : Math.min(bytes / readBytes, 1)) + stepMs
    this.#busyPollMs = Math.max(Math.min(wantedMs, maxMs, maxBeats * this.#beatMs), defaultPollMs)
    return this.isLeaderIdle ? Math.min(this.maxPollMs, maxIdlePollMs) : this.#busyPollMs
  }

  #pollAll(beatsUntilNext: number): void {
    this.#pollTimer?.cancel()
    if (this.#journals.size === 0) return
    this.#pollTimer = this.#clock.after(beatsUntilNext * this.#beatMs, () => {
      this.isLeaderIdle = false
      this.#pollAll(unannouncedBeats)
    })
    for (const journal of this.#journals) journal.poll()
  }

  readonly #renewAll = (): void => {
    const { min, max, step } = renewalPhase
    const phase = (this.#clock.monotonic() - this.#noticedAtMs) / this.#beatMs
    const isOutOfPhase = phase < min || (phase > max && phase < overdueBeats)
    const beats = isOutOfPhase ? 1 - step : 1
    this.#renewalTimer = this.#clock.after(beats * this.#beatMs, this.#renewAll)
    for (const journal of this.#journals) journal.renew()
  }
}
