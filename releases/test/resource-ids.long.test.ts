/** Release 0.3.0 and the working tree share a database whose address 0.3.0 derives wrongly. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createFileOwner, onCleanUp } from '@settee/test-support/owner'
import { startTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { until } from '@settee/test-support/until'
import pg from 'pg'
import type * as At from 'settee/at/postgres'
import type * as Journal from '@settee/journal/internal'
import type * as Client from 'settee/tx'
import type * as Server from '@settee/tx/internal/server'
import { checkOut } from '../src/checkout.ts'
import { readReleaseCommits } from '../src/published.ts'
import { rootDirectory } from '../src/releases.ts'

type Release = typeof At & typeof Journal & typeof Client & typeof Server

async function load(root: string): Promise<Release> {
  const require = createRequire(join(root, 'package.json'))
  const names = ['at/postgres', 'journal/internal', 'tx', 'tx/internal/server']
  const modules = await Promise.all(names.map((name) => import(require.resolve(`@settee/${name}`))))
  return Object.assign({}, ...modules) as Release
}

const owner = createFileOwner()
const folder = await checkOut(readReleaseCommits().get('0.3.0')!)
onCleanUp(owner, () => folder.remove())
const [old, current] = [await load(folder.path), await load(rootDirectory)]
const [right, wrong] = [await startTestPostgres(), await startTestPostgres()]
onCleanUp(owner, () => Promise.all([right.stop(), wrong.stop()]))
const plain = right.openPool('postgres')
for (const pool of [plain, wrong.openPool('postgres')]) {
  await pool.query(`${current.postgresUndoLogDdl()}
    CREATE TABLE account (id int PRIMARY KEY, balance int); INSERT INTO account VALUES (1, 1)`)
}
const readBalance = async (): Promise<unknown> =>
  (await plain.query('SELECT balance FROM account')).rows[0].balance

async function startCoordinator(t: TestContext, { createTxServer, createMemoryJournal }: Release) {
  const server = createTxServer({
    port: 0,
    journal: createMemoryJournal(),
    onFailed: assert.ifError,
  })
  await server.start()
  onCleanUp(t, () => server.stop())
  async function start(release: Release, applicationId: string, database: TestPostgres = right) {
    const { user, password, port } = database
    const connectionString = `postgres://${user}:${password}@localhost/postgres?host=127.0.0.1&port=${port}`
    const tx = release.createTx({ applicationId, address: server.address })
    const pool = release.at(tx, new pg.Pool({ connectionString }), { lockWaitMs: 0 })
    onCleanUp(t, () => tx.close().then(() => pool.end()))
    await tx.resources.port.isLockable('', 'none', 'none:1')
    async function change(): Promise<string> {
      const xid = await tx.begin({ name: 'purchase', timeoutMs: 600_000 })
      await release.runWithXid(xid, () => pool.query('UPDATE account SET balance = balance + 1'))
      return xid
    }
    return { tx, change }
  }
  async function expectUndone(xid: string): Promise<void> {
    await until(() => !server.state.transactions.has(xid))
    assert.equal(await readBalance(), 1)
  }
  return { server, start, expectUndone }
}

for (const [name, release] of Object.entries({ old, current })) {
  test(`both releases share locks through the ${name} coordinator`, async (t) => {
    const { start, expectUndone } = await startCoordinator(t, release)
    for (const [first, second] of [
      [current, old],
      [old, current],
    ] as const) {
      const holder = await start(first, 'stock')
      const xid = await holder.change()
      await assert.rejects((await start(second, 'stock')).change(), {
        code: 'SETTEE_TX_LOCK_CONFLICT',
      })
      await holder.tx.rollback(xid)
      await expectUndone(xid)
    }
  })

  test(`a pending branch of 0.3.0 ends through the ${name} coordinator`, async (t) => {
    const { start, expectUndone } = await startCoordinator(t, release)
    const previous = await start(old, 'stock')
    const xid = await previous.change()
    await previous.tx.close()
    await (await start(current, 'stock')).tx.rollback(xid)
    await expectUndone(xid)
  })

  test(`another database confirms nothing if only the ${name === 'old' ? 'coordinator' : 'branch'} is old`, async (t) => {
    const { start, expectUndone } = await startCoordinator(t, release)
    const previous = await start(release === old ? current : old, 'stock')
    const xid = await previous.change()
    await previous.tx.close()
    const { status } = await (await start(current, 'order', wrong)).tx.rollback(xid)
    assert.notEqual(status, 'finished')
    await start(current, 'stock')
    await expectUndone(xid)
  })
}

test('0.3.0 does not apply an undo log of version 2', async (t) => {
  const { server, start, expectUndone } = await startCoordinator(t, old)
  const writer = await start(current, 'stock')
  const xid = await writer.change()
  await plain.query(
    "UPDATE undo_log SET context = 'serializer=#settee-v2:jackson&compressorType=NONE'",
  )
  await writer.tx.close()
  const { status } = await (await start(old, 'order')).tx.rollback(xid)
  assert.notEqual(status, 'finished')
  assert.equal(await readBalance(), 2)
  await start(current, 'stock')
  await server.retryTransaction({ xid, by: 'ada', note: '' })
  await expectUndone(xid)
})
