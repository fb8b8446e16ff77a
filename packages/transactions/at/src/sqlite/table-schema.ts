/** The table metadata that AT mode needs, read from SQLite's schema. */
import type { DatabaseSync } from 'node:sqlite'
import type { SqliteValue } from './sqlite-value.ts'

export interface TableSchema {
  readonly name: string
  readonly kind: 'table' | 'view' | 'virtual' | 'shadow'
  /** The stored columns, without generated columns. A changeset has the same columns. */
  readonly columns: readonly string[]
  /** Primary-key columns in the order of the table. */
  readonly keyColumns: readonly string[]
  /** Key columns that may hold NULL: SQLite allows it unless the key is INTEGER or NOT NULL. */
  readonly nullableKeyColumns: readonly string[]
  /** Why SQLite's session extension cannot track the rows by their key; undefined if it can. */
  readonly keyProblem: string | undefined
  /** A name under which the hidden rowid can be read and written, if the rows have one. */
  readonly rowidName: string | undefined
}

/** One foreign key, from the columns of `child` to those of `parent`. */
export interface ForeignKey {
  readonly child: string
  readonly childColumns: readonly string[]
  readonly parent: string
  readonly parentColumns: readonly string[]
}

type SchemaRow = Readonly<Record<string, SqliteValue>>

/** Reads a table of the main database; undefined when there is none. Names ignore case. */
export function readTableSchema(database: DatabaseSync, name: string): TableSchema | undefined {
  const tableRow = queryRows(
    database,
    `SELECT name, type, wr, strict FROM pragma_table_list
     WHERE schema = 'main' AND lower(name) = lower($1)`,
    name,
  )[0]
  if (tableRow === undefined) return undefined
  const columns = queryRows(
    database,
    `SELECT name, type, "notnull", pk, hidden FROM pragma_table_xinfo($1) ORDER BY cid`,
    name,
  )
  const storedColumns = columns.filter((column) => column['hidden'] === 0)
  const key = storedColumns.filter((column) => column['pk'] !== 0)
  const hasRowid = tableRow['wr'] === 0
  // A key without an index of its own is an INTEGER PRIMARY KEY: the rowid, never NULL.
  const keyIndex = queryRows(
    database,
    `SELECT name FROM pragma_index_list($1) WHERE origin = 'pk'`,
    name,
  )[0]
  const collations =
    keyIndex &&
    queryRows(database, `SELECT coll FROM pragma_index_xinfo($1) WHERE key = 1`, nameOf(keyIndex))
  const mayBeNull = hasRowid && keyIndex !== undefined
  const nullableColumns = mayBeNull ? key.filter((column) => column['notnull'] === 0) : []
  return {
    name: nameOf(tableRow),
    kind: String(tableRow['type']) as TableSchema['kind'],
    columns: storedColumns.map(nameOf),
    keyColumns: key.map(nameOf),
    nullableKeyColumns: nullableColumns.map(nameOf),
    keyProblem:
      findTypeProblem(key, tableRow['strict'] === 1) ?? findCollationProblem(collations ?? []),
    rowidName: mayBeNull ? freeRowidName(columns.map(nameOf)) : undefined,
  }
}

/** Foreign keys that touch one of `tables`, as child or as parent. */
export function readForeignKeys(database: DatabaseSync, tables: ReadonlySet<string>): ForeignKey[] {
  const lowerNames = new Set([...tables].map((name) => name.toLowerCase()))
  const rows = queryRows(
    database,
    `SELECT t.name AS child, f.id, f."table" AS parent, f."from" AS child_column,
            f."to" AS parent_column
     FROM pragma_table_list t JOIN pragma_foreign_key_list(t.name) f
     WHERE t.schema = 'main' AND t.type = 'table' ORDER BY t.name, f.id, f.seq`,
  )
  const groups = Map.groupBy(rows, (row) => `${String(row['id'])} ${String(row['child'])}`)
  const keys: ForeignKey[] = []
  for (const group of groups.values()) {
    const child = String(group[0]!['child'])
    const parent = String(group[0]!['parent'])
    if (!lowerNames.has(child.toLowerCase()) && !lowerNames.has(parent.toLowerCase())) continue
    const referencedColumns = group.map((row) => row['parent_column'])
    const parentColumns = referencedColumns.some((column) => column === null)
      ? keyInDeclaredOrder(database, parent)
      : referencedColumns.map(String)
    keys.push({
      child,
      childColumns: group.map((row) => String(row['child_column'])),
      parent,
      parentColumns,
    })
  }
  return keys
}

