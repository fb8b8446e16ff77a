/** The outbox of `settee runtime run`, which is killed while transactions are on their way. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { producer, topic } from '@settee/mq'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { component, startEnvironment } from './support/runtime.ts'

const command = fileURLToPath(new URL('../../../product/settee/bin/settee.js', import.meta.url))
const resources = `
apiVersion: dapr.io/v1alpha1
kind: Component
metadata: { name: bus }
spec: { type: pubsub.settee, version: v1 }
---
apiVersion: dapr.io/v1alpha1
kind: Component
metadata: { name: db }
spec:
  type: state.settee
  version: v1
  metadata:
    - { name: outboxPublishPubsub, value: bus }
    - { name: outboxPublishTopic, value: saved }
`
const kills = 4
const writers = 24

test('after kills, each stored key has one event, and no other key has one', async (t) => {
  const folder = createTemporaryFolder(t)
  writeFileSync(`${folder}/components.yaml`, resources)
  const processes = new AsyncDisposableStack()
  t.after(() => processes.disposeAsync())
  const { url, startRuntime, startHttpApp } = await startEnvironment(t)
  const events: string[] = []
  const { address: app } = await startHttpApp(
    ({ body }) => (events.push((JSON.parse(String(body)) as { data: string }).data), {}),
    () => ({ body: [{ pubsubname: 'bus', topic: 'saved', route: '/' }] }),
  )
  const components = [component('bus', 'pubsub.settee')]
  const { runtime: audit } = await startRuntime('audit', { app, components })

  async function launch() {
    const flags = ['--app-id=shop', `--url=${url}`, `--resources-path=${folder}`]
    const ports = ['--http-port=0', '--grpc-port=0']
    const child = startNode(
      processes,
      [command, 'runtime', 'run', ...flags, ...ports, '--log.level=error'],
      { stdio: ['ignore', 'pipe', 'inherit'], cwd: folder },
    )
    const output = await child.waitFor(/up and running/)
    return { child, store: `http://${/HTTP at (\S+)/.exec(output)![1]}/v1.0/state/db` }
  }

  const sent: string[] = []
  const acknowledged: string[] = []
  /** Resolves to false if the connection is lost. */
  async function write(store: string): Promise<boolean> {
    const key = `order-${sent.length}`
    sent.push(key)
    const operations = [{ operation: 'upsert', request: { key, value: key } }]
    const response = await post(`${store}/transaction`, { operations }).catch(() => undefined)
    if (response === undefined) return false
    assert.equal(response.status, 204)
    acknowledged.push(key)
    return true
  }

  for (let round = 0; round < kills; round++) {
    const { child, store } = await launch()
    const goal = acknowledged.length + 40 + 7 * round
    const writing = Array.from({ length: writers }, async () => {
      while (await write(store)) if (acknowledged.length === goal) await child.kill()
    })
    await Promise.all(writing)
  }

  const { store } = await launch()
  // This intent is due after all those of the killed runtimes.
  const last = { version: 1, store: 'db', marker: 'last', topic: 'saved', messages: [] }
  await producer(audit.ctx).send(topic('settee-outbox|shop'), last, { delayMs: 5000 })
  const patience = { timeoutMs: 90_000 }
  await until(async () => (await (await fetch(`${store}/last`)).text()) !== '', patience)
  const response = await post(`${store}/bulk`, { keys: sent })
  const items = (await response.json()) as { key: string; data?: string }[]
  const stored = items.filter(({ key, data }) => data === key).map(({ key }) => key)
  await until(() => stored.every((key) => events.includes(key)), patience)
  await write(store)
  await until(() => events.includes(sent.at(-1)!), patience)
  stored.push(sent.at(-1)!)

  assert.deepEqual(events.toSorted(), stored.toSorted())
  assert.ok(acknowledged.every((key) => stored.includes(key)))
  assert.ok(stored.length > acknowledged.length, 'no kill came between a write and its response')
  assert.ok(sent.length > stored.length, 'no kill came before a write')
})

function post(url: string, body: unknown): Promise<Response> {
  const headers = { 'content-type': 'application/json' }
  return fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
}
