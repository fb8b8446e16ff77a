/** Serves the readers of several shards, and delays commits for them (core/commit-pauses.ts). */
import type { Clock, Random, SetteeError, Timer } from '@settee/kit/internal'
import {
  CommitPauses,
  findUncommittedShard,
  listRuleSets,
  type PauseEvent,
} from '../core/commit-pauses.ts'
import type { PhaseTwo } from '../core/phase-two.ts'
import { refuse, type Refusal } from '../core/refusal.ts'
import type { CoordinatorState } from '../core/state.ts'
import type { Transaction } from '../core/transaction.ts'
import {
  ruleSetOfCommitHold,
  type SnapshotRequest,
  type SnapshotResponse,
} from '../protocol/snapshot.ts'
import { ExceptionCode } from '../protocol/status.ts'

type SnapshotReply = (error: SetteeError | undefined, response?: SnapshotResponse) => void

export interface SnapshotRequestsPorts {
  readonly state: CoordinatorState
  readonly phaseTwo: PhaseTwo
  readonly clock: Clock
  readonly random: Random
  /** Calls `done` without an error if this node has been the leader until now. */
  readonly confirm: (done: (error?: SetteeError) => void) => void
  /** Makes the calls of phase two that are due. */
  readonly pump: () => void
}

/** While a client waits for a failed branch, phase two retries it this often, in ms. */
const retryPeriodMs = 500

export class SnapshotRequests {
  readonly #ports: SnapshotRequestsPorts
  readonly #replies = new Map<string, SnapshotReply>()
  /** The responses to the registrations of commit holds that wait for the end of a pause, by xid. */
  readonly #delayedHolds = new Map<string, (() => void)[]>()
  readonly #retriedAt = new WeakMap<Transaction, number>()
  /** Undefined unless this node is the leader. */
  #pauses: CommitPauses | undefined
  /** Differs between processes. Set on first use. */
  #idPrefix: string | undefined
  #lastId = 0
  #timer: Timer | undefined
  #timerDueAt = Infinity

  constructor(ports: SnapshotRequestsPorts) {
    this.#ports = ports
    ports.phaseTwo.mayCall = this.#mayStart
  }

  lead(): void {
    this.#pauses = new CommitPauses(this.#ports.state, this.#ports.clock.monotonic())
  }

  /** Fails all waiting requests. */
  resign(error: SetteeError): void {
    this.#pauses = undefined
    this.#setTimer(Infinity)
    for (const reply of this.#replies.values()) reply(error)
    this.#replies.clear()
    // These clients get no response, because the next leader may already have begun a pause.
    this.#delayedHolds.clear()
  }

  serve(request: SnapshotRequest, reply: SnapshotReply): void {
    const { clock, random, confirm } = this.#ports
    const pauses = this.#pauses
    const replyIfLeading = (read: () => SnapshotResponse): void =>
      confirm((error) => (error === undefined ? reply(undefined, read()) : reply(error)))
    if (pauses === undefined) return replyIfLeading(() => ({}))
    if (request.kind === 'pause') {
      this.#idPrefix ??= `${random.u32()}.${random.u32()}.`
      const pauseId = this.#idPrefix + ++this.#lastId
      this.#replies.set(pauseId, reply)
      pauses.request(pauseId, request, clock.monotonic())
      this.#advance()
    } else if (request.kind === 'resume') {
      const hasLasted = pauses.release(request.ruleSet, request.pauseId)
      this.#advance()
      replyIfLeading(() => (hasLasted ? { pauseId: request.pauseId } : {}))
    } else {
      replyIfLeading(() => ({
        idleMs: this.#pauses?.idleMs(request.ruleSet, clock.monotonic()) ?? 0,
      }))
    }
  }

  /**
   * Returns the refusal for a commit that is decided, but not yet visible on one of its shards.
   * Settee's clients then repeat their request. Seata's clients read only the status.
   */
  findInvisibleCommit(xid: string): Refusal | null {
    const transaction = this.#ports.state.transactions.get(xid)
    const resourceId = transaction && findUncommittedShard(transaction)
    if (resourceId === undefined) return null
    if (this.#retrySoon(xid)) this.#ports.pump()
    return refuse(
      ExceptionCode.Unknown,
      `Global transaction[${xid}] commits, but "${resourceId}" has not confirmed that yet`,
      'do not repeat its work',
    )
  }

  /** Calls `respond` for a registered branch: at once, or for a commit hold after a pause. */
  admitBranch(branch: { xid: string; resourceId: string }, respond: () => void): void {
    const { xid, resourceId } = branch
    if (ruleSetOfCommitHold(resourceId) === undefined) return respond()
    const transaction = this.#ports.state.transactions.get(xid)
    if (transaction === undefined || this.#mayStart(transaction)) return respond()
    this.#delayedHolds.getOrInsert(xid, []).push(() => this.admitBranch(branch, respond))
  }

  /** Call it when a branch of the transaction has reported or ended. */
  update(xid: string): void {
    if (this.#pauses?.isUsed !== true) return
    if (this.#pauses.update(xid, this.#ports.clock.monotonic())) this.#advance()
  }

  readonly #mayStart = (transaction: Transaction): boolean => {
    if (this.#pauses === undefined || listRuleSets(transaction).length === 0) return true
    const now = this.#ports.clock.monotonic()
    if (this.#pauses.mayStart(transaction, now)) return true
    this.#setTimer(this.#pauses.nextDueAt(now))
    return false
  }

  #advance(): void {
    const now = this.#ports.clock.monotonic()
    const hasCalls = this.#pauses?.advance(now).map((event) => this.#carryOut(event))
    if (hasCalls?.includes(true) === true) this.#ports.pump()
    this.#setTimer(this.#pauses?.nextDueAt(now) ?? Infinity)
  }

  /** Returns whether phase two has got work. */
  #carryOut(event: PauseEvent): boolean {
    if (event.kind === 'awaited') return this.#retrySoon(event.xid)
    if (event.kind === 'resumed') {
      const holds = this.#delayedHolds.get(event.xid) ?? []
      this.#delayedHolds.delete(event.xid)
      for (const admit of holds) admit()
      this.#ports.phaseTwo.wake(event.xid)
      return true
    }
    const reply = this.#replies.get(event.pauseId)!
    this.#replies.delete(event.pauseId)
    if (event.kind === 'granted') reply(undefined, { pauseId: event.pauseId })
    else reply(undefined, event.blockingXid === undefined ? {} : { blockingXid: event.blockingXid })
    return false
  }

  /** Shortens the backoff of phase two, which can last a minute after a shard has returned. */
  #retrySoon(xid: string): boolean {
    const { state, clock, phaseTwo } = this.#ports
    const transaction = state.transactions.get(xid)
    const now = clock.monotonic()
    if (transaction?.branches.some(({ failureCount }) => failureCount > 0) !== true) return false
    if (now - (this.#retriedAt.get(transaction) ?? -Infinity) < retryPeriodMs) return false
    this.#retriedAt.set(transaction, now)
    phaseTwo.retryImmediately(xid)
    return true
  }

  #setTimer(dueAt: number): void {
    if (dueAt !== Infinity && this.#timerDueAt <= dueAt) return
    const { clock } = this.#ports
    this.#timer?.cancel()
    this.#timerDueAt = dueAt
    if (dueAt === Infinity) return
    this.#timer = clock.after(Math.max(dueAt - clock.monotonic(), 1), () => {
      this.#timerDueAt = Infinity
      this.#advance()
    })
  }
}
