/**
 * The table `undo_log` in PostgreSQL and the statements on it. Seata's equivalent:
 * script/db/postgresql.sql and org.apache.seata.rm.datasource.undo.postgresql.
 */
import {
  sqlState,
  type Connection,
  type PgClient,
  type PgResult,
} from '@settee/drivers/internal/postgres'
import { txError, type UndoLogKey } from '@settee/tx/internal/resource'
import { packUndoLog, type PackedUndoLog } from '../undo/compression.ts'
import type { UndoRow } from '../undo-branch.ts'
import { checkNotSplit } from '../undo/undo-context.ts'
import type { BranchKey } from '../undo/undo-log.ts'
import { queryRows } from './internal-query.ts'
import { queryAfter } from './pipeline.ts'

/** log_status of a row that holds an undo log. */
const statusNormal = 0
/** log_status of a rollback marker: a row that keeps a late phase one from writing its undo log. */
const statusFinished = 1

function insertSql(table: string, values: readonly string[]): string {
  return (
    `INSERT INTO ${table} (branch_id, xid, context, rollback_info, log_status, ` +
    `log_created, log_modified) VALUES (${values.join(', ')}, now(), now())`
  )
}

/** The DDL that creates the undo table, if it is missing. Run it in a migration. */
export function postgresUndoLogDdl(table = 'undo_log'): string {
  return `CREATE TABLE IF NOT EXISTS ${table} (
  id            SERIAL       NOT NULL PRIMARY KEY,
  branch_id     BIGINT       NOT NULL,
  xid           VARCHAR(128) NOT NULL,
  context       VARCHAR(128) NOT NULL,
  rollback_info BYTEA        NOT NULL,
  log_status    INT          NOT NULL,
  log_created   TIMESTAMP(0) NOT NULL,
  log_modified  TIMESTAMP(0) NOT NULL,
  CONSTRAINT ux_${table.replaceAll('.', '_')} UNIQUE (xid, branch_id)
);
CREATE INDEX IF NOT EXISTS ix_${table.replaceAll('.', '_')}_created ON ${table} (log_created);`
}

/** The name is inserted into SQL unquoted, so only plain identifiers are allowed. */
export function checkUndoLogTable(table: string): void {
  if (/^[a-z_][a-z\d_]*(\.[a-z_][a-z\d_]*)?$/.test(table)) return
  throw txError(
    'SETTEE_TX_UNSUPPORTED_SQL',
    `undoLogTable is ${JSON.stringify(table)}, but must be a lower-case name such as undo_log or ` +
      'app.undo_log',
  )
}

/**
 * Finds the table $1, either in the schema $2 or in the first schema of the search_path that has
 * it. The query uses the initial search_path of connections, not the session's current path, so
 * that all processes find the same table. A pool may set another path on all of its connections, so
 * a table outside of the path is accepted if no other table has that name.
 */
const findSql = `
WITH path AS (
  SELECT CASE part WHEN '$user' THEN session_user ELSE part END AS schema, place
  FROM (SELECT pg_catalog.btrim(part, ' "') AS part, place FROM pg_catalog.pg_settings,
      pg_catalog.unnest(pg_catalog.string_to_array(reset_val, ','))
        WITH ORDINALITY AS u (part, place)
    WHERE name = 'search_path') AS parts),
found AS (
  SELECT n.nspname AS schema, c.relname AS name, pg_catalog.count(*) OVER () AS count
  FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relname = $1 AND c.relkind = 'r' AND ($2::text IS NULL OR n.nspname = $2))
SELECT pg_catalog.quote_ident(schema) || '.' || pg_catalog.quote_ident(name) AS name
FROM found LEFT JOIN path USING (schema)
WHERE place IS NOT NULL OR count = 1 ORDER BY place LIMIT 1`

/**
 * The context of a rollback marker that holds a JSON list of trigger values (undo/context.ts).
 * @format
 */
const triggerValuesContext = 'settee=trigger-values-1'

export interface PostgresUndoRow extends UndoRow {
  /** What triggers have set while later branches of the transaction were rolled back. */
  readonly triggerValues: readonly string[]
}

