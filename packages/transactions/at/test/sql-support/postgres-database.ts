/** The tables of the forms in PostgreSQL: under AT mode, and a twin without. */
import { pipeline } from 'node:stream/promises'
import { runWithContext } from '@settee/kit'
import type pg from 'pg'
import { from as copyFrom } from 'pg-copy-streams'
import Cursor from 'pg-cursor'
import { MemoryCoordinator } from '../support/coordinator.ts'
import { buildCaptureSql } from '../../src/postgres/capture/migration.ts'
import { createPostgresResource } from '../../src/postgres/postgres-resource.ts'
import { startTestPostgres } from '@settee/test-support/postgres'
import { postgresUndoLogDdl } from '../../src/postgres/undo-table.ts'
import type { Step, SendMethod } from '../../src/forms/form.ts'
import { sortRows, type FormDatabase, type Side, type TableRows } from './form-database.ts'
import { schema, seed } from '../../src/forms/postgres-tables.ts'

export async function openPostgresDatabase(isCaptured = false): Promise<FormDatabase> {
  const server = await startTestPostgres({ args: ['-c', 'max_prepared_transactions=2'] })
  const plain = await server.createPool('forms')
  const twin = await server.createPool('twin')
  await plain.query(postgresUndoLogDdl())
  for (const pool of [plain, twin]) await pool.query(schema)
  if (isCaptured) await plain.query(await buildCaptureSql(plain))
  const coordinator = new MemoryCoordinator()
  const { pool, resource } = createPostgresResource({
    pool: plain,
    port: coordinator,
    lockWaitMs: 20,
  })
  coordinator.add(resource)
  const { rows } = await twin.query<{ name: string }>(
    `SELECT relname AS name FROM pg_class WHERE relkind IN ('r', 'p')
      AND relnamespace = 'public'::regnamespace ORDER BY 1`,
  )
  const tables = rows.map(({ name }) => name)
  const { rows: sequences } = await twin.query<{ name: string }>(
    'SELECT sequencename AS name FROM pg_sequences',
  )
  const start = [
    // Disables foreign keys, triggers and rules.
    'SET session_replication_role = replica',
    ...tables.map((name) => `DELETE FROM ${name}`),
    ...sequences.map(({ name }) => `ALTER SEQUENCE ${name} RESTART`),
    'RESET session_replication_role',
    seed,
  ].join(';\n')
  const plainOf = (side: Side): pg.Pool => (side === 'twin' ? twin : plain)

  return {
    coordinator,
    async reset() {
      await Promise.all([plain.query(`DELETE FROM undo_log;\n${start}`), twin.query(start)])
    },
    run: (side, steps) => runSteps(side === 'twin' ? twin : pool, steps),
    async dump(side) {
      const counted = await plainOf(side).query<{ name: string; line: string }>(
        tables
          .map((name) => `SELECT '${name}' AS name, t::text AS line FROM ONLY ${name} AS t`)
          .join(' UNION ALL ') + ' ORDER BY 1, 2',
      )
      return counted.rows.map(({ name, line }): TableRows[number] => [name, line])
    },
    async objects() {
      const found = await plain.query(
        `SELECT relname, relkind FROM pg_class WHERE relnamespace = 'public'::regnamespace
          UNION ALL SELECT gid, 'x' FROM pg_prepared_xacts ORDER BY 1`,
      )
      return found.rows
    },
    async undoCount() {
      const found = await plain.query<{ n: number }>('SELECT count(*)::int AS n FROM undo_log')
      return found.rows[0]!.n
    },
    stop: () => resource.close().then(() => server.stop()),
  }
}

async function runSteps(pool: pg.Pool, steps: readonly Step[]): Promise<readonly unknown[]> {
  if (steps.length === 1) return [await answer(pool, steps[0]!)]
  const client = await pool.connect()
  try {
    const answers = []
    for (const step of steps) answers.push(await answer(client, step))
    return answers
  } finally {
    await client.query('ROLLBACK').catch(() => {})
    client.release(true)
  }
}

async function answer(target: pg.Pool | pg.PoolClient, step: Step): Promise<unknown> {
  const query = typeof step === 'string' ? { text: step } : step
  if ('batch' in query) throw new Error('pg has no batches')
  if ('way' in query) return answerWay(target, query.text, query.way)
  if (query.text.endsWith('FROM STDIN')) return copyRow(target as pg.Pool, query.text)
  const values = 'values' in query ? [...query.values] : undefined
  const result: pg.QueryResult | pg.QueryResult[] = await target.query(query.text, values)
  return [result].flat().map(({ rows, rowCount, command, fields }) => ({
    rows: sortRows(rows),
    rowCount,
    command,
    fields: fields.map(({ name }) => name),
  }))
}

async function answerWay(
  target: pg.Pool | pg.PoolClient,
  text: string,
  way: SendMethod,
): Promise<unknown> {
  if (way === 'outside') return runWithContext({}, () => answer(target, text))
  if (way === 'binary') return target.query({ text, binary: true } as pg.QueryConfig)
  const client = 'release' in target ? target : await target.connect()
  try {
    return sortRows(await client.query(new Cursor(text)).read(100))
  } finally {
    if (client !== target) (client as pg.PoolClient).release(true)
  }
}

async function copyRow(pool: pg.Pool, text: string): Promise<number> {
  const client = await pool.connect()
  try {
    const stream = client.query(copyFrom(text))
    await pipeline(['10\tten\t6\n'], stream)
    return stream.rowCount
  } finally {
    client.release(true)
  }
}
