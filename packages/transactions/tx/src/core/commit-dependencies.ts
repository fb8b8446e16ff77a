/**
 * Holds back the commit of a transaction that has read the changes of open transactions, until those
 * have committed. Pure and not persisted: a client repeats its commit when the coordinator restarts.
 *
 *     all have committed                  ─► it commits
 *     the others only wait for each other ─► they commit together, in one record
 *     one does not commit                 ─► it is rolled back
 *     one waits for its locks             ─► it is rolled back, and that one can go on
 *     the wait lasts too long             ─► it is rolled back
 */
import { txMessageCatalog } from '../message-catalog.ts'
import { decodeDependencies } from '../protocol/reads.ts'
import { GlobalStatus } from '../protocol/status.ts'
import { canCommit } from './carried-commit.ts'
import type { LockQueue } from './lock-queue.ts'
import type { CoordinatorState } from './state.ts'
import { isCommitting, type Transaction } from './transaction.ts'

/** The longest wait of a commit, in ms. Clients wait 15 s for the response. */
export const maxDependencyWaitMs = 10_000

/** What the owner must do with waiting commits. They are no longer waiting. */
export type Verdict =
  | { readonly kind: 'commit'; readonly xid: string }
  | { readonly kind: 'commitTogether'; readonly xids: readonly string[] }
  | { readonly kind: 'rollBack'; readonly xid: string; readonly reason: string }

interface Waiter {
  /** The transactions that have not committed yet. */
  readonly dependsOn: Set<string>
  readonly deadline: number
}

export class CommitDependencies {
  readonly #state: CoordinatorState
  readonly #lockQueue: LockQueue<unknown>
  readonly #waiters = new Map<string, Waiter>()

  constructor(state: CoordinatorState, lockQueue: LockQueue<unknown>) {
    this.#state = state
    this.#lockQueue = lockQueue
  }

  get size(): number {
    return this.#waiters.size
  }

  add(xid: string, dependsOn: readonly string[], deadline: number): void {
    const waiter = this.#waiters.getOrInsert(xid, { dependsOn: new Set(), deadline })
    for (const other of dependsOn) waiter.dependsOn.add(other)
  }

  clear(): void {
    this.#waiters.clear()
  }

  /** Call it after any change of the state. @param now wall time in ms. */
  decide(now: number): Verdict[] {
    const verdicts: Verdict[] = []
    for (const [xid, waiter] of this.#waiters) {
      const verdict = this.#decideAlone(xid, waiter, now)
      if (verdict === undefined) continue
      this.#waiters.delete(xid)
      verdicts.push(verdict)
    }
    const xids = this.#findClosedGroup()
    for (const xid of xids) this.#waiters.delete(xid)
    return xids.length === 0 ? verdicts : [...verdicts, { kind: 'commitTogether', xids }]
  }

  /** Returns verdicts for the waiters whose locks keep one of their dependencies from committing. */
  breakDeadlocks(): Verdict[] {
    const verdicts: Verdict[] = []
    const holders = new Set<string>()
    const awaitedHolders = new Map<string, string[]>()
    for (const waiter of this.#waiters.size === 0 ? [] : this.#lockQueue) {
      const obstacle = this.#lockQueue.findObstacle(waiter)
      if (obstacle === null) continue
      const { xid: holder } = obstacle.kind === 'held' ? obstacle.lock : obstacle.ahead
      awaitedHolders.getOrInsert(waiter.xid, []).push(holder)
      holders.add(holder)
    }
    for (const xid of holders) {
      const blocked = this.#waiters.has(xid) ? this.#findBlocked(xid, awaitedHolders) : undefined
      if (blocked === undefined) continue
      this.#waiters.delete(xid)
      verdicts.push(this.#rollBack(xid, 'tx.readDeadlock', blocked))
    }
    return verdicts
  }

  #decideAlone(xid: string, { dependsOn, deadline }: Waiter, now: number): Verdict | undefined {
    const { transactions } = this.#state
    const transaction = transactions.get(xid)
    // Such a commit only returns the outcome, or starts the rollback.
    if (transaction && !canCommit(transaction, now)) return { kind: 'commit', xid }
    for (const other of dependsOn) {
      const { status, ending } = transactions.get(other) ?? this.#state.endOf(other) ?? {}
      if (status === GlobalStatus.Begin) continue
      const hasCommitted =
        ending?.by === 'commit' || status === GlobalStatus.Committed || isCommitting(status!)
      if (!hasCommitted) return this.#rollBack(xid, 'tx.readRolledBack', other)
      dependsOn.delete(other)
    }
    if (dependsOn.size === 0) return { kind: 'commit', xid }
    if (now < deadline) return undefined
    return this.#rollBack(xid, 'tx.readUndecided', dependsOn.values().next().value!)
  }

  /** Returns the waiters that depend only on each other, without those on which none depends. */
  #findClosedGroup(): string[] {
    const group = new Set(this.#waiters.keys())
    const dependents = new Map<string, string[]>()
    for (const [xid, { dependsOn }] of this.#waiters)
      for (const other of dependsOn) dependents.getOrInsert(other, []).push(xid)
    const outsiders = [...dependents.keys()].filter((xid) => !group.has(xid))
    for (const outsider of outsiders)
      for (const xid of dependents.get(outsider) ?? []) if (group.delete(xid)) outsiders.push(xid)
    return [...group].filter((xid) => dependents.get(xid)?.some((other) => group.has(other)))
  }

  /** Returns a transaction for which `xid` waits, and which waits for a lock of `xid`. */
  #findBlocked(
    xid: string,
    awaitedHolders: ReadonlyMap<string, readonly string[]>,
  ): string | undefined {
    const reached = new Set(this.#waiters.get(xid)!.dependsOn)
    for (const other of reached) {
      const holders = awaitedHolders.get(other) ?? []
      if (holders.includes(xid)) return other
      for (const next of [...holders, ...(this.#waiters.get(other)?.dependsOn ?? [])])
        if (next !== xid) reached.add(next)
    }
    return undefined
  }

  #rollBack(
    xid: string,
    code: 'tx.readRolledBack' | 'tx.readUndecided' | 'tx.readDeadlock',
    other: string,
  ): Verdict {
    return { kind: 'rollBack', xid, reason: txMessageCatalog.format(code, { xid: other }) }
  }
}

/** Returns the dependencies that the reads of called services have stored in `transaction`. */
export function readStoredDependencies(transaction: Transaction | undefined): readonly string[] {
  let xids = noXids
  for (const { applicationData } of transaction?.branches ?? []) {
    const stored = decodeDependencies(applicationData)
    if (stored !== undefined) xids = [...xids, ...stored]
  }
  return xids
}

const noXids: readonly string[] = []
