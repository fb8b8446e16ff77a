/**
 * The data, flags and routes of 0157875. That release had only transactions and the registry, and
 * no OpenAPI document, so its fixture has a form of its own:
 *
 *     data.tar.gz   a folder whose server was killed, and the application's SQLite file. Three
 *                   transactions (open, commit, rollback) have each taken 30 from an account of 100.
 *     record.json   what 0157875 answered on that folder: values for transactions, else field names
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import { at } from '@settee/at/sqlite'
import { createRegistryClient } from '@settee/registry'
import { createRpcClient, createRpcServer, defineContract, method } from '@settee/rpc'
import { createTx } from '@settee/tx'
import { findDifferences } from '../src/data/responses.ts'
import { anyPorts, createApi, eventually, startControlPlane } from '../src/processes.ts'
import { createTemporaryFolder, folderOf, readJson, unpackFixture } from '../src/releases.ts'

const release = '0157875'
const record = readJson<{ responses: Record<string, unknown>; fields: Record<string, string[]> }>(
  join(folderOf(release), 'record.json'),
)

test('a folder of 0157875 opens, answers on the old routes, and finishes its transactions', async () => {
  await using stack = new AsyncDisposableStack()
  const folder = stack.use(unpackFixture(release, 'data.tar.gz')).path
  const server = stack.use(
    await startControlPlane(['server', `--data=${join(folder, 'data')}`, ...anyPorts]),
  )
  const api = createApi(server.url, undefined, '')
  for (const [path, recorded] of Object.entries(record.responses)) {
    assert.deepEqual(findDifferences(recorded, await api(`GET ${path}`), path), [])
  }

  await serveAndCallInventory(stack, server.addressOf('registry'))
  for (const [path, fields] of Object.entries(record.fields)) {
    await eventually(async () => {
      const present = fieldsOf(await api(`GET ${path}`))
      assert.deepEqual(
        fields.filter((field) => !present.includes(field)),
        [],
        `${path} lacks fields`,
      )
    })
  }
  const events = await fetch(`${server.url}/api/v1/events?topics=overview,services,transactions`)
  await events.body!.cancel()
  assert.equal(events.status, 200)

  const file = new DatabaseSync(join(folder, 'account.sqlite'))
  const tx = createTx({ applicationId: 'account', address: server.addressOf('tx') })
  stack.adopt(at(tx, file, { resourceId: 'sqlite:account' }), (pool) => pool.end())
  stack.defer(() => tx.close())
  await eventually(async () => {
    const { items } = await api<{ items: { name: string; state: string }[] }>(
      'GET /api/v1/transactions',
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

for (const form of ['flags', 'variables']) {
  test(`all ten options of 0157875 still work as ${form}`, async () => {
    using folder = createTemporaryFolder()
    const token = 'a-made-up-token-of-32-characters'
    const options = Object.entries({
      data: folder.path,
      'allow-remote': 'true',
      'http.host': '127.0.0.1',
      'http.port': '0',
      'http.console': 'false',
      'http.token': token,
      'registry.host': '127.0.0.1',
      'registry.port': '0',
      'tx.host': '127.0.0.1',
      'tx.port': '0',
    })
    const flags = options.map(([name, value]) => `--${name}=${value}`)
    const variables = options.map(([name, value]) => [
      `SETTEE_${name.toUpperCase().replaceAll(/\W/g, '_')}`,
      value,
    ])
    await using server = await startControlPlane(
      ['server', '--observe.port=0', ...(form === 'flags' ? flags : [])],
      { env: form === 'flags' ? {} : Object.fromEntries(variables) },
    )
    await assert.rejects(createApi(server.url)('GET /overview'), /answered 401/)
    const { dataDir } = await createApi(server.url, token)<{ dataDir: string }>('GET /overview')
    assert.equal(dataDir, folder.path)
  })
}

/** Gives the registry a service with one endpoint and one subscriber, as in the record. */
async function serveAndCallInventory(stack: AsyncDisposableStack, address: string): Promise<void> {
  const contract = defineContract('shop.Inventory', { count: method<object, number>() })
  const registry = createRegistryClient({ application: 'inventory', address })
  stack.defer(() => registry.close())
  const server = createRpcServer({ application: 'inventory', registry })
  stack.defer(() => server.stop())
  server.serve(contract, { count: () => 1 })
  await server.start()
  const client = createRpcClient({ application: 'orders', registry, connectWaitMs: 60_000 })
  stack.defer(() => client.close())
  await eventually(() => client.client(contract).count({}))
}

/** Such as `items` and `items.xid`. */
function fieldsOf(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(fieldsOf)
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([name, inner]) => [
    name,
    ...fieldsOf(inner).map((field) => `${name}.${field}`),
  ])
}
