/**
 * Sorts the lock keys of a request by what the coordinator does with them.
 *
 * A held constraint lock is journaled and stored as a row that only its holder can name. An awaited
 * one is checked by the leader before it proposes, and is not journaled. The check cannot miss a holder
 * that matters: the database lets a change depend on another only after that one's local commit,
 * which follows its registration.
 */
import { parseConstraintTable } from '../protocol/constraint-lock.ts'
import { parseLockKeys, type TableLocks } from '../protocol/lock-key.ts'

/** The locks that can make a request wait. */
export interface LockRequest {
  readonly xid: string
  readonly resourceId: string
  readonly rows: readonly TableLocks[]
  /** The constraint locks that no other transaction may hold; `table` is the name of the lock. */
  readonly awaited?: readonly TableLocks[] | undefined
}

/** @throws SETTEE_TX_BAD_MESSAGE when the lock keys are malformed, or more than `maxKeys`. */
export function parseLockRequest(
  { xid, resourceId, lockKeys }: { xid: string; resourceId: string; lockKeys: string },
  maxKeys: number,
): LockRequest {
  const rows: TableLocks[] = []
  let awaited: TableLocks[] | undefined
  for (const group of parseLockKeys(lockKeys, maxKeys)) {
    const lock = parseConstraintTable(group.table)
    if (lock?.use === 'await') (awaited ??= []).push({ table: lock.name, keys: group.keys })
    else if (lock?.use !== 'hold') rows.push(group)
  }
  return { xid, resourceId, rows, awaited }
}