/**
 * A foreign key without a column list references the parent's primary key, in declaration order.
 */
function keyInDeclaredOrder(database: DatabaseSync, table: string): string[] {
  const sql = `SELECT name FROM pragma_table_xinfo($1) WHERE pk > 0 ORDER BY pk`
  return queryRows(database, sql, table).map(nameOf)
}

/** The definition of a trigger, so that it can be dropped and recreated. */
export interface TriggerSchema {
  readonly name: string
  /** The trigger's schema. `temp` triggers may be defined on tables of `main`. */
  readonly schema: 'main' | 'temp'
  readonly createSql: string
}

/** Triggers on one of `tables`, in the order of their creation. */
export function readTriggers(database: DatabaseSync, tables: ReadonlySet<string>): TriggerSchema[] {
  const lowerNames = new Set([...tables].map((name) => name.toLowerCase()))
  const rows = queryRows(
    database,
    `SELECT 'main' AS schema, name, tbl_name, sql FROM (
       SELECT * FROM main.sqlite_schema WHERE type = 'trigger' ORDER BY rowid)
     UNION ALL
     SELECT 'temp', name, tbl_name, sql FROM (
       SELECT * FROM temp.sqlite_schema WHERE type = 'trigger' ORDER BY rowid)`,
  )
  return rows
    .filter((row) => lowerNames.has(String(row['tbl_name']).toLowerCase()))
    .map((row) => {
      const schema = row['schema'] === 'temp' ? ('temp' as const) : ('main' as const)
      const sql = String(row['sql'])
      // SQLite stores every trigger as CREATE TRIGGER, even a temporary one.
      const createSql = schema === 'temp' ? sql.replace(/^CREATE/, 'CREATE TEMP') : sql
      return { name: nameOf(row), schema, createSql }
    })
}

/** `name` as a quoted SQL identifier. */
export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

/**
 * The session extension compares keys by their bytes, but SQLite looks rows up by equality. Where
 * the two comparisons differ, changesets are wrong (observed with SQLite 3.53). For example, if a
 * row's key changes to 1.0 and back to 1, or to A and back to a, the undo would delete the row.
 */
function findTypeProblem(key: readonly SchemaRow[], isStrict: boolean): string | undefined {
  for (const column of key) {
    const type = String(column['type'])
    // By SQLite's affinity rules, INTEGER, TEXT and NUMERIC columns store each value in only one
    // form.
    if (/INT|CHAR|CLOB|TEXT/i.test(type)) continue
    if (isStrict && type === 'BLOB') continue
    const subject = `its key column "${nameOf(column)}" `
    if (type === '' || /BLOB|^ANY$/i.test(type)) {
      return `${subject}may hold both 1 and 1.0; declare it INTEGER, TEXT, or BLOB in a STRICT table`
    }
    if (/REAL|FLOA|DOUB/i.test(type)) return `${subject}is REAL; declare it INTEGER or TEXT`
  }
  return undefined
}

function findCollationProblem(columns: readonly SchemaRow[]): string | undefined {
  const nonBinaryColumn = columns.find((column) => column['coll'] !== 'BINARY')
  if (nonBinaryColumn === undefined) return undefined
  return `its key uses the collation ${String(nonBinaryColumn['coll'])}; declare it BINARY`
}

function freeRowidName(columns: readonly string[]): string | undefined {
  const usedNames = new Set(columns.map((column) => column.toLowerCase()))
  return ['rowid', '_rowid_', 'oid'].find((name) => !usedNames.has(name))
}

function nameOf(row: SchemaRow): string {
  return String(row['name'])
}

export function queryRows(database: DatabaseSync, sql: string, name?: string): SchemaRow[] {
  const statement = database.prepare(sql)
  return (name === undefined ? statement.all() : statement.all({ $1: name })) as SchemaRow[]
}
