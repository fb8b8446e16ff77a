/** Finds out whether a schema change whose outcome nobody saw has taken effect on a shard. */
import { sleep } from '@settee/kit/internal'
import { wordsIn } from '../core/plan-schema.ts'
import type { DialectName, Server } from '../engine/ports.ts'
import { hashOf } from './placements.ts'
import { hexLiteral } from './state-table.ts'

export interface ProbedChange {
  readonly text: string
  /** The tables, views and indexes that it changes, in lower case. */
  readonly names: readonly string[]
}

const pollMs = 100

const listOf = (dialect: DialectName, names: Iterable<string>): string =>
  ['', ...new Set(names)].map((name) => hexLiteral(dialect, name)).join(', ')

/** A hash of the definitions that the change can affect. Equal for shards with equal definitions. */
export async function readFingerprint(
  dialect: DialectName,
  server: Server,
  { text, names }: ProbedChange,
): Promise<string> {
  const tables = listOf(dialect, names)
  // The names of routines, triggers and types are not parsed, but they stand near the start.
  const words = listOf(
    dialect,
    wordsIn(text)
      .map(({ name }) => name)
      .take(200),
  )
  const rows = await server.runQuery((dialect === 'mysql' ? mysqlSql : postgresSql)(tables, words))
  const lines = rows.map((row) => row.join())
  for (const [, name] of dialect === 'mysql' ? rows.filter(([kind]) => kind === 'table') : []) {
    const [row] = await server.runQuery(`SHOW CREATE TABLE \`${name!.replaceAll('`', '``')}\``)
    lines.push(row![1]!.replace(/ AUTO_INCREMENT=\d+/, ''))
  }
  return hashOf(lines.toSorted().join('\n'))
}

function mysqlSql(tables: string, words: string): string {
  const select = (kind: string, name: string, detail: string, from: string, list: string): string =>
    `SELECT '${kind}', CAST(${name} AS BINARY), CAST(${detail} AS BINARY)
      FROM information_schema.${from} = DATABASE() AND CAST(LOWER(${name}) AS BINARY) IN (${list})`
  return [
    select('table', 'TABLE_NAME', "''", 'TABLES WHERE TABLE_SCHEMA', tables),
    select('routine', 'ROUTINE_NAME', 'ROUTINE_DEFINITION', 'ROUTINES WHERE ROUTINE_SCHEMA', words),
    select('trigger', 'TRIGGER_NAME', 'ACTION_STATEMENT', 'TRIGGERS WHERE TRIGGER_SCHEMA', words),
  ].join(' UNION ALL ')
}

function postgresSql(tables: string, words: string): string {
  const sorted = (item: string, from: string): string =>
    `ARRAY(SELECT (${item})::text FROM pg_catalog.${from} ORDER BY 1)`
  return `SELECT (relnamespace::regnamespace, relname, relkind, relrowsecurity, relispartition,
      ${sorted('attname, format_type(atttypid, atttypmod), attnotnull, atthasdef, attidentity', 'pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped')},
      ${sorted('pg_get_indexdef(indexrelid)', 'pg_index WHERE indrelid = c.oid')},
      ${sorted('conname, pg_get_constraintdef(oid)', 'pg_constraint WHERE conrelid = c.oid')},
      ${sorted('tgname', 'pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal')},
      ${sorted('polname', 'pg_policy WHERE polrelid = c.oid')},
      ${sorted('inhrelid::regclass', 'pg_inherits WHERE inhparent = c.oid')})::text
    FROM pg_catalog.pg_class c WHERE lower(relname) IN (${tables}) OR relkind = 'S' AND lower(relname) IN (${words})
    UNION ALL SELECT (typname, ${sorted('enumlabel', 'pg_enum WHERE enumtypid = t.oid')})::text
      FROM pg_catalog.pg_type t WHERE lower(typname) IN (${words})
    UNION ALL SELECT (oid::regprocedure, prosrc)::text FROM pg_catalog.pg_proc WHERE lower(proname) IN (${words})
    UNION ALL SELECT nspname::text FROM pg_catalog.pg_namespace WHERE lower(nspname) IN (${words})`
}

/**
 * Waits while the server still runs the statement for a client that has gone.
 * @param connectionId MySQL: the connection on which it was sent.
 */
export async function awaitStatement(
  dialect: DialectName,
  server: Server,
  text: string,
  connectionId: string,
): Promise<void> {
  const sql =
    dialect === 'mysql'
      ? `SELECT 1 FROM information_schema.PROCESSLIST WHERE ID = ${Number(connectionId)} AND COMMAND <> 'Sleep'
          AND ID <> CONNECTION_ID()`
      : `SELECT 1 FROM pg_catalog.pg_stat_activity WHERE datname = current_database() AND state = 'active'
          AND strpos(query, left(${hexLiteral(dialect, text)}, 200)) > 0`
  while ((await server.runQuery(sql)).length > 0) await sleep(pollMs)
}

/** PostgreSQL: the qualified names of the indexes that a failed CREATE INDEX CONCURRENTLY has left. */
export async function findInvalidIndexes(
  server: Server,
  { names }: ProbedChange,
): Promise<string[]> {
  const rows = await server.runQuery(`SELECT indexrelid::regclass::text
    FROM pg_catalog.pg_index JOIN pg_catalog.pg_class c ON c.oid = indrelid
    WHERE NOT indisvalid AND relkind = 'r' AND lower(relname) IN (${listOf('postgres', names)})`)
  return rows.map(([name]) => name!)
}