export interface UndoTable {
  /**
   * The qualified table name as SQL; undefined if it does not exist. Only a found name is cached.
   */
  find(client: Connection): Promise<string | undefined>
  /** Inserts the rollback marker, which keeps a late phase one from writing its undo log. */
  insertRollbackMarker(client: Connection, branch: BranchKey): Promise<void>
  /** Writes an undo log and commits. Returns the result of the COMMIT. */
  insertAndCommit(client: PgClient, branch: BranchKey, log: PackedUndoLog): Promise<PgResult>
  /** Whether an error means that the branch already has a row. */
  isDuplicateUndoRow(error: unknown): boolean
  /** The row of a branch. By default it is locked until the local transaction ends. */
  select(
    client: Connection,
    branch: BranchKey,
    options?: { readonly isLocking: boolean },
  ): Promise<PostgresUndoRow | undefined>
  /** The branches that have an undo log; none if the table does not exist. */
  list(client: Connection, limit: number): Promise<readonly BranchKey[]>
  /**
   * Replaces the stored trigger values of the branch's transaction, after its own row is deleted.
   * They are kept as its rollback marker, and only while other branches wait for their rollback.
   */
  keepTriggerValues(client: Connection, branch: BranchKey, values: readonly string[]): Promise<void>
  delete(client: Connection, branches: readonly BranchKey[]): Promise<void>
  /**
   * Deletes at most `limit` rollback markers older than `saveDays` days, and returns their number.
   * Undo logs are kept regardless of age, because their rollback may be waiting for an operator.
   * So are the trigger values that such a rollback needs.
   */
  deleteOld(client: Connection, saveDays: number, limit: number): Promise<number>
  /** Rows that hold an undo log and are at least `ageMs` old. */
  findOld(client: Connection, ageMs: number, limit: number): Promise<readonly UndoLogKey[]>
}

/** @param name the value of the option `undoLogTable`, with or without a schema. */
export function createUndoTable(name: string): UndoTable {
  let qualifiedName: string | undefined
  /** The INSERT for an undo log. It is set when the table has been found. */
  let insertText = ''

  async function find(client: Connection): Promise<string | undefined> {
    if (qualifiedName !== undefined) return qualifiedName
    const [table, schema] = name.split('.').toReversed()
    const { rows } = await client.query({ text: findSql, values: [table, schema] })
    qualifiedName = (rows as { name: string }[])[0]?.name
    insertText = insertSql(qualifiedName ?? name, ['$1', '$2', '$3', '$4', String(statusNormal)])
    return qualifiedName
  }

  /** Falls back to the configured name, so that the server reports a missing table. */
  const tableOf = async (client: Connection): Promise<string> => (await find(client)) ?? name

  return {
    find,
    async insertRollbackMarker(client, branch) {
      const table = await tableOf(client)
      const log = await packUndoLog('{}')
      await client.query({
        text: insertSql(table, ['$1', '$2', '$3', '$4', String(statusFinished)]),
        values: [String(branch.branchId), branch.xid, log.context, Buffer.from(log.bytes)],
      })
    },
    async insertAndCommit(client, { xid, branchId }, { context, bytes }) {
      if (qualifiedName === undefined) await find(client)
      const log = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
      const insert = {
        text: insertText,
        values: [String(branchId), xid, context, log],
        prepare: true,
      }
      return queryAfter(client, insert, { text: 'COMMIT' })
    },
    isDuplicateUndoRow: (error) =>
      sqlState(error) === '23505' &&
      (error as { readonly table?: unknown }).table === name.split('.').at(-1),
    select: async (client, ...rest) => selectRow(client, await tableOf(client), ...rest),
    list: async (client, limit) => listRows(client, await find(client), limit),
    keepTriggerValues: async (client, ...rest) =>
      keepValues(client, await tableOf(client), ...rest),
    async delete(client, branches) {
      const table = await tableOf(client)
      await client.query({
        text:
          `DELETE FROM ${table} WHERE (xid, branch_id) IN ` +
          '(SELECT * FROM unnest($1::varchar[], $2::bigint[]))',
        values: [branches.map(({ xid }) => xid), branches.map(({ branchId }) => String(branchId))],
      })
    },
    async deleteOld(client, saveDays, limit) {
      const table = await tableOf(client)
      const { rowCount } = await client.query({
        text:
          `DELETE FROM ${table} WHERE ctid = ANY (ARRAY(SELECT ctid FROM ${table} AS marker ` +
          `WHERE log_created <= now() - make_interval(days => $1) AND log_status <> ${statusNormal} ` +
          `AND (context <> '${triggerValuesContext}' OR NOT EXISTS (SELECT FROM ${table} ` +
          `WHERE xid = marker.xid AND log_status = ${statusNormal})) LIMIT $2))`,
        values: [saveDays, limit],
      })
      return rowCount ?? 0
    },
    findOld: async (client, ...rest) => findOldRows(client, await tableOf(client), ...rest),
  }
}

