import pg from 'pg'
import { postgresBarrierDdl } from 'settee'
import { databaseUrl } from './database.ts'

/** Only append to this list. The previous version is still running while a migration is applied. */
const migrations = [
  postgresBarrierDdl(),
  `CREATE TABLE orders (id text PRIMARY KEY, cents integer NOT NULL, status text NOT NULL);
   CREATE TABLE payments (
     order_id text NOT NULL REFERENCES orders,
     cents integer NOT NULL,
     paid_at timestamptz NOT NULL
   );
   CREATE INDEX ON payments (paid_at);
   CREATE TABLE receipts (order_id text NOT NULL REFERENCES orders);
   CREATE TABLE reports (until timestamptz NOT NULL, cents bigint NOT NULL)`,
]

/** Applies the pending migrations in one transaction. */
export async function migrate(): Promise<void> {
  const client = new pg.Client({ connectionString: databaseUrl() })
  await client.connect()
  try {
    await client.query('BEGIN')
    // Instances that start together migrate one after the other.
    await client.query(`SELECT pg_advisory_xact_lock(hashtext('migrations'))`)
    await client.query('CREATE TABLE IF NOT EXISTS migrations (version integer PRIMARY KEY)')
    for (const [version, sql] of migrations.entries()) {
      const record = 'INSERT INTO migrations VALUES ($1) ON CONFLICT DO NOTHING'
      if ((await client.query(record, [version])).rowCount === 1) await client.query(sql)
    }
    await client.query('COMMIT')
  } finally {
    await client.end()
  }
}
