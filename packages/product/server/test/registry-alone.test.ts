/** Tests a control plane that runs only the registry, and the registry's HTTP API with a login. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { createApp as createBareApp, http, type App, type RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { defineContract, method } from '@settee/kit'
import { client, serve } from '@settee/rpc'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { createApp } from '../src/application.ts'
import { restoreBackup } from '../src/backup/restore.ts'
import { takeOffline, takeOnline } from '../src/backup/take.ts'
import { createControlPlane, registryServices } from '../src/index.ts'
import { loginSettings, urlOf, Visitor } from './support/login.ts'
import { call, quiet, startPair } from './support/nodes.ts'

const instance = 'v1/discovery/services/stock/instances/10.0.0.7:80'
const drain = { application: 'stock', address: '10.0.0.7:80', force: true }
const createAlone = (): App => createControlPlane({ only: 'registry' })

const warmIn = (data: string) => ({ settings: { data, 'registry.warm-up': 0 } })

test('a drain survives a restart, both kinds of backup, and the move to a complete control plane', async () => {
  await using stack = new AsyncDisposableStack()
  const [root, library] = [createTemporaryFolder(stack), createBareApp({ name: 'mine' })]
  const dir = join(root, 'data')
  const first = await startControlPlane(
    stack,
    library.use(registryServices).use(http({ port: 0 })),
    warmIn(dir),
  )
  assert.deepEqual(first.listeners.map(({ name }) => name).toSorted(), [
    'config',
    'http',
    'registry',
  ])
  await new Visitor(urlOf(first)).ask(instance, {}, 'PUT')
  await call(first, 'POST /registry/drain', drain)
  await writeFile(join(root, 'online.backup'), takeOnline(first.context))
  await first.stop()
  await writeFile(join(root, 'offline.backup'), takeOffline(dir, ''))
  for (const name of ['online', 'offline'])
    await restoreBackup(join(root, `${name}.backup`), join(root, name), '')
  const starts = [
    ...['data', 'online', 'offline'].map((name) => [createAlone(), name] as const),
    [createControlPlane(), 'data'] as const,
  ]
  for (const [app, name] of starts) {
    const plane = await startControlPlane(stack, app, warmIn(join(root, name)))
    assert.equal((await call<unknown[]>(plane, 'GET /registry/drains')).length, 1, name)
    await plane.stop()
  }
})

test('the folder of a complete control plane is refused and stays unchanged', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = createTemporaryFolder(stack)
  await (await startControlPlane(stack, createControlPlane(), warmIn(dir))).stop()
  const readFiles = () =>
    readdirSync(dir, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => [name, readFileSync(join(parentPath, name))])
  const files = readFiles()
  await assert.rejects(startControlPlane(stack, createAlone(), warmIn(dir)), {
    code: 'SETTEE_BOOT_FORGOTTEN_STATE',
  })
  assert.deepEqual(readFiles(), files)
})

test('a follower registers without a leader, and the journal of a complete cluster is refused', async () => {
  await using stack = new AsyncDisposableStack()
  const database = stack.adopt(await sharePostgres(), (one) => one.stop())
  const nodes = stack.use(new TestCluster(database.url, createAlone()))
  const [leader, follower] = await startPair(nodes, { ...quiet, 'registry.warm-up': '0' })
  assert.equal((await new Visitor(urlOf(follower)).ask(instance, {}, 'PUT')).status, 200)
  const countRequests = async (node: RunningApp) =>
    (await ask(urlOf(node), '/metrics')).text.match(/_count\{.*PUT.* 1$/gm)?.length ?? 0
  assert.deepEqual([await countRequests(leader), await countRequests(follower)], [0, 1])

  const complete = stack.use(new TestCluster(database.url, createControlPlane()))
  await (await complete.start(0, quiet)).stop()
  await assert.rejects(nodes.start(2, { ...quiet, journal: complete.url }), /without --only/)
})

test('applications call each other, and neither warn nor show missing modules as unreadable', async () => {
  await using stack = new AsyncDisposableStack()
  const plane = await startControlPlane(stack, createAlone(), warmIn(''))
  const contract = defineContract('shop.Stock', { count: method<null, number>() })
  const argv = ['--url', urlOf(plane), '--observe.metrics-every=50ms', '--log.level=info']
  const app = createApp({ name: 'stock' }).use(serve(contract, { count: () => 7 }))
  const { context } = stack.adopt(await app.start({ argv }), (running) => running.stop())
  const lines: string[] = []
  const log = context.modules.find((running) => running.instance.log)!.instance.log!
  log.onLine!(({ level, message }) => lines.push(`${level} ${message}`))
  assert.equal(await client(context, contract, { prefersLocal: false }).count(null), 7)
  await until(() => lines.length > 0)
  assert.match(lines.join('\n'), /^info the control plane stores no traces[^\n]*$/)
  const shown = await call<{ unreadable: unknown }>(plane, 'GET /application/applications/stock')
  assert.deepEqual(shown.unreadable, [])
  assert.match((await ask(urlOf(plane), '/api/v1/tx/overview')).text, /not run the module \\"tx/)
  await assert.rejects(context.controlPlane.addressOf('tx')(), /without --only/)
})

test('with a login, the shared token registers an instance, and a viewer only reads', async () => {
  await using stack = new AsyncDisposableStack()
  const settings = { ...loginSettings(stack), 'registry.warm-up': '0' }
  const stranger = new Visitor(
    urlOf(await startControlPlane(stack, createControlPlane(), { settings })),
  )
  const service = new Visitor(stranger.url, { authorization: `Bearer ${settings.token}` })
  const viewer = await (await stranger.logIn()).add('vera', 'viewer')
  const statusesOf = async (visitor: Visitor) => [
    (await visitor.ask(instance, {}, 'PUT')).status,
    await visitor.status('v1/discovery/services/stock'),
    (await visitor.ask(instance, undefined, 'DELETE')).status,
  ]
  assert.deepEqual(await statusesOf(service), [200, 200, 200])
  assert.deepEqual(await statusesOf(viewer), [403, 200, 403])
  assert.deepEqual(await statusesOf(stranger), [401, 401, 401])
})
