import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { defineContract, method, Secret } from '@settee/kit'
import { serve } from '@settee/rpc'
import { until } from '@settee/test-support/until'
import { startEnvironment } from '../../test/support/runtime.ts'

test('server-sent events', async (t) => {
  const { startRuntime, startApp } = await startEnvironment(t)
  let source!: ServerResponse
  const server = createServer(({ url }, response) => {
    if (url !== '/events') return void response.writeHead(404).end('unknown')
    source = response.writeHead(200, { 'content-type': 'text/event-stream' })
    source.flushHeaders()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  await startRuntime('news', {
    app: { host: '127.0.0.1', port, protocol: 'http', token: new Secret('') },
  })
  const { request } = await startRuntime('shop')
  const get = (path: string, id = 'news') =>
    request('GET', `/v1.0/invoke/${id}/method/${path}`, undefined, {
      accept: 'text/event-stream',
      connection: 'keep-alive',
    })
  await until(async () => (await (await get('other')).text()) === 'unknown')

  await t.test('each event arrives before the next is written', async () => {
    const reader = (await get('events')).body!.getReader()
    for (const event of ['data: 1\n\n', 'data: é\n\n']) {
      source.write(event)
      assert.equal(Buffer.from((await reader.read()).value!).toString(), event)
    }
    source.end()
    assert.equal((await reader.read()).done, true)
  })

  await t.test('if either side breaks off, the other notices', async () => {
    const broken = await get('events')
    source.destroy()
    await assert.rejects(broken.text())
    await (await get('events')).body!.cancel()
    await until(() => source.destroyed)
  })

  await t.test('reserved paths stay reserved', async () => {
    assert.equal((await get('dapr/subscribe')).status, 403)
  })

  await t.test('a runtime that cannot stream sends the whole body', async () => {
    const old = defineContract(
      'settee.runtime.Application',
      { invoke: method<object, object>() },
      { uniqueId: 'old' },
    )
    const invoke = () => ({ status: 200, headers: {}, body: Buffer.from('whole') })
    await startApp(createApp({ name: 'old' }).use(serve(old, { invoke })))
    await until(async () => (await (await get('events', 'old')).text()) === 'whole')
  })
})
