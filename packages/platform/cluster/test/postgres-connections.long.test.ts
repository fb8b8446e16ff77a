/** The journal behind Debian's PgBouncer, and over TLS with channel binding. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { startPooler } from '@settee/test-support/pooler'
import { until } from '@settee/test-support/until'
import { startPostgres } from '@settee/databases/postgres'
import { createCertificate } from '@settee/wire/internal/secure'
import pg from 'pg'
import { openEngine } from '../src/server/engine/sql-engine.ts'

const database = await startPostgres()
after(() => database.stop())

async function query(url: string, text: string): Promise<Record<string, string>[]> {
  const client = new pg.Client({ connectionString: url })
  await client.connect()
  return (await client.query(text).finally(() => client.end())).rows
}

async function prepare(url: string): Promise<string> {
  const engine = await openEngine(url)
  return engine.prepare('secret').finally(() => engine.close())
}

for (const settings of [
  'pool_mode = transaction',
  'pool_mode = transaction\nserver_round_robin = 1',
  'pool_mode = statement',
]) {
  test(`a pooler with ${settings.replace('\n', ', ')} is refused, and keeps no setting`, async () => {
    await using stack = new AsyncDisposableStack()
    const url = await startPooler(stack, database.url, settings)
    for (const clientCount of [1, 2, 3]) {
      const load = Array.from({ length: clientCount }, () => query(url, 'SELECT pg_sleep(0.1)'))
      await Promise.all(load)
      await assert.rejects(prepare(url), /pooler in transaction or statement mode/)
      assert.deepEqual(await query(url, 'SHOW enable_seqscan'), [{ enable_seqscan: 'on' }])
    }
  })
}

test('a pooler in session mode keeps the journal', async () => {
  await using stack = new AsyncDisposableStack()
  assert.equal(
    await prepare(await startPooler(stack, database.url, 'pool_mode = session')),
    'secret',
  )
})

test('channel_binding=require logs in over TLS, and not without it', async () => {
  const bound = `${database.url}?channel_binding=require`
  await assert.rejects(prepare(bound), /the server does not log in with it/)
  const { cert, key } = createCertificate('database')
  const rules = 'hostssl all all all scram-sha-256\nhost all all all password'
  const files = { 'server.crt': cert, 'server.key': key, 'pg_hba.conf': rules }
  for (const [name, text] of Object.entries(files)) {
    // The server wants a key that only its own user can read.
    const lines = `SELECT unnest(string_to_array('${text}', E'\\n'))`
    await query(database.url, `COPY (${lines}) TO PROGRAM 'umask 077; cat > ${name}'`)
  }
  await query(database.url, 'ALTER SYSTEM SET ssl = on')
  await query(database.url, 'SELECT pg_reload_conf()')
  await until(async () => (await query(database.url, 'SHOW ssl'))[0]!['ssl'] === 'on')
  assert.equal(await prepare(`${bound}&sslmode=require`), 'secret')
  await assert.rejects(prepare(`${bound}&sslrootcert=system`), /self.signed certificate/)
})
