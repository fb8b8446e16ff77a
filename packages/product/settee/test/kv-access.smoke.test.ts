/** Tests `settee kv serve` with the rules and tokens of a control plane. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { accessServer } from '@settee/access/internal/server'
import { http } from '@settee/boot'
import { config } from '@settee/config/internal/module'
import { freePort } from '@settee/databases/free-port'
import { connectKv } from '@settee/kv'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { startSettee } from './process.ts'

const denied = { code: 'SETTEE_ACCESS_DENIED' }

test('a node follows the rules and revocations of its control plane, and caches them', async (t) => {
  const stack = new AsyncDisposableStack()
  t.after(() => stack.disposeAsync())
  const [dir, url] = [createTemporaryFolder(stack), `raft://a=127.0.0.1:${await freePort()}`]
  const httpPort = await freePort()
  const planeStack = stack.use(new AsyncDisposableStack())
  const modules = [accessServer, config, http({ port: 0, acceptsApplications: true })]
  const site = await startControlPlane(planeStack, modules, {
    argv: ['--metrics-token=only-for-metrics'],
  })
  async function ask(path: string, fields?: object): Promise<Record<string, string>> {
    const response = await fetch(`${site.url}/api/v1/access${path}`, {
      headers: { connection: 'close', 'content-type': 'application/json' },
      ...(fields && { method: 'POST', body: JSON.stringify({ by: 'test', ...fields }) }),
    })
    assert.equal(response.status, 200, path)
    return (await response.json()) as Record<string, string>
  }
  const [order, other, own] = (await Promise.all(
    ['order', 'other', 'kv'].map((service) => ask('/tokens', { service })),
  )) as { token: string; id: string }[]
  await ask('/rules/test', { values: { keys: { 'orders/*': { write: ['order'] } } } })
  async function startNode(): Promise<() => Promise<unknown>> {
    const flags = [
      '--kv.name=a',
      `--kv.url=${url}`,
      `--data=${dir}`,
      `--http.port=${httpPort}`,
      `--kv.control-plane=${site.url}`,
    ]
    const env = { SETTEE_TOKEN: 'of-the-store', SETTEE_KV_CONTROL_PLANE_TOKEN: own!.token }
    const node = startSettee(['kv', 'serve', ...flags], { env })
    const stop = (): Promise<unknown> => (node.child.kill('SIGTERM'), node.ended)
    stack.defer(async () => {
      await stop()
    })
    await node.waitFor(/is ready/)
    return stop
  }
  const connect = async (token: string) =>
    stack.use(await connectKv(url, { token, timeoutMs: 60_000 }))
  const stopNode = await startNode()
  const scrape = async (path: string, token: string) => {
    const headers = { connection: 'close', authorization: `Bearer ${token}` }
    const response = await fetch(`http://127.0.0.1:${httpPort}${path}`, { headers })
    await response.text()
    return response.status
  }
  await until(async () => (await scrape('/metrics', 'only-for-metrics')) === 200)
  assert.equal(await scrape('/metrics', 'another'), 401)
  assert.equal(await scrape('/api/v1/incidents', 'only-for-metrics'), 401)
  const [orderKv, otherKv] = [await connect(order!.token), await connect(other!.token)]
  await orderKv.put('orders/1', 'a')
  await assert.rejects(otherKv.put('orders/1', 'b'), denied)
  await otherKv.put('news/1', 'b')
  const readDraft = async () => (await ask('/draft'))['yaml']!
  await until(async () => /news.*\n.*write: \[other\]/.test(await readDraft()))
  await ask(`/tokens/${other!.id}/revoke`, {})
  const refused = 'SETTEE_RAFT_REFUSED'
  await until(() =>
    otherKv.get('news/1').then(
      () => false,
      ({ code }) => code === refused,
    ),
  )

  await stopNode()
  await planeStack.disposeAsync()
  await startNode()
  await orderKv.put('orders/2', 'a')
  await assert.rejects((await connect('of-the-store')).put('orders/2', 'b'), denied)
  await assert.rejects(connect(other!.token), { code: refused })
})
