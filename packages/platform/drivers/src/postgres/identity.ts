/** Reads what identifies a PostgreSQL database (../database-identity.ts). */
import type { Clock } from '@settee/kit/internal'
import { DatabaseIdentity, type ServerHistory, type ServerReader } from '../database-identity.ts'
import { rawText, sqlState, type Connection, type PgSession } from './pg-driver.ts'

/** The text of this number does not depend on the session's settings. */
const inMicroseconds = (time: string): string =>
  `(extract(epoch FROM pg_catalog.${time}()) * 1000000)::pg_catalog.int8`

const startTimeSql = inMicroseconds('pg_postmaster_start_time')

const factsSql = `SELECT oid, session_user, ${startTimeSql}, ${inMicroseconds('clock_timestamp')},
  pg_catalog.concat(pg_catalog.inet_server_addr(), ' ', pg_catalog.current_setting('port')),
  pg_catalog.pg_is_in_recovery(),
  pg_catalog.has_function_privilege('pg_catalog.pg_control_system()', 'EXECUTE'),
  pg_catalog.pg_backend_pid()
FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()`

const systemIdSql = 'SELECT system_identifier FROM pg_catalog.pg_control_system()'

const replaySql = `SELECT system_identifier, ${inMicroseconds('pg_last_xact_replay_timestamp')}
FROM pg_catalog.pg_control_system() WHERE pg_catalog.pg_last_wal_receive_lsn() IS NOT NULL`

/**
 * @param pool the connections for phase two.
 * @param findTable returns the table in which branches are recorded.
 */
export function createPostgresIdentity(
  pool: Connection,
  clock: Clock,
  findTable: (connection: Connection) => Promise<string | undefined>,
): DatabaseIdentity<Connection> {
  let system: { readonly instance: string; readonly id: string } | undefined
  const reader: ServerReader<Connection> = {
    async readFacts(connection: PgSession) {
      const row = await queryRow(connection, factsSql)
      const [oid, login = '', instance = '', now, place = '', isInRecovery, maySeeId, pid] = row
      connection.preparedStatements?.policy.setBackendPid(Number(pid))
      if (system?.instance !== instance && maySeeId === 't')
        system = { instance, id: (await queryRow(connection, systemIdSql))[0]! }
      const id = system?.instance === instance ? system.id : ''
      const scope = `${oid} ${await findTable(connection)}`
      const [nowMs, isReadOnly] = [Number(now) / 1000, isInRecovery === 't']
      return { scope, login, instance, files: id, place, source: id, nowMs, isReadOnly }
    },
    readHistory,
    isDenied: (error) => ['42501', '25006'].includes(sqlState(error) ?? ''),
  }
  return new DatabaseIdentity(reader, (work) => work(pool), clock)
}

async function readHistory(connection: Connection): Promise<ServerHistory> {
  const [startedAt] = await queryRow(connection, `SELECT ${startTimeSql}`)
  // A managed service may forbid these functions. The server then counts as nobody's replica.
  const [source, replayedAt] = await queryRow(connection, replaySql).catch(() => [])
  return {
    startedAtMs: Number(startedAt) / 1000,
    sources: source === undefined ? [] : [source],
    replicatedUntilMs: replayedAt ? Number(replayedAt) / 1000 : undefined,
  }
}

async function queryRow(connection: Connection, text: string): Promise<readonly string[]> {
  const { rows } = await connection.query({ text, rowMode: 'array', types: rawText })
  return (rows[0] as string[] | undefined) ?? []
}
