/** Tracks what the statements of a global transaction read in SQLite; see ../reads/read-tracker.ts. */
import { memoize } from '@settee/drivers/internal'
import { escapeKey } from '../lock-keys.ts'
import type { LocalReads } from '../reads/local-reads.ts'
import type { ReadTable } from '../reads/read-rows.ts'
import type { ReadCatalog, ReadingPlan, ReadTracker } from '../reads/read-tracker.ts'
import type { Source } from '../reads/statement-reads.ts'
import type { Connection } from './connection.ts'
import type { CompiledStatement, QueryResult } from './statement-cache.ts'
import type { TableSchema } from './table-schema.ts'

export interface ReadPorts {
  readonly connection: Connection
  readonly reads: ReadTracker<Connection>
  readonly readStamp?: (() => string | Promise<string>) | undefined
}

export interface TrackedStatement {
  readonly xid: string
  readonly statement: CompiledStatement
  readonly values: readonly unknown[]
  /** Every statement that writes has a local transaction. */
  readonly local: LocalReads | undefined
}

/** Runs a statement of a global transaction. */
export async function runTracked(
  { reads, connection, readStamp }: ReadPorts,
  { xid, statement, values, local }: TrackedStatement,
  run: () => QueryResult | Promise<QueryResult>,
): Promise<QueryResult> {
  const { effect } = statement
  if (effect !== 'read' && effect !== 'write') return run()
  // The statement runs at once, as its caller expects.
  const beganMs = reads.now()
  const change = async (hasFoundRows: boolean): Promise<void> =>
    reads.noteChange(
      connection,
      { xid, plan: await planOf(statement), values, local: local!, readStamp },
      hasFoundRows ? () => '' : undefined,
    )
  let result: QueryResult
  try {
    result = await run()
  } catch (error) {
    if (effect === 'write' && isConstraintError(error)) await change(false)
    throw error
  }
  if (effect === 'write') await change(result.rowCount !== 0)
  else {
    const plan = await planOf(statement)
    const end = await reads.begin(connection, { xid, plan, values, local, readStamp, beganMs })
    end?.({ names: result.fields.map(({ name }) => name), rows: result.rows })
  }
  return result
}

function isConstraintError(error: unknown): boolean {
  return error instanceof Error && 'errcode' in error && Number(error.errcode) % 256 === 19
}

/** SQLite names the tables of a statement, but not its conditions. Those need a parser. */
const planOf: (statement: CompiledStatement) => Promise<ReadingPlan> = memoize(
  async (statement) => {
    const { text, effect, readTables, writtenTables, indirectTables } = statement
    const words = new Set(text.toLowerCase().split(/[^\p{L}\p{N}_$]+/u))
    const isNamed = (name: string): boolean => effect === 'read' || words.has(name.toLowerCase())
    const skipsNoRow = !['ignore', 'nothing', 'where'].some((word) => words.has(word))
    const sources = (await parseSources(text)) ?? [
      ...[...readTables.difference(writtenTables)]
        .filter(isNamed)
        .map((name) => wholeTable(name, false)),
      ...[...writtenTables]
        .filter(isNamed)
        .map((name) => ({ ...wholeTable(name, true), skipsNoRow })),
    ]
    // The other statements read indirectly only in triggers.
    const indirect = words.has('select') ? [...indirectTables] : []
    return { sources: [...sources, ...indirect.map((name) => wholeTable(name, false))], calls: [] }
  },
)

function wholeTable(name: string, isTarget: boolean): Source {
  return { schema: undefined, name, isTarget, equalities: new Map(), result: undefined }
}

/** Returns undefined unless MySQL's grammar understands the text as SQLite does. */
async function parseSources(text: string): Promise<readonly Source[] | undefined> {
  // MySQL would take FULL for an alias.
  if (/\bfull\s+(?:outer\s+)?join\b/i.test(text)) return undefined
  const { defaultMysqlMode, parseMysql } = await import('@settee/sql/internal/mysql')
  const { findSources } = await import('../mysql/read-sources.ts')
  const mode = {
    ...defaultMysqlMode,
    ansiQuotes: true,
    noBackslashEscapes: true,
    pipesAsConcat: true,
  }
  try {
    const [statement] = parseMysql(text, mode)
    return statement && /^(?:select|insert|replace|update|delete)$/.test(statement.kind)
      ? findSources(statement)
      : undefined
  } catch {
    return undefined
  }
}

export const sqliteReadCatalog: ReadCatalog<Connection> = {
  async findTable(connection, { name }) {
    const schema = connection.tableSchema(name)
    return schema?.kind === 'table'
      ? describe(schema, readUniqueKeys(connection, schema.name))
      : undefined
  },
  findIndirectTables: async () => [],
}

const uniqueKeysSql = `SELECT json_group_array(lower(c.name)) AS columns
  FROM pragma_index_list(?) i, pragma_index_info(i.name) c WHERE i."unique" AND NOT i.partial GROUP BY i.name`

function readUniqueKeys({ database }: Connection, table: string): string[][] {
  const rows = database.prepare(uniqueKeysSql).all(table)
  return rows.map((row) => JSON.parse(String(Object.values(row)[0])) as string[])
}

function describe({ name, keyColumns, columns }: TableSchema, uniqueKeys: string[][]): ReadTable {
  const stored = columns.map((column) => column.toLowerCase())
  return {
    name,
    key: keyColumns.map((column) => ({ name: column.toLowerCase(), resultName: column })),
    uniqueKeys: [keyColumns.map((column) => column.toLowerCase()), ...uniqueKeys],
    lockKeysOf: (values) => (values.every(isExact) ? [escapeKey(values.join('_'))] : undefined),
    isDerived: (column) => !stored.includes(column),
  }
}

/** A column may convert a text such as `007` to a number. */
function isExact(value: unknown): boolean {
  if (typeof value !== 'string') return typeof value === 'bigint' || Number.isSafeInteger(value)
  return /^(?:0|-?[1-9]\d{0,17})$/.test(value) || Number.isNaN(Number(value))
}
