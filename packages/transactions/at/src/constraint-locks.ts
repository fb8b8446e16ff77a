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
import type { LockUse } from '@settee/tx/internal/resource'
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
  readonly #records = new Map<string, LockableRecords & { rows: LockableRow[] }>()

  changeUniqueValue(key: string, before: KeyValue, after: KeyValue): void {
    const name = `${key} [freed value]`
    const [freed, stored] = [digestOf(before), digestOf(after)]
    this.#add('hold', name, freed)
    this.#add('await', name, stored)
    // Changes between values that share their texts exclude each other. The exclusive lock makes
    // them wait in order of arrival, and keeps two from becoming holders at the same moment.
    if (freed === stored) this.#add('exclusive', name, freed)
  }

  /** For the columns that a foreign key references. */
  changeParentKey(key: string, before: KeyValue, after: KeyValue): void {
    this.#add('await', `${key} [referenced value]`, digestOf(before))
    this.#add('hold', `${key} [created value]`, digestOf(after))
  }

  /** For the columns of a foreign key. */
  changeReference(key: string, before: KeyValue, after: KeyValue): void {
    this.#add('hold', `${key} [referenced value]`, digestOf(before))
    this.#add('await', `${key} [created value]`, digestOf(after))
  }

  /** For all columns of a table without a key. */
  changeKeylessRow(key: string, before: KeyValue, after: KeyValue): void {
    this.#add('await', `${key} [stored value]`, digestOf(before))
    this.#add('hold', `${key} [stored value]`, digestOf(after))
  }

  get records(): readonly LockableRecords[] {
    return [...this.#records.values()]
  }

  #add(use: LockUse, tableName: string, digest: string | undefined): void {
    if (digest === undefined) return
    const id = use + tableName
    let records = this.#records.get(id)
    if (records === undefined) this.#records.set(id, (records = { tableName, use, rows: [] }))
    records.rows.push({ fields: [], lockTexts: [[digest]] })
  }
}

export function isOfForeignKey({ tableName }: LockableRecords): boolean {
  return /\[(?:created|referenced) value\]$/.test(tableName)
}

/** Unique values are often addresses or tokens, which the coordinator must not store or show. */
function digestOf(value: KeyValue): string | undefined {
  return value && hash('sha256', JSON.stringify(value), 'base64url').slice(0, 12)
}

const unknownValue = ['\0any']

/** Stands for all values of a key, where an undo log does not tell which one is locked. */
export const anyValue: { readonly value: KeyValue; readonly row: LockableRow } = {
  value: unknownValue,
  row: { fields: [], lockTexts: [[digestOf(unknownValue)!]] },
}
