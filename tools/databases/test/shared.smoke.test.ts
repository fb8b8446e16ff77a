// CI repeats this file without a locale and in a time zone far from UTC.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { promisify } from 'node:util'
import pg from 'pg'
import { sharePostgres } from '../src/shared.ts'

async function query(url: string, sql: string): Promise<unknown[]> {
  const client = new pg.Client(url)
  await client.connect()
  try {
    return (await client.query<Record<string, unknown>>(sql)).rows
  } finally {
    await client.end()
  }
}

test('users of the shared PostgreSQL have a database each, which stop drops', async (t) => {
  const [first, second] = await Promise.all([sharePostgres(), sharePostgres()])
  t.after(() => Promise.all([first.stop(), second.stop()]))
  assert.equal(first.port, second.port, 'run this file with npm test, which provides the server')
  await query(first.url, 'CREATE TABLE note AS SELECT 1 AS n')
  await query(second.url, 'CREATE TABLE note AS SELECT 2 AS n')
  await first.stop()
  await assert.rejects(query(first.url, 'TABLE note'), { code: '3D000' })
  assert.deepEqual(await query(second.url, 'TABLE note'), [{ n: 2 }])
})

test('stop lets a connection that is closing end by itself, and cuts an open one', async () => {
  const shared = await sharePostgres()
  const [closing, open] = [new pg.Client(shared.url), new pg.Client(shared.url)]
  await Promise.all([closing.connect(), open.connect()])
  const cut = once(
    open.on('error', () => {}),
    'error',
  )
  const notice = once(closing, 'notice')
  // The server reads the client's last message only after this, like a server that is short of CPU.
  const sql = "DO $$ BEGIN RAISE NOTICE 'begun'; PERFORM pg_sleep(0.2); END $$"
  const query = closing.query(sql)
  await notice
  closing.connection.end()
  closing.on('error', () => {})
  await Promise.all([shared.stop(), query])
  assert.equal((await cut)[0].code, '57P01')
})

test('a process that the runner did not start gets a private server', async (t) => {
  const shared = await sharePostgres()
  t.after(() => shared.stop())
  const program = `
    const { sharePostgres } = await import(${JSON.stringify(import.meta.resolve('../src/shared.ts'))})
    const server = await sharePostgres()
    console.log(server.url)
    await server.stop()`
  const args = ['--input-type=module', '--eval', program]
  const url = (await promisify(execFile)(process.execPath, args)).stdout.trim()
  assert.notEqual(Number(new URL(url).port), shared.port)
  await assert.rejects(query(url, 'SELECT'), { code: 'ECONNREFUSED' })
})
