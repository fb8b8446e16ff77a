/**
 * The data of 0157875. That release had only transactions and the registry, and
 * no OpenAPI document, so its fixture has a form of its own:
 *
 *     data.tar.gz   a folder whose server was killed, and the application's SQLite file. Three
 *                   transactions (open, commit, rollback) have each taken 30 from an account of 100.
 *     record.json   what 0157875 answered on that folder
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import { at } from '@settee/at/sqlite'
import { createTx } from '@settee/tx'
import { findDifferences } from '../src/data/responses.ts'
import { anyPorts, createApi, eventually, startControlPlane } from '../src/processes.ts'
import { folderOf, readJson, unpackFixture } from '../src/releases.ts'

const release = '0157875'
const record = readJson<{ responses: Record<string, unknown> }>(
  join(folderOf(release), 'record.json'),
)

test('a folder of 0157875 opens, shows what that release showed, and finishes its transactions', async () => {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(unpackFixture(release, 'data.tar.gz')).path
  const server = stack.use(
    await startControlPlane(['server', `--data=${join(folder, 'data')}`, ...anyPorts]),
  )
  const api = createApi(server.url)
  for (const [path, recorded] of Object.entries(record.responses)) {
    const current = await api(`GET ${path.replace('/api/v1', '/tx')}`)
    assert.deepEqual(findDifferences(recorded, current, path), [])
  }

  const file = new DatabaseSync(join(folder, 'account.sqlite'))
  const tx = createTx({ applicationId: 'account', address: server.addressOf('tx') })
  stack.adopt(at(tx, file, { resourceId: 'sqlite:account' }), (pool) => pool.end())
  stack.defer(() => tx.close())
  await eventually(async () => {
    const { items } = await api<{ items: { name: string; state: string }[] }>(
      'GET /tx/transactions',
    )
    const states = Object.fromEntries(items.map(({ name, state }) => [name, state]))
    // The open one times out a day after it began.
    const isOpen = states['open'] === 'active'
    const open = isOpen ? 'active' : 'rolledBack'
    assert.deepEqual(states, { open, commit: 'committed', rollback: 'rolledBack' })
    const accounts = file.prepare('SELECT id, balance FROM account').all()
    const balances = Object.fromEntries(accounts.map(({ id, balance }) => [id, balance]))
    assert.deepEqual(balances, { open: isOpen ? 70 : 100, commit: 70, rollback: 100 })
    const undoLogs = file.prepare('SELECT xid FROM undo_log WHERE log_status = 0').all()
    assert.equal(undoLogs.length, isOpen ? 1 : 0)
  })
})
