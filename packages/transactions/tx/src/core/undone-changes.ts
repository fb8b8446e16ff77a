/**
 * The rows that recent rollbacks have restored, so that a transaction that has read one of them in
 * the meantime does not commit. Every node derives this list from the journal. A snapshot omits it.
 */
import { Queue } from '@settee/kit/internal'
import { parseConstraintTable } from '../protocol/constraint-lock.ts'
import { anyNonAsciiKey, isNonAscii, type ReadRows } from '../protocol/reads.ts'
import { changedColumnsOf, isReadTable, mayHideRows, type ColumnSet } from './changed-tables.ts'
import type { RowLock, Transaction } from './transaction.ts'

/** When a rollback ended. */
export interface UndoEnd {
  /** Wall time in ms. */
  readonly endedAt: number
  /** The highest id at that time. A transaction with a higher id began later. */
  readonly lastId: number
}

/** What one branch had changed in one table. */
export interface UndoneChange extends UndoEnd {
  readonly xid: string
  readonly branchId: number
  readonly resourceId: string
  readonly table: string
  /** Undefined if there are too many; every read of the table then counts. */
  readonly keys: ReadonlySet<string> | undefined
  readonly columns: ColumnSet
  /** Wall time in ms at which the rows were locked. */
  readonly since: number
}

const maxChanges = 20_000
/** The most keys of all changes together. */
const maxKeys = 200_000
const maxKeysPerChange = 10_000

export class UndoneChanges {
  readonly #changes = new Queue<UndoneChange>()
  /** The same changes by resource and table, each oldest first. */
  readonly #byResource = new Map<string, Map<string, UndoneChange[]>>()
  #keyCount = 0
  #forgotten: UndoEnd = { endedAt: 0, lastId: 0 }

  /** The end of the latest rollback that the list may lack. */
  get forgotten(): UndoEnd {
    return this.#forgotten
  }

  /** Call it when a transaction that does not commit releases the locks of a branch. */
  add(transaction: Transaction, locks: readonly RowLock[], end: UndoEnd): void {
    for (const [table, rows] of Map.groupBy(locks, (lock) => lock.table)) {
      if (parseConstraintTable(table) !== undefined) continue
      const { xid, branchId, resourceId } = rows[0]!
      const keys = rows.length > maxKeysPerChange ? undefined : new Set(rows.map(({ key }) => key))
      if (keys?.values().some(isNonAscii)) keys.add(anyNonAsciiKey)
      const since = rows.reduce((earliest, row) => Math.min(earliest, row.since), Infinity)
      const columns = changedColumnsOf(transaction, table)
      const change = { xid, branchId, resourceId, table, keys, columns, since, ...end }
      const tables = this.#byResource.getOrInsertComputed(resourceId, () => new Map())
      tables.getOrInsert(table, []).push(change)
      this.#changes.push(change)
      this.#keyCount += keys?.size ?? 0
    }
    while (this.#changes.length > maxChanges || this.#keyCount > maxKeys) this.#forgetOldest()
  }

  /** For each table, the changes that concern `read`, latest first, while `isRecent` holds. */
  *find(
    resourceId: string,
    read: ReadRows,
    isRecent: (change: UndoneChange) => boolean,
  ): Generator<UndoneChange, undefined> {
    for (const [table, changes] of this.#byResource.get(resourceId) ?? []) {
      if (!isReadTable(read, table)) continue
      for (let i = changes.length - 1; i >= 0 && isRecent(changes[i]!); i--) {
        const { keys, columns } = changes[i]!
        const isRead = keys === undefined || (read.keys?.some((key) => keys.has(key)) ?? true)
        if (isRead || mayHideRows(read, columns)) yield changes[i]!
      }
    }
  }

  /** Empties the list, which then lacks the rollbacks up to `forgotten`. */
  reset(forgotten: UndoEnd): void {
    this.#changes.clear()
    this.#byResource.clear()
    this.#keyCount = 0
    this.#forgotten = forgotten
  }

  #forgetOldest(): void {
    const { resourceId, table, keys, endedAt, lastId } = this.#changes.shift()!
    const tables = this.#byResource.get(resourceId)!
    const changes = tables.get(table)!
    changes.shift()
    if (changes.length === 0) tables.delete(table)
    if (tables.size === 0) this.#byResource.delete(resourceId)
    this.#keyCount -= keys?.size ?? 0
    this.#forgotten = { endedAt, lastId }
  }
}
