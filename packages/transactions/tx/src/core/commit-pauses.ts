/**
 * Pauses the commits on the shards of a rule set while readers take a snapshot of each shard, so
 * that the snapshots contain each transaction whole or not at all. Pure and not persisted: a reader
 * asks afterwards whether its pause has lasted.
 *
 *     reader waits ─► no commit may start ─► the started ones finish ─► snapshots ─► commits resume
 *
 * Decisions are still journaled during a pause; only their first call of phase two waits. Readers
 * that wait at the same time share a pause. After a pause that has delayed a commit, the next one
 * begins only after three times that delay, so readers cannot starve writers.
 */
import {
  ruleSetOfCommitHold,
  ruleSetOfShard,
  shardResourceId,
  type PauseRequest,
} from '../protocol/snapshot.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../protocol/status.ts'
import type { CoordinatorState } from './state.ts'
import {
  applicationOf,
  isCommitting,
  isFailed,
  needsPhaseTwo,
  type Branch,
  type Transaction,
} from './transaction.ts'

export type PauseEvent =
  | { readonly kind: 'granted'; readonly pauseId: string }
  | { readonly kind: 'refused'; readonly pauseId: string; readonly blockingXid: string | undefined }
  /** A delayed transaction may ask {@link CommitPauses.mayStart} again. */
  | { readonly kind: 'resumed'; readonly xid: string }
  /** A reader waits for this transaction, which takes unusually long. */
  | { readonly kind: 'awaited'; readonly xid: string }

interface WaitingReader {
  readonly resourceIds: ReadonlySet<string>
  readonly since: number
  readonly deadline: number
  readonly holdMs: number
  /** Whether the current pause is waiting for started commits on this reader's behalf. */
  isAdmitted: boolean
}

class RuleSet {
  /** The time at which each transaction that may be visible in part has started, oldest first. */
  readonly started = new Map<string, number>()
  readonly waiting = new Map<string, WaitingReader>()
  readonly granted = new Map<string, { readonly since: number; readonly holdMs: number }>()
  readonly delayedXids = new Set<string>()
  /** When the current pause first delayed a transaction. */
  delayingSince: number | undefined
  isPaused = false
  nextPauseAt = -Infinity
  /** When the last entry of `started` was removed. */
  idleSince = -Infinity
}

const maxPauseWaitMs = 10_000
const maxHoldMs = 5000
const maxReaders = 10_000
const maxRuleSets = 1000
/** The grant of a reader that has died is dropped after this time, if it has delayed nothing. */
const maxGrantMs = 3_600_000
const restFactor = 3
const maxRestMs = 3000
/** A reader waits without a pause for a commit that is older, in ms. See {@link isOverdue}. */
const usualCommitMs = 100
const checkPeriodMs = 10

/** All times are monotonic, in ms. */
export class CommitPauses {
  readonly #state: CoordinatorState
  readonly #ruleSets = new Map<string, RuleSet>()
  /** Those with readers or a pause. */
  readonly #activeRuleSets = new Map<string, RuleSet>()
  /** Nothing is known about earlier commits. */
  #knownSince: number

  /** Any transaction in `state` may have started under the previous leader. */
  constructor(state: CoordinatorState, now: number) {
    this.#state = state
    this.#knownSince = now
    for (const transaction of state.transactions.values()) this.mayStart(transaction, now)
  }

