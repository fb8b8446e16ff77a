/** An embedded control plane shares the module `pg` and the database's defaults with its application. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { createFileOwner, onCleanUp } from '@settee/test-support/owner'
import pg from 'pg'
import type { Session } from '../src/server/database/dialect.ts'
import { postgres } from '../src/server/database/postgres.ts'

const database = await sharePostgres()
onCleanUp(createFileOwner(), () => database.stop())
const bytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i))

async function open(t: TestContext, options: Record<string, string> = {}): Promise<Session> {
  const url = new URL(database.url)
  for (const [name, text] of Object.entries(options)) url.searchParams.set(name, text)
  const session = postgres.createSession(url, undefined)
  t.after(() => session.destroy())
  await session.open(false)
  return session
}

async function checkValues(session: Session): Promise<void> {
  const text = `SELECT ?::bytea AS bytes, false AS no, 200 AS small, 9007199254740993 AS large,
    '[1]'::json AS list, 'é' AS name`
  assert.deepEqual((await session.query(text, [bytes])).rows, [
    { bytes, no: false, small: 200, large: '9007199254740993', list: [1], name: 'é' },
  ])
}

function setDefaults(t: TestContext, values: pg.Defaults): void {
  const before = { ...pg.defaults }
  Object.assign(pg.defaults, values)
  t.after(() => Object.assign(pg.defaults, before))
}

test('global type parsers do not apply', async (t) => {
  for (const oid of Object.values(pg.types.builtins)) {
    const before = pg.types.getTypeParser(oid)
    pg.types.setTypeParser(oid, (text) => ({ text }))
    t.after(() => pg.types.setTypeParser(oid, before))
  }
  await checkValues(await open(t))
})

test('pg.defaults.binary does not apply', async (t) => {
  setDefaults(t, { binary: true })
  await checkValues(await open(t))
  assert.equal(pg.defaults.binary, true)
})

for (const name of ['query_timeout', 'statement_timeout']) {
  test(`${name} applies from the URL, but not from pg.defaults`, async (t) => {
    setDefaults(t, { [name]: 50 })
    assert.equal((await (await open(t)).query('SELECT pg_sleep(0.1)')).count, 1)
    const sleep = async () => (await open(t, { [name]: '200' })).query('SELECT pg_sleep(1)')
    await assert.rejects(sleep, /timeout/)
  })
}

test('bytes are read whatever bytea_output is', async (t) =>
  checkValues(await open(t, { options: '-c bytea_output=escape' })))

test('a snapshot outlasts a default transaction_timeout', async (t) => {
  const session = await open(t, { options: '-c transaction_timeout=1s' })
  await session.query(postgres.setUp('read', 10_000))
  await session.query(postgres.beginSnapshot[0]!)
  assert.equal((await session.query('SELECT pg_sleep(1.1)')).count, 1)
})

test('a session outlasts a default idle_session_timeout', async (t) => {
  const session = await open(t, { options: '-c idle_session_timeout=1s' })
  await new Promise((resolve) => setTimeout(resolve, 1100))
  await checkValues(session)
})
