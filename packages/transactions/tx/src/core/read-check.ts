/**
 * Compares the plain reads of a transaction with the changes of all others. AT mode commits a change
 * locally after it has locked the row, and undoes it before it releases the lock. So a read can have
 * seen a change only if the two overlapped:
 *
 *     lock ├────────────────────────┤ released         open: the reader's commit depends on it
 *                   ├─ read ─┤                         rolled back: the reader must not commit
 */
import { parseConstraintTable } from '../protocol/constraint-lock.ts'
import {
  anyNonAsciiKey,
  isNonAscii,
  type SentRead,
  type SentReads,
  type Suspect,
} from '../protocol/reads.ts'
import { GlobalStatus } from '../protocol/status.ts'
import { changedColumnsOf, isReadTable, mayHideRows } from './changed-tables.ts'
import { idOf } from './reservations.ts'
import type { CoordinatorState } from './state.ts'
import type { RowLock } from './transaction.ts'
import type { UndoEnd } from './undone-changes.ts'

export interface ReadCheck extends SentReads {
  readonly xid: string
  readonly now: number
  /** When this node became the leader. Earlier times may be those of another clock. */
  readonly leadingSince: number
  /** The ids under which the read's database has locks. */
  readonly resourceIdsOf: (read: SentRead) => readonly string[]
}

export interface ReadFindings {
  /** The open transactions whose changes the reads may have seen. */
  readonly dependsOn: readonly string[]
  readonly suspects: readonly Suspect[]
}

/** The client may know exactly when the latest rollbacks ended. For the others, the age decides. */
const maxNamedSuspects = 2

export function checkReads(state: CoordinatorState, check: ReadCheck): ReadFindings {
  const dependsOn = new Set<string>()
  const suspects: Suspect[] = []
  for (const [readIndex, read] of check.reads.entries()) {
    const resourceIds = check.resourceIdsOf(read)
    // Times are rounded to whole ms.
    const lockedUntil = Math.max(check.now - read.endedAgoMs + 1, check.leadingSince)
    const holders = resourceIds
      .flatMap((id) => findHolders(state, id, read, lockedUntil))
      .filter((xid) => xid !== check.xid)
    const undoing = holders.find(
      (xid) => state.transactions.get(xid)!.status !== GlobalStatus.Begin,
    )
    if (undoing !== undefined)
      suspects.push({ readIndex, xid: undoing, branchId: 0, endedAgoMs: 0 })
    else suspects.push(...findUndone(state, check, { readIndex, resourceIds, lockedUntil }))
    for (const xid of holders) dependsOn.add(xid)
  }
  return { dependsOn: [...dependsOn], suspects }
}

/** Returns the transactions that have locked rows of the read by the time `lockedUntil`. */
function findHolders(
  { locks, transactions }: CoordinatorState,
  resourceId: string,
  read: SentRead,
  lockedUntil: number,
): string[] {
  const holders = new Set<string>()
  const isEarlier = (lock: RowLock | undefined): lock is RowLock =>
    lock !== undefined && lock.since <= lockedUntil
  for (const [table, rows] of locks.tablesOf(resourceId)) {
    if (!isReadTable(read, table) || parseConstraintTable(table) !== undefined) continue
    for (const key of read.keys ?? []) {
      const lock = rows.get(key)
      if (isEarlier(lock)) holders.add(lock.xid)
    }
    for (const lock of read.keys?.includes(anyNonAsciiKey) ? rows.values() : [])
      if (isEarlier(lock) && isNonAscii(lock.key)) holders.add(lock.xid)
    if (read.keys !== undefined && read.conditionColumns === undefined) continue
    const others = new Set<string>()
    for (const lock of rows.values()) if (isEarlier(lock)) others.add(lock.xid)
    for (const xid of others) {
      if (!read.keys || mayHideRows(read, changedColumnsOf(transactions.get(xid)!, table)))
        holders.add(xid)
    }
  }
  return [...holders]
}

function findUndone(
  { undoneChanges }: CoordinatorState,
  { xid, reads, checkedAt, now, leadingSince }: ReadCheck,
  scope: { readIndex: number; resourceIds: readonly string[]; lockedUntil: number },
): Suspect[] {
  const { readIndex, resourceIds, lockedUntil } = scope
  const transactionId = idOf(xid)
  // The time that another leader has reported says nothing about this one's list.
  const clearedUntil = checkedAt >= leadingSince ? checkedAt : 0
  const isRecent = ({ lastId, endedAt }: UndoEnd): boolean =>
    lastId >= transactionId && Math.max(endedAt, leadingSince) >= clearedUntil
  const changes = resourceIds
    .flatMap((id) => [...undoneChanges.find(id, reads[readIndex]!, isRecent)])
    .filter((change) => change.since <= lockedUntil && change.xid !== xid)
    .toSorted((one, other) => other.endedAt - one.endedAt)
  const named = changes.slice(0, maxNamedSuspects)
  const { forgotten } = undoneChanges
  const unnamed = changes[maxNamedSuspects] ?? (isRecent(forgotten) ? forgotten : undefined)
  const all = unnamed ? [...named, { xid: '', branchId: 0, endedAt: unnamed.endedAt }] : named
  return all.map((one) => ({
    readIndex,
    xid: one.xid,
    branchId: one.branchId,
    endedAgoMs: Math.max(now - Math.max(one.endedAt, leadingSince) - 1, 0),
  }))
}
