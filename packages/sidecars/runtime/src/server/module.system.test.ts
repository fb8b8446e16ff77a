import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { connectedInstancesOf } from '@settee/config/internal/module'
import { queueSettings } from '@settee/mq'
import { log } from '@settee/observe/log'
import { jobSettings } from '@settee/scheduler'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { functionModule } from '@settee/test-support/wasm-function'
import { startEnvironment } from '../../test/support/runtime.ts'
import type { RuntimeList } from '../api.ts'
import { RuntimeInstance, runtimeModule } from '../module.ts'
import { renderList } from '../render.ts'
import { runtimeServer } from './module.ts'

test('the control plane shows what a runtime reports, and raises its incidents', async (t) => {
  const { controlPlane, url, startApp } = await startEnvironment(t)
  const dir = createTemporaryFolder(t)
  const path = join(dir, 'price.wasm')
  writeFileSync(path, functionModule({ id: 'price' }))
  const resource = (name: string, type: string, values: Record<string, string>) => {
    const metadata = Object.entries(values).map(([key, value]) => ({ name: key, value }))
    const document = { apiVersion: 'v1', kind: 'Component', metadata: { name } }
    return JSON.stringify({ ...document, spec: { type, version: 'v1', metadata } })
  }
  const resources = [
    resource('price', 'function.wasm', { path, reloadInterval: '20ms', timeout: '60s' }),
    ...Array.from({ length: 60 }, (_, at) =>
      resource(`env${at}`, 'secretstores.local.env', { prefix: 'hunter2' }),
    ),
  ]
  writeFileSync(join(dir, 'all.yaml'), resources.join('\n---\n'))
  const modules = [log, queueSettings, jobSettings, dynamicSettings, runtimeModule([])]
  const shop = await startApp(createApp({ name: 'shop' }).use(modules), [
    '--log.level=off',
    '--runtime.http-port=0',
    '--runtime.grpc-port=0',
    `--runtime.resources-path=${join(dir, 'all.yaml')}`,
  ])
  const runtime = shop.context.modules
    .map(({ instance }) => instance)
    .find((instance) => instance instanceof RuntimeInstance)!
  const server = controlPlane.context.modules.find(({ module }) => module === runtimeServer)!
  const fetchList = async (query = '') =>
    (await (await fetch(`${url}/api/v1/runtime/runtimes${query}`)).json()) as RuntimeList
  const incidents = () => server.instance.incidents!()

  writeFileSync(path, 'not a module')
  const refusal = await until(() => incidents()[0])
  assert.equal(refusal.kind, 'functionRefused')
  assert.match(refusal.message, /"price" of "shop" at .* keeps its previous version/)
  const list = await fetchList('?name=SHO')
  const { state, report } = list.runtimes[0]!
  assert.deepEqual([state, report!.components.length], ['starting', 50])
  assert.equal(report!.omittedCount, runtime.runtime.config.components.length - 50)
  assert.doesNotMatch(JSON.stringify(runtime.report()), /hunter2/)
  assert.match(renderList(list), /price\.wasm .*\n.* the file was refused/)
  assert.deepEqual((await fetchList('?name=bank')).runtimes, [])
  assert.equal((await fetchList('/shop')).runtimes.length, 1)
  assert.equal((await fetch(`${url}/api/v1/runtime/runtimes/sho`)).status, 404)

  // These reports are checked in the same turn, before the runtime can send its next one.
  const { instance } = connectedInstancesOf(controlPlane.context).find(
    (one) => one.instance.name === 'shop',
  )!
  const kindsAfter = (changes: object) => {
    server.instance.onReport!({ ...report, ...changes }, instance)
    return incidents().map(({ kind }) => kind)
  }
  const late = { uptimeMs: 121_000, functions: [] }
  assert.deepEqual(kindsAfter(late), ['notReady'])
  assert.deepEqual(kindsAfter({ ...late, phase: 'ready' }), [])
  assert.deepEqual(kindsAfter({ ...late, appAddress: 'x'.repeat(501) }), [])

  const functions = [{ ...report!.functions[0]!, id: '\u001B[2J' }]
  const hostile = { ...list.runtimes[0]!, name: '\u001B[2J', report: { ...report!, functions } }
  assert.ok(!renderList({ runtimes: [hostile], omittedCount: 0 }).includes('\u001B[2J'))

  await shop.stop()
  await until(async () => (await fetchList()).runtimes.length === 0)
})
