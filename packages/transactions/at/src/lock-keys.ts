/**
 * Lock keys: the rows that a branch locks at the coordinator, as one string.
 *
 * ```
 * table:pk1,pk2;table2:pk        parts of a composite key are joined by `_`
 * ```
 *
 * The grammar has no escape syntax, and Seata's own client throws on separators in a key. Settee
 * writes `,` and `;` as `%2C` and `%3B`, and `:` in a table name as `%3A`. An empty key becomes
 * `%00`, because the coordinator skips empty keys and would not lock the row. `%` itself is not
 * escaped, so that keys match those of Java clients. Two different rows may therefore share a key
 * (`a,b` and `a%2Cb`, or `a_b`,`c` and `a`,`b_c`). They then block each other needlessly, which is
 * safe. The same row never has two keys. Seata's equivalent:
 * org.apache.seata.rm.datasource.exec.BaseTransactionalExecutor#buildLockKey.
 */
import {
  describeLockTable,
  formatConstraintTable,
  formatLockKeys,
  type LockUse,
} from '@settee/tx/internal/resource'
import type { Row } from './undo/undo-log.ts'

export interface LockableRow extends Row {
  /** The key values for each lock of the row. Default: one lock, made of the primary key fields. */
  readonly lockTexts?: readonly (readonly string[])[]
}

export interface LockableRecords {
  readonly tableName: string
  readonly rows: readonly LockableRow[]
  /** Set for constraint locks, whose name is then in `tableName`. */
  readonly use?: LockUse
}

/** The lock keys of the rows of `images`, each row once, tables in order of first appearance. */
export function lockKeysOf(images: readonly LockableRecords[]): string {
  const keys: LockKeys = new Map()
  for (const { tableName, rows, use } of images) {
    const table =
      use === undefined
        ? escapeTable(tableName)
        : formatConstraintTable(use, escape(tableName, /[;:]/g))
    for (const row of rows) {
      if (row.lockTexts === undefined) addKey(keys, table, keyTexts(row))
      else for (const key of row.lockTexts) addKey(keys, table, key)
    }
  }
  return formatKeys(keys)
}

/** What {@link lockKeysOf} returns for one row with this primary key. */
export function lockKeyOf(tableName: string, key: readonly string[]): string {
  return `${escapeTable(tableName)}:${escapeKey(key.join('_'))}`
}

/** A text for each lock of the rows, which is the same whether the lock is held or awaited. */
export function lockIdsOf({ tableName, rows }: LockableRecords): readonly string[] {
  const keys = rows.flatMap((row) => row.lockTexts ?? [keyTexts(row)])
  return keys.map((key) => `${tableName}\0${key.join('_')}`)
}

function keyTexts({ fields }: Row): readonly string[] {
  return fields.filter((one) => one.isPrimaryKey).map((one) => one.value?.text ?? '')
}

/** The start of `lockKeys`, for a message. */
export function describeLockKeys(lockKeys: string): string {
  return lockKeys.slice(0, 200).replace(/(?<=^|;)[^:;]+/g, describeLockTable)
}

/** Keys by escaped table name. */
type LockKeys = Map<string, Set<string>>

function addKey(keysByTable: LockKeys, tableName: string, key: readonly string[]): void {
  let keys = keysByTable.get(tableName)
  if (keys === undefined) keysByTable.set(tableName, (keys = new Set()))
  keys.add(escapeKey(key.join('_')))
}

function formatKeys(keysByTable: LockKeys): string {
  const tables = []
  for (const [table, keys] of keysByTable) tables.push({ table, keys: [...keys] })
  return formatLockKeys(tables)
}

export function escapeTable(name: string): string {
  return escape(name, /[,;:]/g)
}

export function escapeKey(key: string): string {
  return key === '' ? '%00' : escape(key, /[,;]/g)
}

function escape(text: string, pattern: RegExp): string {
  // Testing the pattern is much cheaper than a replacement that finds no match.
  if (!pattern.test(text)) return text
  return text.replace(pattern, (character) => escapes[character]!)
}

const escapes: Readonly<Record<string, string>> = { ',': '%2C', ';': '%3B', ':': '%3A' }
