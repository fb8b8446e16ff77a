/**
 * Defines the tables and views of one archive.
 *
 *     settee_archive        one row for each archive, which every writer locks; see head.ts
 *     settee_archive_NAME   one row for each record
 *     …_NAME_attribute      one row for each attribute of a record
 *     settee_archive_part   the pieces of large records; see record-pieces.ts
 *     settee_archive_note   erasures, and the files that were imported
 */
import type { TableDialect as Dialect } from '../../tables/database.ts'
import { ddlWords, type TableSchema } from '../../tables/tables.ts'
import type { ArchiveDatabase } from './database.ts'
import type { TableLayout, ValueType, ViewColumn } from './layout.ts'
import { maxColumnLength } from './sql-text.ts'

type View = Readonly<Record<string, ViewColumn>>
type Layout = Pick<TableLayout<unknown>, 'usualStatus' | 'isPartitioned' | 'views'>

/** What writers and searches must know of the server. */
export interface ServerTraits {
  /** The database has another encoding than UTF-8. */
  readonly isAscii: boolean
  /** The maximum size of one value in a statement. */
  readonly maxValueBytes: number
}

const maxValueBytes = 8 * 2 ** 20
const number = 'BIGINT NOT NULL'
export const recordKey = 'cluster, ord, item_id, ended_ms'
const archiveKey = 'cluster VARCHAR(40) NOT NULL, archive VARCHAR(40) NOT NULL'
/**
 * With utf8mb4_bin, a text would equal the same text with trailing spaces. Only MySQL executes the
 * first comment, and only MariaDB the second.
 */
const mysqlOptions = `ENGINE = InnoDB CHARACTER SET utf8mb4
  /*!80017 COLLATE utf8mb4_0900_bin */ /*M! COLLATE utf8mb4_nopad_bin */`

/** MariaDB would write through a view with a join, whatever subquery it has. */
const mariadbReadOnly = '/*M! ALGORITHM = TEMPTABLE */'

/** The tables that all archives share. */
export const sharedSchema: TableSchema = {
  name: 'archive',
  version: 1,
  define(dialect) {
    const { bytes, options } = ddlWords[dialect]
    const definitions = Object.entries({
      settee_archive: 'head TEXT NOT NULL, PRIMARY KEY (cluster, archive)',
      settee_archive_note: `subject VARCHAR(64) NOT NULL, at_ms ${number}, done_ms ${number},
        PRIMARY KEY (cluster, archive, subject)`,
      settee_archive_part: `ord ${number}, item_id ${number}, ended_ms ${number}, part ${number},
        bytes ${bytes} NOT NULL, PRIMARY KEY (cluster, archive, ord, item_id, ended_ms, part)`,
    })
    return Object.fromEntries(
      definitions.map(([table, columns]) => [
        table,
        [`CREATE TABLE ${table} (${archiveKey}, ${columns})${options}`],
      ]),
    )
  },
}

export function defineRecordSchema(name: string, layout: Layout): TableSchema {
  const table = `settee_archive_${name}`
  return {
    name: `archive of ${name}`,
    version: 1,
    define(dialect) {
      const create = `CREATE TABLE ${table} (${defineRecordTable(dialect, layout)})`
      if (dialect === 'mysql') return { [table]: [`${create} ${mysqlOptions}`] }
      return { [table]: [create, ...definePostgresIndexes(table, layout)] }
    },
  }
}

/** Only records with attributes need it, so others are written without the right to create it. */
export function defineAttributeSchema(name: string): TableSchema {
  const table = `settee_archive_${name}_attribute`
  const keys = '(attribute, value, cluster, ord, item_id)'
  return {
    name: `attributes of ${name}`,
    version: 1,
    define(dialect) {
      const text = (length: number): string =>
        `${dialect === 'mysql' ? `VARCHAR(${length})` : 'TEXT COLLATE "C"'} NOT NULL`
      const create = `CREATE TABLE ${table} (ord ${number}, item_id ${number}, ended_ms ${number},
        cluster ${text(40)}, attribute ${text(64)}, value ${text(maxColumnLength)},
        PRIMARY KEY (${recordKey}, attribute)`
      if (dialect === 'mysql')
        return { [table]: [`${create}, INDEX by_value ${keys}) ${mysqlOptions}`] }
      return { [table]: [`${create})`, `CREATE INDEX ${table}_by_value ON ${table} ${keys}`] }
    },
  }
}

