/**
 * Global locks that keep a constraint from rejecting an undo. A change holds a lock on each value
 * that its undo depends on, and waits for the locks of other transactions that it would harm:
 *
 * ```
 * kind         held by a change that                 awaited by a change that
 * freed        removes a unique value                stores that value
 * created      adds a value that may be referenced   references that value
 * referenced   removes a reference to a value        removes that value
 * stored       adds a row to a table without a key   removes an equal row
 * ```
 *
 * Any number of transactions can hold the same lock, and waiting for it acquires nothing. So two
 * children of one parent never wait for each other.
 */
import { hash } from 'node:crypto'
import type { LockableRecords, LockableRow } from './lock-keys.ts'

/**
 * The parts of a key's value. Values that the database considers equal must have the same texts.
 * Different values may share them, which only causes a needless wait. Undefined if the row does not
 * exist, or if the constraint does not apply to it, as with NULL.
 */
export type KeyValue = readonly string[] | undefined

/**
 * Collects the locks of one statement. Call a method only for a row whose value has changed. `key`
 * names a table and its columns, as in `booking(seat)`; for a reference, those of the parent.
 */
export class ConstraintLocks {
  readonly #rows = new Map<string, LockableRow[]>()

  changeUniqueValue(key: string, before: KeyValue, after: KeyValue): void {
    this.#add('hold', `freed ${key}`, before)
    this.#add('await', `freed ${key}`, after)
  }

  /** For the columns that a foreign key references. */
  changeParentKey(key: string, before: KeyValue, after: KeyValue): void {
    this.#add('await', `referenced ${key}`, before)
    this.#add('hold', `created ${key}`, after)
  }

  /** For the columns of a foreign key. */
  changeReference(key: string, before: KeyValue, after: KeyValue): void {
    this.#add('hold', `referenced ${key}`, before)
    this.#add('await', `created ${key}`, after)
  }

  /** For all columns of a table without a key. */
  changeKeylessRow(key: string, before: KeyValue, after: KeyValue): void {
    this.#add('await', `stored ${key}`, before)
    this.#add('hold', `stored ${key}`, after)
  }

  get records(): readonly LockableRecords[] {
    return Array.from(this.#rows, ([tableName, rows]) => ({ tableName, rows }))
  }

  #add(use: 'hold' | 'await', name: string, value: KeyValue): void {
    if (value === undefined) return
    const tableName = `#${use} ${name}`
    let rows = this.#rows.get(tableName)
    if (rows === undefined) this.#rows.set(tableName, (rows = []))
    rows.push({ fields: [], lockTexts: [[digestOf(value)]] })
  }
}

/** Unique values are often addresses or tokens, which the coordinator must not store or show. */
function digestOf(value: readonly string[]): string {
  return hash('sha256', JSON.stringify(value), 'base64url').slice(0, 12)
}
