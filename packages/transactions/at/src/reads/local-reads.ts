/** The plain reads of one local transaction. */
import type { Conflict } from '@settee/drivers/internal'
import { anyName, parseLockKeys, type TrackedRead } from '@settee/tx/internal/resource'

const readsByConflict = new WeakMap<Conflict, LocalReads>()

export type TableRows = Pick<TrackedRead, 'table' | 'keys'>

export class LocalReads {
  /** Adds a read to the global transaction. The tracker sets it at the first change. */
  addRows: ((rows: TableRows) => void) | undefined
  /** When the local transaction began, on the monotonic clock. */
  readonly beganMs: number
  readonly #lockKeysFrom: (index: number) => { lockKeys: string; nextIndex: number }
  #nextIndex = 0
  #reads: TrackedRead[] | undefined
  /** The keys of the rows that it has changed, by table. */
  #changedRows: Map<string, Set<string>> | undefined

  /** @param lockKeysFrom returns the lock keys of the undo records from this index on. */
  constructor(
    beganMs: number,
    lockKeysFrom: (index: number) => { lockKeys: string; nextIndex: number },
  ) {
    this.beganMs = beganMs
    this.#lockKeysFrom = lockKeysFrom
  }

  add(read: TrackedRead): void {
    ;(this.#reads ??= []).push(read)
  }

  /**
   * Takes the rows that the local transaction has changed out of a read, or out of all reads. No
   * rollback can restore such a row before the commit, which needs its global lock.
   */
  dropChangedRows(only?: TrackedRead): void {
    for (const read of only === undefined ? (this.#reads ?? []) : [only]) {
      const changed = read.keys?.length ? this.#findChangedRows(read.table) : undefined
      if (changed !== undefined) read.keys = read.keys!.filter((key) => !changed.has(key))
    }
  }

  /**
   * Call it when the application rolls changes back. It may have learnt the values of their rows, and
   * those get no global locks.
   */
  noteUndone(findLockKeys: () => string): void {
    if (this.addRows === undefined) return
    try {
      for (const rows of parseLockKeys(findLockKeys(), 2 ** 30)) this.addRows(rows)
    } catch {
      this.addRows({ table: anyName, keys: undefined })
    }
  }

  /** Call it when the local transaction has gone back to a savepoint, which may free rows. */
  forgetChangedRows(): void {
    this.#changedRows = undefined
    this.#nextIndex = 0
  }

  /** Call it when the local transaction fails because of `conflict`. */
  noteConflict(conflict: Conflict): void {
    readsByConflict.set(conflict, this)
  }

  /** Call it when the work that has met `conflict` runs again, and so reads its rows again. */
  static discard(conflict: Conflict): void {
    const failed = readsByConflict.get(conflict)
    for (const read of (failed && failed.#reads) ?? []) {
      read.keys = []
      read.conditionColumns = undefined
    }
  }

  #findChangedRows(table: string): ReadonlySet<string> | undefined {
    const changedRows = (this.#changedRows ??= new Map<string, Set<string>>())
    const { lockKeys, nextIndex } = this.#lockKeysFrom(this.#nextIndex)
    this.#nextIndex = nextIndex
    for (const { table: name, keys } of parseLockKeys(lockKeys, 2 ** 30)) {
      const changed = changedRows.getOrInsert(name, new Set())
      for (const key of keys) changed.add(key)
    }
    return changedRows.get(table)
  }
}