/** The views have a schema of their own, because records are written even without them. */
export function defineViewSchema(name: string, { views, isPartitioned }: Layout): TableSchema {
  return {
    name: `views of ${name}`,
    version: 1,
    isOptional: true,
    define(dialect) {
      const select = dialect === 'mysql' ? defineMysqlView : definePostgresView
      const cluster = isPartitioned ? selectClusterOfPartition(dialect) : 'r.cluster'
      const definitions = Object.fromEntries(
        Object.entries(views).map(([view, columns]) => [
          view,
          [
            `CREATE ${dialect === 'mysql' && (hasChildren(columns) || hasAttributes(columns)) ? mariadbReadOnly : ''} VIEW ${view} AS ${select(`settee_archive_${name}`, cluster, columns)}`,
          ],
        ]),
      )
      if (!Object.values(views).some(hasAttributes)) return definitions
      return { ...defineAttributeSchema(name).define(dialect), ...definitions }
    },
  }
}

export async function readServerTraits({ dialect, query }: ArchiveDatabase): Promise<ServerTraits> {
  if (dialect === 'postgres') {
    const [row] = await query("SELECT current_setting('server_encoding') AS encoding")
    return { isAscii: row!['encoding'] !== 'UTF8', maxValueBytes }
  }
  const [row] = await query('SELECT @@max_allowed_packet AS packet')
  return {
    isAscii: false,
    maxValueBytes: Math.min(maxValueBytes, Number(row!['packet']) - 2 ** 16),
  }
}

/** No index begins with the `cluster` of a partitioned view, so its queries need other first keys. */
function listIndexKeys({ isPartitioned }: Layout): Record<'name' | 'status', string> {
  if (isPartitioned) return { name: 'name, cluster', status: 'status, cluster' }
  return { name: 'cluster, name', status: 'cluster, status' }
}

function defineRecordTable(dialect: Dialect, layout: Layout): string {
  const isMysql = dialect === 'mysql'
  const text = isMysql ? `VARCHAR(${maxColumnLength})` : 'TEXT COLLATE "C"'
  const json = isMysql ? 'LONGTEXT' : 'TEXT'
  // MariaDB refuses this conversion in a generated column, so there the writer supplies the time.
  const time = isMysql
    ? 'DATETIME(3) NOT NULL'
    : `TIMESTAMPTZ GENERATED ALWAYS AS (${toTime(dialect, 'ended_ms')}) STORED`
  const columns = `ord ${number}, item_id ${number}, started_ms ${number}, ended_ms ${number},
    ended_at ${time},
    erased_ms BIGINT, size_bytes ${number}, part_count INTEGER NOT NULL,
    cluster VARCHAR(40) ${isMysql ? '' : 'COLLATE "C"'} NOT NULL, name ${text} NOT NULL,
    item_key ${text}, application ${text} NOT NULL, status ${text} NOT NULL,
    detail ${json}, input ${json}, result ${json}, record ${isMysql ? 'LONGBLOB' : 'BYTEA'} NOT NULL,
    PRIMARY KEY (cluster, ord, item_id, ended_ms)`
  if (!isMysql) return columns
  const { name, status } = listIndexKeys(layout)
  return `${columns}, INDEX by_end (cluster, ended_at), INDEX by_key (item_key),
    INDEX by_name (${name}), INDEX by_status (${status})
    ${layout.isPartitioned ? ', INDEX by_time (ended_at)' : ''}`
}

function definePostgresIndexes(table: string, layout: Layout): string[] {
  const { name, status } = listIndexKeys(layout)
  return Object.entries({
    by_end: '(cluster, ended_at)',
    by_key: '(item_key, cluster, ord, item_id) WHERE item_key IS NOT NULL',
    by_name: `(${name}, ord, item_id)`,
    by_status: `(${status}, ord, item_id) WHERE status <> '${layout.usualStatus}'`,
    ...(layout.isPartitioned && { by_time: '(ended_at)' }),
  }).map(([index, keys]) => `CREATE INDEX ${table}_${index} ON ${table} ${keys}`)
}

