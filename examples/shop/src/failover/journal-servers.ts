/** Configures and inspects the two PostgreSQL servers of the journal with plain SQL. */
import type { DatabaseServer } from '@settee/databases/postgres'
import type { Row } from '../databases/engine.ts'

/** What the nodes have stored on a server up to some moment. */
export interface Stored {
  /** A key for each voucher that has rows in the table of waiting work. */
  readonly evicted: ReadonlySet<string>
  readonly archivedCounts: Readonly<Record<'transactions' | 'sagas' | 'workflows', number>>
  /** By the name of the journal: the numbers of its last batch and of its checkpoint's batch. */
  readonly journals: ReadonlyMap<string, { readonly batch: number; readonly checkpoint: number }>
}

export interface Writes {
  /** The rows that the shop has written, to prove that the server accepts writes. */
  readonly ownCount: number
  /** The other tables that were written, each with its number of rows. */
  readonly others: readonly string[]
}

const ownTable = 'shop_write_test'

/**
 * Makes commits wait for a standby, or ends that. Unlike an argument of the server, this setting
 * can be changed again.
 */
export async function setSynchronous(server: DatabaseServer, isOn: boolean): Promise<void> {
  await query(server, `ALTER SYSTEM SET synchronous_standby_names = '${isOn ? '*' : ''}'`)
  await query(server, 'SELECT pg_reload_conf()')
}

export async function hasSynchronousStandby(server: DatabaseServer): Promise<boolean> {
  const rows = await query(server, "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'")
  return rows.length > 0
}

export async function writeOwnRow(server: DatabaseServer): Promise<void> {
  await query(server, `CREATE TABLE ${ownTable} AS SELECT 1 AS id`)
}

/** Ends the sessions of all other clients, waits until they are gone, and returns their number. */
export async function endSessions(server: DatabaseServer): Promise<number> {
  const rows = await query(
    server,
    `SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity
      WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()`,
  )
  return rows.length
}

/**
 * Returns the writes since the server's last crash, which has reset its statistics. They include
 * rows that were rolled back or deleted again.
 */
export async function readWrites(server: DatabaseServer): Promise<Writes> {
  // A session may keep its statistics to itself until it ends.
  await endSessions(server)
  const rows = await query(
    server,
    `SELECT relname, n_tup_ins + n_tup_upd + n_tup_del AS total FROM pg_stat_user_tables
      WHERE n_tup_ins + n_tup_upd + n_tup_del > 0 ORDER BY relname`,
  )
  return {
    ownCount: Number(rows.find(({ relname }) => relname === ownTable)?.['total'] ?? 0),
    others: rows
      .filter(({ relname }) => relname !== ownTable)
      .map(({ relname, total }) => `${Number(total)} in ${String(relname)}`),
  }
}

/** The nodes create some tables and views only when they need them. Until then, those are empty. */
export async function readStored(server: DatabaseServer): Promise<Stored> {
  const relations = await query(server, "SELECT relname FROM pg_class WHERE relname ~ '^settee_'")
  const existing = new Set(relations.map(({ relname }) => relname))
  const countOf = (view: string): string =>
    existing.has(view) ? `(SELECT count(*) FROM ${view})` : '0'
  const evicted = existing.has('settee_row')
    ? `ARRAY(SELECT DISTINCT cluster || ' ' || owner FROM settee_row
        WHERE position('voucher-' IN bytes) > 0)`
    : 'ARRAY[]::text[]'
  const [row] = await query(
    server,
    `SELECT ${evicted} AS evicted,
      json_build_object(
        'transactions', ${countOf('settee_transactions')},
        'sagas', ${countOf('settee_sagas')},
        'workflows', ${countOf('settee_workflows')}) AS archived,
      (SELECT json_object_agg(cluster, json_build_object(
        'batch', (SELECT COALESCE(max(number), 0) FROM settee_batch WHERE cluster = l.cluster),
        'checkpoint', COALESCE(NULLIF(checkpoint, '')::json -> 'number', '0')))
        FROM settee_lease l) AS journals`,
  )
  return {
    evicted: new Set(row!['evicted'] as string[]),
    archivedCounts: row!['archived'] as Stored['archivedCounts'],
    journals: new Map(Object.entries(row!['journals'] as object)),
  }
}

/** Returns the xids of the archived commits and the ids of the archived sagas. */
export async function readArchivedIds(server: DatabaseServer): Promise<ReadonlySet<string>> {
  const rows = await query(
    server,
    `SELECT xid AS id FROM settee_transactions WHERE status = 'committed'
      UNION ALL SELECT id FROM settee_sagas`,
  )
  return new Set(rows.map(({ id }) => String(id)))
}

async function query({ url }: DatabaseServer, sql: string): Promise<readonly Row[]> {
  // Imported lazily, because the published package includes no driver.
  const { run } = await import('../databases/postgres.ts')
  return run(url, sql)
}