  /**
   * Whether the transaction may go on with a step that makes it visible in part. If not, a
   * `resumed` event follows.
   */
  mayStart(transaction: Transaction, now: number): boolean {
    const { xid } = transaction
    const ruleSets = listRuleSets(transaction)
      .filter((name) => listPending(transaction, name).length > 0)
      .map((name) => this.#open(name, now))
    const paused = ruleSets.find(({ isPaused, started }) => isPaused && !started.has(xid))
    if (paused === undefined) for (const { started } of ruleSets) started.getOrInsert(xid, now)
    else {
      paused.delayedXids.add(xid)
      paused.delayingSince ??= now
    }
    return paused === undefined
  }

  get isUsed(): boolean {
    return this.#ruleSets.size > 0
  }

  /**
   * Call it when a branch of the transaction has reported or ended.
   * @returns whether a reader may have waited for that.
   */
  update(xid: string, now: number): boolean {
    let isAwaited = false
    for (const [name, ruleSet] of this.#ruleSets) {
      if (!ruleSet.started.has(xid)) continue
      this.#keepIfPending(name, ruleSet, xid, now)
      isAwaited ||= ruleSet.waiting.size > 0
    }
    return isAwaited
  }

  /** Adds a reader, for which {@link advance} later returns `granted` or `refused`. */
  request(pauseId: string, request: PauseRequest, now: number): void {
    const { ruleSet: name, shards, waitMs, holdMs } = request
    const ruleSet = this.#open(name, now)
    const isFull = ruleSet.waiting.size + ruleSet.granted.size >= maxReaders
    this.#activeRuleSets.set(name, ruleSet)
    ruleSet.waiting.set(pauseId, {
      resourceIds: new Set(shards.map((shard) => shardResourceId(name, shard))),
      since: now,
      deadline: isFull ? now : now + Math.min(waitMs, maxPauseWaitMs),
      holdMs: Math.min(holdMs, maxHoldMs),
      isAdmitted: false,
    })
  }

  /** Returns whether the reader's pause has lasted until now. */
  release(ruleSet: string, pauseId: string): boolean {
    return this.#ruleSets.get(ruleSet)?.granted.delete(pauseId) === true
  }

  /** For how long no transaction of the rule set has been visible in part. */
  idleMs(name: string, now: number): number {
    const ruleSet = this.#ruleSets.get(name)
    if (ruleSet !== undefined && ruleSet.started.size > 0) return 0
    return now - Math.max(this.#knownSince, ruleSet?.idleSince ?? -Infinity)
  }

  /** When {@link advance} must be called next; Infinity for never. */
  nextDueAt(now: number): number {
    let dueAt = Infinity
    for (const { waiting, delayingSince, nextPauseAt } of this.#activeRuleSets.values()) {
      if (waiting.size === 0 && delayingSince === undefined) continue
      dueAt = Math.min(dueAt, now + checkPeriodMs, nextPauseAt > now ? nextPauseAt : Infinity)
    }
    return dueAt
  }

  /** Begins and ends pauses. */
  advance(now: number): PauseEvent[] {
    const events: PauseEvent[] = []
    for (const [name, ruleSet] of this.#activeRuleSets) {
      for (const [pauseId, { since }] of ruleSet.granted) {
        if (now - since < maxGrantMs) break
        ruleSet.granted.delete(pauseId)
      }
      this.#serveReaders(name, ruleSet, now, events)
      if (ruleSet.isPaused && !isNeeded(ruleSet, now)) resume(ruleSet, now, events)
      if (!ruleSet.isPaused && ruleSet.waiting.size === 0) this.#activeRuleSets.delete(name)
    }
    return events
  }

  #serveReaders(name: string, ruleSet: RuleSet, now: number, events: PauseEvent[]): void {
    const { waiting, granted } = ruleSet
    // A late reader joins a pause only if that costs the writers nothing more.
    const admitsReaders = ruleSet.isPaused
      ? ruleSet.delayingSince === undefined || waiting.values().some((one) => one.isAdmitted)
      : now >= ruleSet.nextPauseAt
    for (const [pauseId, reader] of waiting) {
      const isExpired = now >= reader.deadline
      if (!reader.isAdmitted && !admitsReaders && !isExpired) continue
      const blockingXid = this.#findOldest(name, ruleSet, reader, now)
      const isStuck =
        blockingXid !== undefined && isOverdue(ruleSet.started.get(blockingXid)!, reader, now)
      reader.isAdmitted = !isStuck
      if (isStuck) events.push({ kind: 'awaited', xid: blockingXid })
      else ruleSet.isPaused ||= !isExpired
      if (blockingXid !== undefined && !isExpired) continue
      waiting.delete(pauseId)
      if (isExpired) events.push({ kind: 'refused', pauseId, blockingXid })
      else {
        granted.set(pauseId, { since: now, holdMs: reader.holdMs })
        events.push({ kind: 'granted', pauseId })
      }
    }
  }

  /** The oldest started transaction that the reader could see in part. */
  #findOldest(
    name: string,
    ruleSet: RuleSet,
    { resourceIds }: WaitingReader,
    now: number,
  ): string | undefined {
    const isRead = ({ resourceId }: Branch): boolean =>
      ruleSetOfShard(resourceId) === undefined || resourceIds.has(resourceId)
    return ruleSet.started
      .keys()
      .find((xid) => this.#keepIfPending(name, ruleSet, xid, now).some(isRead))
  }

  /** Returns the pending branches of a started transaction, and forgets it if there are none. */
  #keepIfPending(name: string, ruleSet: RuleSet, xid: string, now: number): readonly Branch[] {
    const transaction = this.#state.transactions.get(xid)
    const pending = transaction === undefined ? [] : listPending(transaction, name)
    if (pending.length > 0) return pending
    ruleSet.started.delete(xid)
    ruleSet.idleSince = now
    return pending
  }

