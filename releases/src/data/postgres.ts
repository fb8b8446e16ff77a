/** The PostgreSQL database of a cluster fixture: its dump, and the application's tables in it. */
import { defineRules } from '@settee/dbproxy'
import { sharded } from '@settee/dbproxy/postgres'
import pg from 'pg'
import { barrier } from 'settee'

const listTables = `SELECT oid, oid::regclass::text AS name FROM pg_class
  WHERE relkind = 'r' AND relnamespace = current_schema()::regnamespace ORDER BY 2`

const listColumnsAndConstraints = `SELECT attnum AS position, concat_ws(' ', quote_ident(attname),
    format_type(atttypid, atttypmod), CASE attgenerated
      WHEN '' THEN 'DEFAULT ' || pg_get_expr(adbin, adrelid)
      ELSE 'GENERATED ALWAYS AS (' || pg_get_expr(adbin, adrelid) || ') STORED' END) AS text
  FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
  WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped
  UNION ALL SELECT 10000, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = $1
  ORDER BY 1, 2`

const listWritableColumns = `SELECT quote_ident(attname) AS text FROM pg_attribute
  WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY attnum`

const listViews = `SELECT format('CREATE VIEW %I AS %s', viewname, rtrim(definition, ';')) AS text
  FROM pg_views WHERE schemaname = current_schema() ORDER BY 1`

const listIndexes = `SELECT pg_get_indexdef(indexrelid) AS text FROM pg_index
  WHERE indrelid = $1 AND indexrelid NOT IN (SELECT conindid FROM pg_constraint)`

const listSequences = `SELECT format('CREATE SEQUENCE %I; SELECT setval(%L, %s)',
    sequencename, sequencename, last_value) AS text
  FROM pg_sequences WHERE schemaname = current_schema() AND last_value IS NOT NULL ORDER BY 1`

export async function withPool<Value>(
  url: string,
  work: (pool: pg.Pool) => Promise<Value>,
): Promise<Value> {
  const pool = new pg.Pool({ connectionString: url })
  try {
    return await work(pool)
  } finally {
    await pool.end()
  }
}

/** Creates a database on the server of `url`, and resolves with the URL of the new database. */
export async function createDatabase(url: string, name: string): Promise<string> {
  await withPool(url, (pool) => pool.query(`CREATE DATABASE ${pg.escapeIdentifier(name)}`))
  return new URL(`/${name}`, url).href
}

/** The number of the batch at which the journal in this database has its newest checkpoint. */
export async function findCheckpoint(url: string): Promise<number> {
  const sql = 'SELECT coalesce(max(number), 0)::int AS number FROM settee_snapshot'
  return (await withPool(url, (pool) => pool.query<{ number: number }>(sql))).rows[0]!.number
}

/**
 * The sequences, tables, rows and views of the pool's default schema as SQL, because the PostgreSQL
 * from npm comes without `pg_dump`.
 */
export async function dumpDatabase(pool: pg.Pool): Promise<string> {
  const textsOf = async (sql: string, ...values: unknown[]): Promise<string[]> =>
    (await pool.query<{ text: string }>(sql, values)).rows.map(({ text }) => text)
  const statements = await textsOf(listSequences)
  for (const { oid, name } of (await pool.query<{ oid: number; name: string }>(listTables)).rows) {
    const definitions = await textsOf(listColumnsAndConstraints, oid)
    const columns = (await textsOf(listWritableColumns, oid)).join(', ')
    const rows = await textsOf(`SELECT quote_literal(one::text) AS text FROM ${name} one`)
    statements.push(
      `CREATE TABLE ${name} (${definitions.join(', ')})`,
      ...(await textsOf(listIndexes, oid)),
      ...rows.map(
        (row) =>
          `INSERT INTO ${name} (${columns}) SELECT ${columns} FROM (SELECT (${row}::${name}).*) one`,
      ),
    )
  }
  statements.push(...(await textsOf(listViews)))
  return `${statements.join(';\n')};\n`
}

export const ticketsDdl = 'CREATE TABLE tickets (id BIGINT PRIMARY KEY, user_id INT)'

/**
 * Takes a number from `settee_sequence`. The row is deleted again, so that only that table keeps
 * the number from being given out twice.
 */
export async function takeTicketId(pool: pg.Pool): Promise<number> {
  const rules = defineRules({
    name: 'tickets',
    shards: ['a'],
    tables: { tickets: { key: 'user_id', type: 'integer', hash: ['a'], ids: { id: 'sequence' } } },
  })
  const shards = sharded({ rules, pools: { a: pool } })
  const sql = 'INSERT INTO tickets (user_id) VALUES (1) RETURNING id'
  const { rows } = await shards.query<{ id: string }>(sql)
  await pool.query('DELETE FROM tickets')
  return Number(rows[0]!.id)
}

/** Resolves with whether `settee_barrier` let the refund through, which it must do only once. */
export function refundOnce(pool: pg.Pool): Promise<boolean> {
  return barrier(pool)('refund order-1', () => {})
}
