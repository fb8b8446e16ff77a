/** An embedded control plane in the application's database. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { postgresUndoLogDdl } from '@settee/at/postgres'
import { sharePostgres } from '@settee/databases/shared'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp } from '@settee/test-support/owner'
import pg from 'pg'
import { startSettee } from '../test/process.ts'
import { consume, createApp, producer, topic, type App } from './index.ts'

async function runCommand(...argv: string[]): Promise<string> {
  const command = startSettee(argv)
  assert.equal((await command.ended).code, 0, command.output)
  return command.output
}

test('its schema is hidden from AT mode, and a server continues there', async (t) => {
  const database = await sharePostgres()
  onCleanUp(t, () => database.stop())
  const pool = new pg.Pool({ connectionString: database.url })
  await pool.query(`CREATE TABLE account (id int PRIMARY KEY); ${postgresUndoLogDdl()}`)
  await pool.end()
  const embedded = `${database.url}?schema=public`
  const embeddedSettings = { schema: 'settee', 'mq.store': 'database', 'http.port': 0 }
  const createShop = (): App => createApp({ name: 'shop', embedded, embeddedSettings })
  const start = async (app: App, ...flags: string[]) => {
    const argv = ['--log.level=error', `--embedded.data=${createTemporaryFolder(t)}`, ...flags]
    const running = await app.start({ argv })
    onCleanUp(t, () => running.stop())
    return running
  }
  const orders = topic<string>('orders')
  const first = await start(createShop())
  await producer(first.context).send(orders, 'o-1')
  for (const argv of [
    ['check', embedded, '--tables'],
    ['capture', embedded],
  ]) {
    const output = await runCommand('tx', ...argv)
    assert.match(output, /public\.account/)
    assert.doesNotMatch(output, /settee\.settee_/)
  }
  await first.stop()

  const refusal = { code: 'SETTEE_CLUSTER_OTHER_SCHEMA', message: /\?settee_schema=settee\)/ }
  for (const schema of ['', 'other'])
    await assert.rejects(start(createShop(), `--embedded.schema=${schema}`), refusal)

  const server = await startControlPlane(t, createControlPlane(), {
    argv: [`--data=${createTemporaryFolder(t)}`, `--journal=${embedded}&settee_schema=settee`],
  })
  const received = Promise.withResolvers<string>()
  const consumer = consume(orders, async (id) => received.resolve(id))
  await start(createShop().use(consumer), `--url=${server.url}`)
  assert.equal(await received.promise, 'o-1')
})