  #open(name: string, now: number): RuleSet {
    if (!this.#ruleSets.has(name) && this.#ruleSets.size >= maxRuleSets) {
      this.#knownSince = now
      for (const [other, { started }] of this.#ruleSets)
        if (started.size === 0 && !this.#activeRuleSets.has(other)) this.#ruleSets.delete(other)
    }
    return this.#ruleSets.getOrInsertComputed(name, () => new RuleSet())
  }
}

/** A resource on which a transaction that is decided to commit is not visible yet. */
export function findUncommittedShard(transaction: Transaction): string | undefined {
  if (!isCommitting(transaction.status)) return undefined
  return listRuleSets(transaction).flatMap((name) => listPending(transaction, name))[0]?.resourceId
}

/**
 * The limit grows with the reader's wait, so that the reader also gets its pause while all commits
 * are slow. It grows more slowly than the age of a commit that is stuck.
 */
function isOverdue(startedAt: number, reader: WaitingReader, now: number): boolean {
  return now - startedAt > usualCommitMs + (now - reader.since) / 2
}

function isNeeded({ waiting, granted, delayingSince = Infinity }: RuleSet, now: number): boolean {
  return (
    waiting.values().some(({ isAdmitted }) => isAdmitted) ||
    granted.values().some(({ since, holdMs }) => now < Math.max(since, delayingSince) + holdMs)
  )
}

function resume(ruleSet: RuleSet, now: number, events: PauseEvent[]): void {
  const delayMs = now - (ruleSet.delayingSince ?? now)
  ruleSet.nextPauseAt = now + Math.min(restFactor * delayMs, maxRestMs)
  ruleSet.isPaused = false
  ruleSet.delayingSince = undefined
  ruleSet.granted.clear()
  for (const xid of ruleSet.delayedXids) events.push({ kind: 'resumed', xid })
  ruleSet.delayedXids.clear()
}

export function listRuleSets({ branches }: Transaction): readonly string[] {
  const names: string[] = []
  for (const { resourceId } of branches) {
    const name = ruleSetOfShard(resourceId) ?? ruleSetOfCommitHold(resourceId)
    if (name !== undefined && !names.includes(name)) names.push(name)
  }
  return names
}

/**
 * The branches whose next step changes what readers of the rule set see. The later branches of a
 * commit hold's application count under any resource id: those of AT mode, which are visible from
 * their local commit until their rollback, and those of pools that `xa()` wraps.
 */
function listPending({ status, ending, branches }: Transaction, ruleSet: string): Branch[] {
  const holds = branches.filter(({ resourceId }) => ruleSetOfCommitHold(resourceId) === ruleSet)
  if (status === GlobalStatus.Begin)
    return holds.filter((hold) => hold.status === BranchStatus.Registered)
  const type = ending?.by === 'commit' ? BranchType.XA : BranchType.AT
  const isOnShard = (branch: Branch): boolean =>
    ruleSetOfShard(branch.resourceId) === ruleSet ||
    holds.some((hold) => hold.order < branch.order && applicationOf(hold) === applicationOf(branch))
  const own = branches.filter((branch) => branch.type === type && isOnShard(branch))
  const pending = own.filter(needsPhaseTwo)
  if (type === BranchType.XA || pending.length < own.length) return pending
  // A rollback goes backwards, and may be stuck at another service before it has reached the shards.
  return !isFailed(status) && pending.at(-1) === branches.findLast(needsPhaseTwo) ? pending : []
}
