/**
 * The SQL with which deadlocks.ts reads lock waits, and tells other processes which backends belong
 * to one transaction. An announcement is a statement that sleeps on the first shard, so it needs no
 * table, and leaves nothing in a pooled session or after a crash.
 */
import { crc32 } from 'node:zlib'
import type { Backend, Wait } from '../core/wait-graph.ts'
import type { Cell, DialectName } from './ports.ts'

export interface WaitQueries {
  /** The last text returns rows with the id of a waiting backend and of a backend that blocks it. */
  readonly lockWaits: readonly string[]
  announce(siblingWaits: readonly Wait[], durationMs: number): string
  /** Returns cells that contain the announced waits, each as `shard:id>shard:id`. */
  readonly announcements: string
  cancel(id: number): string
  /** What the login needs for `lockWaits`. */
  readonly privileges: string
}

/** Linux has no larger process ids. The remaining bits of a 32-bit lock key hold the shard. */
const pidLimit = 2 ** 22

export function waitQueriesOf(dialect: DialectName, rulesName: string): WaitQueries {
  const mark = crc32(`settee waits ${rulesName}`)
  return dialect === 'postgres' ? postgresQueries(mark) : mysqlQueries(mark)
}

export function decodeAnnouncements(rows: readonly (readonly Cell[])[]): Wait[] {
  const matches = rows.join(' ').matchAll(/(\d+:\d+)>(\d+:\d+)/g)
  return Array.from(matches, ([, from, to]) => [from as Backend, to as Backend])
}

/** Each wait is a shared advisory lock, because every role can see those, but not others' SQL. */
function postgresQueries(mark: number): WaitQueries {
  const keyOf = (backend: Backend): number => {
    const [shard, pid] = backend.split(':').map(Number)
    return (shard! * pidLimit + (pid! % pidLimit)) | 0
  }
  const backendOf = (key: string): string =>
    `${key}::int8 / ${pidLimit} || ':' || ${key}::int8 % ${pidLimit}`
  const lock = 'pg_catalog.pg_try_advisory_xact_lock_shared'
  return {
    lockWaits: [
      `SELECT pid, unnest(pg_catalog.pg_blocking_pids(pid)) FROM pg_catalog.pg_locks WHERE NOT granted`,
    ],
    announce: (waits, durationMs) => `SELECT ${lock}(${mark}::int8);
      SELECT ${lock}(a::int4, b::int4) FROM (VALUES ${waits.map((wait) => `(${wait.map(keyOf).join()})`).join()}) w (a, b);
      SELECT pg_catalog.pg_sleep(${durationMs / 1000})`,
    announcements: `WITH held AS (SELECT * FROM pg_catalog.pg_locks WHERE locktype = 'advisory' AND database =
        (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database()))
      SELECT ${backendOf('classid')} || '>' || ${backendOf('objid')} FROM held WHERE objsubid = 2
        AND pid IN (SELECT pid FROM held WHERE objsubid = 1 AND classid = 0 AND objid::int8 = ${mark})`,
    cancel: (pid) =>
      `SELECT pg_catalog.pg_cancel_backend(${pid}) WHERE pg_catalog.pg_blocking_pids(${pid}) <> '{}'`,
    privileges: 'SELECT on pg_locks and EXECUTE on pg_blocking_pids',
  }
}

/**
 * InnoDB refreshes its tables of transactions only after nobody has read them for 100 ms. So all
 * processes leave them alone at the same times of the server's clock, twice a second.
 */
const awaitRefresh = 'DO SLEEP(GREATEST(0, 0.14 - MOD(MICROSECOND(NOW(3)), 500000) / 1000000))'

function mysqlQueries(mark: number): WaitQueries {
  const head = `SELECT /* settee waits ${mark} */`
  return {
    // INNODB_TRX is a cache, so the process list must confirm that the statement is still running.
    // MariaDB gives all transactions that have not written the id 0.
    lockWaits: [
      awaitRefresh,
      `SELECT r.trx_mysql_thread_id, b.trx_mysql_thread_id FROM
      /*!80000 (SELECT REQUESTING_ENGINE_TRANSACTION_ID requesting_trx_id, REQUESTING_ENGINE_LOCK_ID requested_lock_id,
        BLOCKING_ENGINE_TRANSACTION_ID blocking_trx_id FROM performance_schema.data_lock_waits) */
      /*M! information_schema.INNODB_LOCK_WAITS */ w
      JOIN information_schema.INNODB_TRX r ON r.trx_id = requesting_trx_id AND r.trx_state = 'LOCK WAIT'
        /*M! AND r.trx_requested_lock_id = requested_lock_id */
      JOIN information_schema.INNODB_TRX b ON b.trx_id = blocking_trx_id AND b.trx_lock_structs > 0
        AND b.trx_mysql_thread_id <> r.trx_mysql_thread_id
      JOIN information_schema.PROCESSLIST p ON p.ID = r.trx_mysql_thread_id AND p.COMMAND <> 'Sleep'`,
    ],
    announce: (waits, durationMs) =>
      `${head} SLEEP(${durationMs / 1000}), '${waits.map((wait) => wait.join('>')).join(' ')}' waits`,
    announcements: `SELECT INFO FROM information_schema.PROCESSLIST WHERE DB = DATABASE() AND INFO LIKE '${head}%'`,
    cancel: (id) => `KILL QUERY ${id}`,
    privileges: 'PROCESS, and in MySQL also SELECT on performance_schema.data_lock_waits',
  }
}
