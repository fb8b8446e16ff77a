/** Release 0.3.0 leaves a branch in a database whose address it derives wrongly. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createFileOwner, onCleanUp } from '@settee/test-support/owner'
import { startTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { until } from '@settee/test-support/until'
import { outsideTransactions } from '@settee/tx'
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

async function startCoordinator(t: TestContext, release: Release, dir: string, port = 0) {
  const journal = release.createFileJournal({ dir })
  const server = release.createTxServer({ port, journal, onFailed: assert.ifError })
  await server.start()
  const stop = () => server.stop()
  onCleanUp(t, stop)
  async function connect(applicationId: string, database: TestPostgres) {
    const { user, password, port } = database
    const connectionString = `postgres://${user}:${password}@localhost/postgres?host=127.0.0.1&port=${port}`
    const tx = release.createTx({ applicationId, address: server.address })
    const driverPool = new pg.Pool({ connectionString })
    // Both releases run in this process, and the current one does not know the other's wrapper.
    if (release === old) outsideTransactions(driverPool)
    const pool = release.at(tx, driverPool, { lockWaitMs: 0 })
    onCleanUp(t, () => tx.close().then(() => pool.end()))
    await tx.resources.port.isLockable('', 'none', 'none:1')
    async function change(): Promise<string> {
      const xid = await tx.begin({ name: 'purchase', timeoutMs: 600_000 })
      await release.runWithXid(xid, () => pool.query('UPDATE account SET balance = balance + 1'))
      return xid
    }
    return { tx, change }
  }
  return { server, connect, stop }
}

test('a pending branch of 0.3.0 keeps its lock, and only its own database ends it', async (t) => {
  const dir = createTemporaryFolder(t)
  const before = await startCoordinator(t, old, dir)
  const previous = await before.connect('stock', right)
  const xid = await previous.change()
  await previous.tx.close()
  await before.stop()

  const port = Number(before.server.address.split(':')[1])
  const { server, connect } = await startCoordinator(t, current, dir, port)
  const rival = await connect('stock', right)
  await assert.rejects(rival.change(), { code: 'SETTEE_TX_LOCK_CONFLICT' })
  await rival.tx.close()
  const { status } = await (await connect('order', wrong)).tx.rollback(xid)
  assert.notEqual(status, 'finished')
  assert.equal(await readBalance(), 2)
  await connect('stock', right)
  await until(() => !server.state.transactions.has(xid))
  assert.equal(await readBalance(), 1)
})
