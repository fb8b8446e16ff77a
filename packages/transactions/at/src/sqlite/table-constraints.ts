/** The unique and foreign keys of a table, as far as constraint locks need them. */
import type { DatabaseSync } from 'node:sqlite'
import { queryRows, quoteName, readForeignKeys, type TableSchema } from './table-schema.ts'

export interface TableConstraint {
  /** `parent` and `child` are the two ends of a foreign key. */
  readonly kind: 'unique' | 'parent' | 'child'
  /** The name of its locks. */
  readonly name: string
  readonly parts: readonly KeyPart[]
  /** The WHERE clause of a partial index. */
  readonly condition?: string | undefined
  /** The positions of the stored columns that it may depend on. */
  readonly inputs: readonly number[]
}

export interface KeyPart {
  readonly sql: string
  /** The position among the stored columns; undefined for an expression or a generated column. */
  readonly position: number | undefined
  /** In upper case; only for a unique key. */
  readonly collation?: string
}

/** Omits the uniqueness of the primary key, which the locks of the rows protect. */
export function readConstraints(database: DatabaseSync, table: TableSchema): TableConstraint[] {
  const generatedColumns = queryRows(
    database,
    `SELECT name FROM pragma_table_xinfo($1, 'main') WHERE hidden > 1`,
    table.name,
  ).map((column) => String(column['name']))
  return [...readUniqueKeys(database, table), ...readReferences(database, table)].map((key) => {
    const computedParts = key.parts.filter(({ position }) => position === undefined)
    const sql = [key.condition, ...computedParts.map((part) => part.sql)].join(' ')
    const usesAll = generatedColumns.some((name) => mayMention(sql, name))
    const inputs = table.columns.flatMap((name, i) =>
      usesAll || mayMention(sql, name) || key.parts.some(({ position }) => position === i)
        ? [i]
        : [],
    )
    return { ...key, inputs }
  })
}

type Key = Omit<TableConstraint, 'inputs'>

function* readUniqueKeys(database: DatabaseSync, table: TableSchema): Generator<Key> {
  const indexes = queryRows(
    database,
    `SELECT i.name, s.sql FROM pragma_index_list($1, 'main') i
     LEFT JOIN main.sqlite_schema s ON s.type = 'index' AND s.name = i.name
     WHERE i."unique" AND i.origin <> 'pk'`,
    table.name,
  )
  for (const index of indexes) {
    const { terms, condition } = splitIndexDefinition(String(index['sql'] ?? ''))
    const columns = queryRows(
      database,
      `SELECT name, upper(coll) AS coll FROM pragma_index_xinfo($1, 'main') WHERE key ORDER BY seqno`,
      String(index['name']),
    )
    const parts = columns.map(({ name, coll }, i) => ({
      ...(name === null
        ? { sql: terms[i]!, position: undefined }
        : columnPart(table, String(name))),
      collation: String(coll),
    }))
    const names = columns.map(({ name }) => String(name ?? index['name']))
    yield { kind: 'unique', name: nameKey(table.name, names), parts, condition }
  }
}

function readReferences(database: DatabaseSync, table: TableSchema): Iterable<Key> {
  // Many foreign keys may have the same parent end.
  const ends = new Map<string, Key>()
  for (const foreignKey of readForeignKeys(database, new Set([table.name]))) {
    const name = nameKey(foreignKey.parent, foreignKey.parentColumns)
    for (const kind of ['parent', 'child'] as const) {
      if (foldCase(foreignKey[kind]) !== foldCase(table.name)) continue
      const parts = foreignKey[`${kind}Columns`].map((column) => columnPart(table, column))
      ends.set(JSON.stringify([kind, name, parts]), { kind, name, parts })
    }
  }
  return ends.values()
}

function columnPart({ columns }: TableSchema, name: string): KeyPart {
  const position = columns.findIndex((column) => foldCase(column) === foldCase(name))
  return { sql: quoteName(name), position: position === -1 ? undefined : position }
}

function nameKey(table: string, columns: readonly string[]): string {
  return foldCase(`${table}(${columns.join(', ')})`)
}

/** SQLite ignores the case of ASCII letters only. */
export function foldCase(text: string): string {
  return text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase())
}

function mayMention(sql: string, column: string): boolean {
  const [text, name] = [sql, column].map((one) => foldCase(one).replace(/["'`]/g, ''))
  return text!.includes(name!)
}

const tokenPattern = /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|(--[^\n]*|\/\*.*?(?:\*\/|$))|./gs

/** SQLite keeps the expressions and the condition of an index only as the text of CREATE INDEX. */
function splitIndexDefinition(sql: string): { terms: string[]; condition: string | undefined } {
  const terms: string[] = []
  let text = ''
  let depth = 0
  let isListClosed = false
  for (const [token, comment] of sql.matchAll(tokenPattern)) {
    if (!isListClosed && depth === 1 && (token === ',' || token === ')')) {
      terms.push(text.replace(/\b(?:asc|desc)\s*$/i, ''))
      text = ''
      isListClosed = token === ')'
    } else if (isListClosed || depth > 0) text += comment === undefined ? token : ' '
    if (token === '(') depth++
    else if (token === ')') depth--
  }
  return { terms, condition: /^\s*where(.*)/is.exec(text)?.[1] }
}
