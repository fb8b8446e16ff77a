/** Reads the foreign keys that a table has, and those that reference it. */
import {
  bindNames,
  queryCatalog,
  textOf,
  type CatalogRows,
  type MysqlSession,
} from '@settee/drivers/internal/mysql'
import { quoteName } from './column-types.ts'

/** One end of a foreign key. */
export interface KeyColumns {
  readonly schema: string
  readonly table: string
  /** The qualified table name as SQL. */
  readonly sql: string
  /** In lower case. */
  readonly columns: readonly string[]
}

export interface ForeignKey {
  readonly child: KeyColumns
  readonly parent: KeyColumns
}

/** What happens to the children. Undefined if they prevent the change of their parent. */
type Action = 'CASCADE' | 'SET NULL' | undefined

/** A foreign key as its parent table knows it. */
export interface Reference extends ForeignKey {
  /** The parent's index in which the server looks up a child's value. */
  readonly index: string | undefined
  readonly onDelete: Action
  readonly onUpdate: Action
}

const keyList = `k.CONSTRAINT_NAME, k.TABLE_SCHEMA, k.TABLE_NAME, k.COLUMN_NAME,
k.REFERENCED_TABLE_SCHEMA, k.REFERENCED_TABLE_NAME, k.REFERENCED_COLUMN_NAME`

const keyOrder = `AND k.REFERENCED_TABLE_NAME IS NOT NULL
ORDER BY k.TABLE_NAME, k.CONSTRAINT_NAME, k.ORDINAL_POSITION`

const foreignKeySql = `SELECT ${keyList} FROM information_schema.KEY_COLUMN_USAGE k
WHERE k.TABLE_SCHEMA = ? AND k.TABLE_NAME = ? ${keyOrder}`

/**
 * Both catalog tables are filtered by schema. Without that filter, MariaDB would open every table
 * of the server instead of only the tables of that schema.
 */
const referenceSql = `SELECT STRAIGHT_JOIN ${keyList},
r.UNIQUE_CONSTRAINT_NAME, r.DELETE_RULE, r.UPDATE_RULE
FROM information_schema.REFERENTIAL_CONSTRAINTS r JOIN information_schema.KEY_COLUMN_USAGE k
ON k.CONSTRAINT_NAME = r.CONSTRAINT_NAME AND k.TABLE_NAME = r.TABLE_NAME
WHERE r.CONSTRAINT_SCHEMA = ? AND k.TABLE_SCHEMA = ?
AND r.UNIQUE_CONSTRAINT_SCHEMA = ? AND r.REFERENCED_TABLE_NAME = ? ${keyOrder}`

/**
 * Finds the schemas that have foreign keys to the table. Unlike `referenceSql`, this query scans
 * every table of the server.
 */
const schemaSql = `SELECT DISTINCT CONSTRAINT_SCHEMA FROM information_schema.REFERENTIAL_CONSTRAINTS
WHERE UNIQUE_CONSTRAINT_SCHEMA = ? AND REFERENCED_TABLE_NAME = ? ORDER BY CONSTRAINT_SCHEMA`

export async function readForeignKeys(
  session: MysqlSession,
  schema: string,
  name: string,
): Promise<readonly ForeignKey[]> {
  return parseReferences(await queryCatalog(session, foreignKeySql, [schema, name]))
}

/** Reads the foreign keys of all schemas that reference the table. */
export async function readReferences(
  session: MysqlSession,
  schema: string,
  name: string,
): Promise<readonly Reference[]> {
  const references: Reference[] = []
  for (const [childSchema] of await queryCatalog(session, schemaSql, [schema, name])) {
    const names = [String(childSchema), String(childSchema), schema, name]
    references.push(...parseReferences(await queryCatalog(session, referenceSql, names)))
  }
  return references
}

const ruleSql = `SELECT DELETE_RULE, UPDATE_RULE FROM information_schema.REFERENTIAL_CONSTRAINTS
WHERE CONSTRAINT_SCHEMA = ? AND UNIQUE_CONSTRAINT_SCHEMA = ? AND REFERENCED_TABLE_NAME = ?`