/**
 * In a table that was translated from MySQL, the column may be text. It then holds either the bytes
 * or their printed form, by the writer's `bytea_output`. NULL means that it could be either.
 */
const logBase64Sql = `encode(CASE
  WHEN pg_typeof(rollback_info) NOT IN ('text'::regtype, 'varchar'::regtype)
    OR starts_with(rollback_info::text, chr(92) || 'x') THEN rollback_info::bytea
  WHEN translate(rollback_info::text, chr(92), chr(1)) !~ format('%1$s[%1$s0-3]', chr(1))
    THEN convert_to(rollback_info::text, 'UTF8')
END, 'base64')`

async function listRows(
  client: Connection,
  table: string | undefined,
  limit: number,
): Promise<readonly BranchKey[]> {
  if (table === undefined) return []
  const text = `SELECT xid, branch_id FROM ${table} WHERE log_status = ${statusNormal} LIMIT ${limit}`
  const rows = await queryRows(client, text).catch((error: unknown) => {
    // A tool that resets the schema may have dropped the table since it was found.
    if (sqlState(error) !== '42P01') throw error
    return []
  })
  return rows.map(([xid, id]) => ({ xid: xid!, branchId: BigInt(id!) }))
}

async function selectRow(
  client: Connection,
  table: string,
  { xid, branchId }: BranchKey,
  { isLocking } = { isLocking: true },
): Promise<PostgresUndoRow | undefined> {
  const { rows } = await client.query({
    text:
      `SELECT context, ${logBase64Sql} AS rollback_info, log_status, ` +
      `(SELECT ${logBase64Sql} FROM ${table} WHERE xid = $2 ` +
      `AND context = '${triggerValuesContext}' LIMIT 1) AS trigger_values ` +
      `FROM ${table} WHERE branch_id = $1 AND xid = $2${isLocking ? ' FOR UPDATE' : ''}`,
    values: [String(branchId), xid],
  })
  const row = rows[0] as
    | {
        context: string
        rollback_info: string | null
        log_status: number | string
        trigger_values: string | null
      }
    | undefined
  if (row === undefined) return undefined
  const { context, rollback_info } = row
  return {
    isRollbackMarker: Number(row.log_status) !== statusNormal,
    triggerValues: JSON.parse(
      Buffer.from(row.trigger_values ?? '', 'base64').toString() || '[]',
    ) as string[],
    async readLog() {
      checkNotSplit(context)
      if (rollback_info === null) {
        const message = `${table}.rollback_info is text, in which backslashes are ambiguous; convert it to bytea`
        throw txError('SETTEE_TX_UNSUPPORTED_SQL', message)
      }
      return { context, bytes: Buffer.from(rollback_info, 'base64') }
    },
  }
}

async function keepValues(
  client: Connection,
  table: string,
  { xid, branchId }: BranchKey,
  values: readonly string[],
): Promise<void> {
  const { rows } = await client.query({
    text:
      `WITH earlier AS (DELETE FROM ${table} WHERE xid = $1 AND context = $2) ` +
      `SELECT 1 FROM ${table} WHERE xid = $1 AND log_status = ${statusNormal} LIMIT 1`,
    values: [xid, triggerValuesContext],
  })
  if (rows.length === 0) return
  await client.query({
    text: insertSql(table, ['$1', '$2', '$3', '$4', String(statusFinished)]),
    values: [String(branchId), xid, triggerValuesContext, Buffer.from(JSON.stringify(values))],
  })
}

async function findOldRows(
  client: Connection,
  table: string,
  ageMs: number,
  limit: number,
): Promise<readonly UndoLogKey[]> {
  const { rows } = await client.query({
    text:
      'SELECT xid, branch_id::text AS id, ' +
      '(EXTRACT(EPOCH FROM now() - log_created) * 1000)::bigint::text AS age ' +
      `FROM ${table} WHERE log_status = ${statusNormal} ` +
      `AND branch_id <= ${Number.MAX_SAFE_INTEGER} ` +
      'AND log_created <= now() - make_interval(secs => $1) ORDER BY log_created LIMIT $2',
    values: [ageMs / 1000, limit],
  })
  return (rows as { xid: string; id: string; age: string }[]).map(({ xid, id, age }) => ({
    xid,
    branchId: Number(id),
    ageMs: Number(age),
  }))
}
