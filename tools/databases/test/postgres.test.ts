// Needs its own process: it changes variables and the umask.
// CI repeats this file without a locale and in a time zone far from UTC.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { Client } from 'pg'
import { findKind, startPostgres } from '../src/postgres.ts'
import { checkServer } from './support/server.ts'

test('the programs run from a checkout that only its owner may enter', async (context) => {
  const [initdb] = (await findKind()).install({ folder: '', secretFile: '', user: '' })
  using checkout = mkdtempDisposableSync(join(tmpdir(), 'settee-'))
  symlinkSync(dirname(initdb), join(checkout.path, 'bin'))
  const former = process.env['DATABASE_POSTGRES_BIN'] ?? ''
  context.after(() => void (process.env['DATABASE_POSTGRES_BIN'] = former))
  process.env['DATABASE_POSTGRES_BIN'] = join(checkout.path, 'bin')
  const server = await startPostgres()
  context.after(() => server.stop())
  const client = new Client({ connectionString: server.url })
  await client.connect()
  const { rows } = await client.query('SELECT 1 AS one').finally(() => client.end())
  assert.deepEqual(rows, [{ one: 1 }])
})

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