export interface ReferenceComparison {
  readonly sql: string
  /** Which kind of foreign keys has changed, according to the result of `sql`. */
  readonly findChange: (rows: CatalogRows) => 'none' | 'withoutActions' | 'withActions'
}

/** Compares the known references with the catalog. To be fast, it reads only the table's schema. */
export function compareReferences(
  references: readonly Reference[],
  schema: string,
  name: string,
): ReferenceComparison {
  const known = references.filter(({ child }) => child.schema === schema)
  const knownActions = describeActions(known)
  // Unless a key has an action, a cheaper query is enough.
  const hasActions = known.some(hasAction)
  return {
    sql: hasActions
      ? bindNames(referenceSql, [schema, schema, schema, name])
      : bindNames(ruleSql, [schema, schema, name]),
    findChange(rows) {
      const keys = hasActions
        ? parseReferences(rows)
        : rows.map((row) => parseActions(row.map(textOf)))
      if (describeActions(keys) !== knownActions) return 'withActions'
      return keys.length === known.length ? 'none' : 'withoutActions'
    },
  }
}

type Actions = Pick<Reference, 'onDelete' | 'onUpdate'>

function hasAction({ onDelete, onUpdate }: Actions): boolean {
  return onDelete !== undefined || onUpdate !== undefined
}

function describeActions(keys: readonly Actions[]): string {
  return JSON.stringify(keys.filter(hasAction))
}

/** InnoDB treats SET DEFAULT like RESTRICT. */
function parseActions(rules: readonly (string | undefined)[]): Actions {
  const [onDelete, onUpdate] = rules.map((rule) =>
    rule === 'CASCADE' || rule === 'SET NULL' ? rule : undefined,
  )
  return { onDelete, onUpdate }
}

function parseReferences(rows: CatalogRows): readonly Reference[] {
  const texts = rows.map((row) => row.map(textOf))
  const rowsByKey = Map.groupBy(texts, (row) => JSON.stringify(row.slice(0, 3)))
  return Array.from(rowsByKey.values(), (keyRows) => {
    const endAt = (start: number): KeyColumns => {
      const [schema = '', table = ''] = keyRows[0]!.slice(start)
      const columns = keyRows.map((row) => row[start + 2]!.toLowerCase())
      return { schema, table, sql: `${quoteName(schema)}.${quoteName(table)}`, columns }
    }
    const [index, ...rules] = keyRows[0]!.slice(7)
    return { child: endAt(1), parent: endAt(4), index, ...parseActions(rules) }
  })
}

/** Names a foreign key in an undo log. It is the same from both of its tables. */
export function idOfKey({ child, parent }: ForeignKey): string {
  return `${child.table}(${child.columns.join(' ')}) ${parent.table}`
}

/** The condition that the row `c` references the row `p`. */
export function referenceCondition({ child, parent }: ForeignKey): string {
  return parent.columns
    .map((name, i) => `c.${quoteName(child.columns[i]!)} = p.${quoteName(name)}`)
    .join(' AND ')
}

/**
 * Joins parents `p` with their children `c`, for a locking read. A new child locks only its
 * parent's entry in the referenced index, and READ COMMITTED locks no gaps. So the join also reads
 * that entry, which keeps other sessions from adding children.
 */
export function joinChildren(reference: Reference): string {
  const { child, parent, index = 'PRIMARY' } = reference
  const isSameEntry = parent.columns.map(quoteName).map((name) => `i.${name} = p.${name}`)
  const entry = `${parent.sql} AS i FORCE INDEX (${quoteName(index)}) ON ${isSameEntry.join(' AND ')}`
  return [
    `${parent.sql} AS p`,
    ...(index === 'PRIMARY' ? [] : [entry]),
    `${child.sql} AS c ON ${referenceCondition(reference)}`,
  ].join(' STRAIGHT_JOIN ')
}
