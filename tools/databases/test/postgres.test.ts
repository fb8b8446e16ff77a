// Needs its own process: it changes variables and the umask.
// CI repeats this file without a locale and in a time zone far from UTC.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from 'pg'
import { startPostgres } from '../src/postgres.ts'
import { checkServer } from './support/server.ts'

checkServer({
  file: 'postgres.ts',
  start: startPostgres,
  async query({ url }, sql) {
    const client = new Client({ connectionString: url })
    await client.connect()
    const { rows } = await client.query<unknown[]>({ text: sql, rowMode: 'array' })
    await client.end()
    return rows[0]?.[0]
  },
  timeZone: 'SHOW timezone',
  badArguments: ['-c', 'nonsense=1'],
  complaint: /^PostgreSQL cannot run here: .*"nonsense"/,
})

test('a wrong DATABASE_POSTGRES_BIN is reported, and no other version starts', async (context) => {
  const former = process.env['DATABASE_POSTGRES_BIN'] ?? ''
  context.after(() => void (process.env['DATABASE_POSTGRES_BIN'] = former))
  process.env['DATABASE_POSTGRES_BIN'] = import.meta.dirname
  await assert.rejects(startPostgres(), {
    code: 'SETTEE_DATABASE_NOT_STARTED',
    message: /DATABASE_POSTGRES_BIN/,
  })
})
