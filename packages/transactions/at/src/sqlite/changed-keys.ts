/** Finds the values of unique and foreign keys that a changeset changes, and their constraint locks. */
import type { DatabaseSync, StatementSync } from 'node:sqlite'
import { ConstraintLocks, type KeyValue } from '../constraint-locks.ts'
import type { LockableRecords } from '../lock-keys.ts'
import type { LoggedConstraint } from '../open-branches.ts'
import type { ChangeRecord, RowChange, TableChanges } from './changeset.ts'
import { prepareExactArrays } from './exact-statements.ts'
import { createKeyReader, type KeyReader } from './key-reader.ts'
import { fromUndoValue, isSameValue, toLockText, type SqliteValue } from './sqlite-value.ts'
import { foldCase, readConstraints, type TableConstraint } from './table-constraints.ts'
import { quoteName, readForeignKeys, type TableSchema } from './table-schema.ts'

type Values = readonly SqliteValue[] | undefined

/** Each change of the database's schema replaces all `TableSchema` objects. */
const keysByTable = new WeakMap<TableSchema, TableKeys>()

/** Call it inside the transaction that has made the changes. */
export function findConstraintLocks(
  database: DatabaseSync,
  changes: readonly TableChanges[],
  schemaOf: (tableName: string) => TableSchema,
): readonly LockableRecords[] {
  const locks = new ConstraintLocks()
  for (const { tableName, rows } of changes) {
    const keys = keysOf(database, schemaOf(tableName))
    if (!keys.isEmpty) for (const change of rows) keys.addLocks(change, locks)
  }
  return locks.records
}

/** Whether a table takes part in a foreign key, but changesets omit it for lack of a primary key. */
export function hasUnrecordedReferences(database: DatabaseSync, table: TableSchema): boolean {
  return table.keyColumns.length === 0 && keysOf(database, table).hasReferences
}

/** The tables that the foreign keys of a table reference. */
export function parentsOf(database: DatabaseSync, { name }: TableSchema): readonly string[] {
  const keys = [...readForeignKeys(database, new Set([name]))]
  return keys.filter(({ child }) => foldCase(child) === foldCase(name)).map(({ parent }) => parent)
}

/** How the table's constraint locks are derived from an undo log. */
export function describeLoggedKeys(database: DatabaseSync, table: TableSchema): LoggedConstraint[] {
  return readConstraints(database, table).map((key) => {
    const positions = key.parts.map(({ position }) => position)
    const isExact = key.condition === undefined && !positions.includes(undefined)
    return {
      method: lockMethods[key.kind],
      key: key.name,
      columns: (isExact ? positions : key.inputs).map((i) => table.columns[i!]!),
      keyValueOf: isExact ? (values) => toKeyValue(key, values.map(fromUndoValue)) : undefined,
    }
  })
}

function keysOf(database: DatabaseSync, table: TableSchema): TableKeys {
  let keys = keysByTable.get(table)
  if (keys === undefined) keysByTable.set(table, (keys = new TableKeys(database, table)))
  return keys
}

const lockMethods = {
  unique: 'changeUniqueValue',
  parent: 'changeParentKey',
  child: 'changeReference',
} as const

class TableKeys {
  readonly #database: DatabaseSync
  readonly #table: TableSchema
  readonly #keys: readonly (TableConstraint & KeyReader)[]
  #selectRow: StatementSync | undefined

  constructor(database: DatabaseSync, table: TableSchema) {
    this.#database = database
    this.#table = table
    this.#keys = readConstraints(database, table).map((key) => ({
      ...key,
      ...createKeyReader(database, table, key),
    }))
  }

  get isEmpty(): boolean {
    return this.#keys.length === 0
  }

  get hasReferences(): boolean {
    return this.#keys.some(({ kind }) => kind !== 'unique')
  }

  addLocks(change: RowChange, locks: ConstraintLocks): void {
    let rows: readonly Values[] | undefined
    for (const key of this.#keys) {
      if (change.kind === 'UPDATE' && key.inputs.every((i) => change.after[i] === undefined))
        continue
      rows ??= this.#completeRows(change)
      const [before, after] = rows.map((row) => row && key.read(row))
      const isSame = after && before?.every((value, i) => isSameValue(value, after[i]!))
      if (key.isExact && isSame === true) continue
      locks[lockMethods[key.kind]](key.name, toKeyValue(key, before), toKeyValue(key, after))
    }
  }

  /** For an UPDATE, the changeset lacks the columns that stay the same. */
  #completeRows(change: RowChange): [before: Values, after: Values] {
    if (change.kind === 'INSERT') return [undefined, change.after as Values]
    if (change.kind === 'DELETE') return [change.before as Values, undefined]
    const { before } = change
    const after = this.#readRow(before)
    return [after?.map((value, i) => (before[i] === undefined ? value : before[i])), after]
  }

  #readRow(record: ChangeRecord): Values {
    const { name, columns, keyColumns } = this.#table
    this.#selectRow ??= prepareExactArrays(
      this.#database,
      `SELECT ${columns.map(quoteName).join()} FROM main.${quoteName(name)}
       WHERE ${keyColumns.map((column) => `${quoteName(column)} = ?`).join(' AND ')}`,
    )
    const key = keyColumns.map((column) => record[columns.indexOf(column)]!)
    return this.#selectRow.get(...key) as Values
  }
}

function toKeyValue({ kind, parts }: TableConstraint, values: Values): KeyValue {
  if (values === undefined || values.includes(null)) return undefined
  return values.map((value, i) => {
    if (typeof value === 'number') return formatNumber(value)
    if (typeof value !== 'string') return toLockText(value)
    return kind === 'unique' ? collate(value, parts[i]!.collation) : normalizeReference(value)
  })
}

/** A REAL equals the INTEGER of the same value, and its conversion to TEXT may round to 15 digits. */
function formatNumber(value: number): string {
  return Number.isInteger(value) ? BigInt(value).toString() : value.toPrecision(15)
}

function collate(text: string, collation: string | undefined): string {
  switch (collation) {
    case 'BINARY':
      return text
    case 'NOCASE':
      return foldCase(text.split('\0', 1)[0]!)
    case 'RTRIM':
      return text.trimEnd()
    default:
      // The collation of an extension may consider any two texts equal.
      return ''
  }
}

/**
 * A reference is compared with the affinity and the collation of the parent's column. The result is
 * the same for texts and numbers that are equal under any of the built-in ones.
 */
function normalizeReference(value: string): string {
  const text = collate(value, 'NOCASE').trim()
  if (/^[+-]?\d{1,100}$/.test(text)) return BigInt(text).toString()
  const isNumber = /^[\d.e+-]+$/.test(text) && Number.isFinite(Number(text))
  return isNumber ? formatNumber(Number(text)) : text
}
