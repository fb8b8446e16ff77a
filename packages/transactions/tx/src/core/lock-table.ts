/**
 * Global locks: which transaction holds which row. Nested maps (resource, table, key) support names
 * of any length and avoid joined strings. Locks are re-entrant within a transaction, and the first
 * branch to lock a row owns the lock. Rollback runs from the last branch to the first, so the owner
 * is the last branch to restore the row.
 *
 * Based on FileLocker and AbstractLockManager in org.apache.seata.server.
 */
import { parseConstraintTable } from '../protocol/constraint-lock.ts'
import type { TableLocks } from '../protocol/lock-key.ts'
import type { LockRequest } from './lock-request.ts'
import { addToSet, deleteFromSet } from './set-map.ts'
import type { Branch, LockRow, RowLock } from './transaction.ts'

type KeyLocks = Map<string, RowLock>

export class LockTable {
  readonly #resources = new Map<string, Map<string, KeyLocks>>()
  /** An index of the held constraint locks, by {@link constraintKeyOf}. */
  readonly #constraintLocks = new Map<string, Set<RowLock>>()
  #size = 0

  /** The number of locked rows. */
  get size(): number {
    return this.#size
  }

  get(resourceId: string, table: string, key: string): RowLock | undefined {
    return this.#resources.get(resourceId)?.get(table)?.get(key)
  }

  /** The locks of a resource, by table and key. */
  tablesOf(resourceId: string): Iterable<readonly [string, ReadonlyMap<string, RowLock>]> {
    return this.#resources.get(resourceId) ?? []
  }

  /** Returns the first lock on `rows` that another transaction holds and that `matches` accepts. */
  findHeld(
    xid: string,
    resourceId: string,
    rows: readonly TableLocks[],
    matches: (lock: RowLock) => boolean = always,
  ): RowLock | undefined {
    const tables = this.#resources.get(resourceId)
    if (tables === undefined) return undefined
    for (const { table, keys } of rows) {
      const locks = tables.get(table)
      if (locks === undefined) continue
      for (const key of keys) {
        const heldLock = locks.get(key)
        if (heldLock !== undefined && heldLock.xid !== xid && matches(heldLock)) return heldLock
      }
    }
    return undefined
  }

  /** Like {@link findHeld}, for both the rows and the awaited constraint locks of a request. */
  findBlocking(
    request: LockRequest,
    matches: (lock: RowLock) => boolean = always,
  ): RowLock | undefined {
    const rowLock = this.findHeld(request.xid, request.resourceId, request.rows, matches)
    if (rowLock !== undefined || request.awaited === undefined) return rowLock
    for (const lock of this.eachAwaited(request)) if (matches(lock)) return lock
    return undefined
  }

  /** The constraint locks of other transactions that a request waits for. */
  *eachAwaited(request: LockRequest): Generator<RowLock, undefined> {
    if (this.#constraintLocks.size === 0) return
    for (const key of awaitedKeysOf(request)) {
      for (const lock of this.#constraintLocks.get(key) ?? noLocks) {
        if (lock.xid !== request.xid) yield lock
      }
    }
  }

  /**
   * Locks `rows` for `branch`; no other transaction may hold them. Returns only the new locks: a
   * row that the transaction already holds stays with its first branch.
   */
  acquire(
    xid: string,
    branch: Pick<Branch, 'branchId' | 'resourceId'>,
    rows: readonly TableLocks[],
    since: number,
  ): readonly RowLock[] {
    if (rows.length === 0) return noLocks
    const { branchId, resourceId } = branch
    const newLocks: RowLock[] = []
    for (const { table, keys } of rows) {
      for (const key of keys) {
        if (this.get(resourceId, table, key) !== undefined) continue
        const lock: RowLock = { resourceId, table, key, xid, branchId, since }
        this.insert(lock)
        newLocks.push(lock)
      }
    }
    return newLocks
  }

  /** Inserts a lock, also when a snapshot is restored. */
  insert(lock: RowLock): void {
    let tables = this.#resources.get(lock.resourceId)
    if (tables === undefined) this.#resources.set(lock.resourceId, (tables = new Map()))
    let keys = tables.get(lock.table)
    if (keys === undefined) tables.set(lock.table, (keys = new Map()))
    keys.set(lock.key, lock)
    this.#size++
    const constraintKey = constraintKeyOf(lock)
    if (constraintKey !== undefined) addToSet(this.#constraintLocks, constraintKey, lock)
  }

  release(locks: readonly RowLock[]): void {
    for (const lock of locks) {
      const { resourceId, table, key } = lock
      const tables = this.#resources.get(resourceId)
      const keys = tables?.get(table)
      if (tables === undefined || keys === undefined || !keys.delete(key)) continue
      this.#size--
      const constraintKey = constraintKeyOf(lock)
      if (constraintKey !== undefined) deleteFromSet(this.#constraintLocks, constraintKey, lock)
      // Remove empty maps, or unused names would leak memory.
      if (keys.size === 0) tables.delete(table)
      if (tables.size === 0) this.#resources.delete(resourceId)
    }
  }

  clear(): void {
    this.#resources.clear()
    this.#constraintLocks.clear()
    this.#size = 0
  }

  *[Symbol.iterator](): Iterator<RowLock> {
    for (const tables of this.#resources.values()) {
      for (const keys of tables.values()) yield* keys.values()
    }
  }
}

export const noLocks: readonly RowLock[] = []

/** Seata's row key. */
export function rowKeyOf(row: LockRow): string {
  return `${row.resourceId}^^^${row.table}^^^${row.key}`
}

/** The key that all holders of a constraint lock share; undefined for any other lock. */
export function constraintKeyOf({ resourceId, table, key }: LockRow): string | undefined {
  const lock = parseConstraintTable(table)
  return lock?.use === 'hold' ? rowKeyOf({ resourceId, table: lock.name, key }) : undefined
}

/** The results of {@link constraintKeyOf} for the locks that a request awaits. */
export function* awaitedKeysOf({
  resourceId,
  awaited = [],
}: LockRequest): Generator<string, undefined> {
  for (const { table, keys } of awaited) {
    for (const key of keys) yield rowKeyOf({ resourceId, table, key })
  }
}

function always(): boolean {
  return true
}