/** Converts ms since the Unix epoch. In MySQL the result is in UTC, whatever the session's zone. */
export function toTime(dialect: Dialect, ms: string): string {
  return dialect === 'mysql'
    ? `TIMESTAMPADD(MICROSECOND, ${ms} * 1000, CAST('1970-01-01' AS DATETIME(3)))`
    : `to_timestamp((${ms})::float8 / 1000)`
}

function selectColumn(dialect: Dialect, column: Extract<ViewColumn, string>): string {
  const jsonCast = dialect === 'mysql' ? '' : '::jsonb'
  const expressions: Partial<Record<typeof column, string>> = {
    order: 'r.ord',
    id: 'r.item_id',
    key: 'r.item_key',
    attribute: 'a.attribute',
    value: 'a.value',
    startedAt: toTime(dialect, 'r.started_ms'),
    endedAt: 'r.ended_at',
    erasedAt: toTime(dialect, 'r.erased_ms'),
    input: `r.input${jsonCast}`,
    result: `r.result${jsonCast}`,
  }
  return expressions[column] ?? `r.${column}`
}

/** Only the name of a partition has a dot. */
function selectClusterOfPartition(dialect: Dialect): string {
  return `${dialect === 'mysql' ? 'SUBSTRING_INDEX' : 'split_part'}(r.cluster, '.', 1) AS cluster`
}

function hasChildren(view: View): boolean {
  return Object.values(view).some((column) => typeof column === 'object' && 'child' in column)
}

function hasAttributes(view: View): boolean {
  return Object.values(view).includes('attribute')
}

function selectRecords(table: string, view: View): string {
  return hasAttributes(view)
    ? `${table} r JOIN ${table}_attribute a USING (${recordKey})`
    : `${table} r`
}

/** PostgreSQL refuses to write through a view that has more than one source. */
function definePostgresView(table: string, cluster: string, view: View): string {
  const convert = (text: string, type: ValueType): string =>
    type === 'time'
      ? toTime('postgres', text)
      : `(${text})::${{ text: 'text', integer: 'bigint' }[type]}`
  let filter = ''
  let sources = `${selectRecords(table, view)} CROSS JOIN LATERAL (SELECT r.detail::jsonb AS detail) d`
  const columns = Object.entries(view).map(([name, column]) => {
    if (typeof column === 'string') return `${selectColumn('postgres', column)} AS ${name}`
    const text = 'fact' in column ? `d.detail -> 0 ->> ${column.fact}` : `c ->> ${column.child}`
    if ('isRequired' in column) filter = ` WHERE ${text} IS NOT NULL`
    return `${convert(text, column.type)} AS ${name}`
  })
  if (hasChildren(view)) sources += ' CROSS JOIN LATERAL jsonb_array_elements(d.detail -> 1) c'
  return `SELECT ${cluster}, ${columns.join(', ')} FROM ${sources}${filter}`
}

/**
 * MySQL refuses to write through a view with a subquery on its own table. Unlike a view with
 * ALGORITHM = TEMPTABLE, it still uses the table's indexes.
 */
function defineMysqlView(table: string, cluster: string, view: View): string {
  const children: string[] = []
  let filter = ''
  const columns = Object.entries(view).map(([name, column]) => {
    if (typeof column === 'string') return `${selectColumn('mysql', column)} AS ${name}`
    const isNumber = column.type === 'integer' || column.type === 'time'
    let value = `c.${name}`
    if ('fact' in column) {
      const json = `JSON_EXTRACT(r.detail, '$[0][${column.fact}]')`
      value = `IF(JSON_TYPE(${json}) = 'NULL', NULL, JSON_UNQUOTE(${json}))`
      if (column.isRequired) filter = ` AND JSON_TYPE(${json}) <> 'NULL'`
      if (isNumber) value = `CAST(${value} AS SIGNED)`
    } else {
      const type = isNumber ? 'BIGINT' : 'LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin'
      children.push(`${name} ${type} PATH '$[${column.child}]'`)
    }
    return `${column.type === 'time' ? toTime('mysql', value) : value} AS ${name}`
  })
  const childTable =
    children.length === 0
      ? ''
      : `, JSON_TABLE(r.detail, '$[1][*]' COLUMNS (${children.join(', ')})) c`
  return `SELECT ${cluster}, ${columns.join(', ')} FROM ${selectRecords(table, view)} ${childTable}
    WHERE EXISTS (SELECT 1 FROM ${table})${filter}`
}
