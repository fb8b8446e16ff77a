import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'
import { runWithContext, trackWork } from '@settee/kit'
import { Hono } from 'hono'
import { contextHeaders } from './request-context.ts'
import { createFetch, honoMiddleware, httpMiddleware } from './http.ts'
import {
  createObserver,
  describeContext,
  inPurchase,
} from '../../test/support/propagation/observer.ts'

const afterBody: RequestListener = (request, response) =>
  void request.resume().on('end', () => response.end(describeContext()))

async function listen(
  t: TestContext,
  join = httpMiddleware(),
  handle = afterBody,
): Promise<string> {
  const server = createServer((request, response) =>
    join(request, response, () => handle(request, response)),
  )
  runWithContext({ xid: 'around:1:1' }, () => server.listen(0, '127.0.0.1'))
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const stranger = { isPublic: true }
const anyContext = createObserver()
const crossings = [
  [
    'the whole context is propagated between trusted services',
    createFetch(anyContext),
    httpMiddleware(anyContext),
    'abc a:1:2 订单',
  ],
  [
    'nothing is sent to a public server',
    createFetch(anyContext, stranger),
    httpMiddleware(anyContext),
    'new - -',
  ],
  [
    'nothing is accepted from a public client',
    createFetch(anyContext),
    httpMiddleware(anyContext, stranger),
    'new - -',
  ],
  [
    'without a context only the xid is sent',
    createFetch(),
    httpMiddleware(anyContext),
    'new a:1:2 -',
  ],
  [
    'without a context only the xid is read',
    createFetch(anyContext),
    httpMiddleware(),
    '- a:1:2 -',
  ],
] as const

for (const [what, send, join, seen] of crossings) {
  test(what, async (t) => {
    const url = await listen(t, join)
    // So large that the end of the body arrives in a separate event. Inside a transaction, a POST
    // without the xid would be refused.
    const response = await inPurchase(() =>
      send(url, { method: 'OPTIONS', body: 'x'.repeat(2 ** 18) }),
    )
    assert.equal(await response.text(), seen)
  })
}

test('an invalid xid is ignored, and the transaction around the server is not inherited', async (t) => {
  const url = await listen(t)
  for (const xid of ['', 'x'.repeat(129)]) {
    assert.equal(await (await fetch(url, { headers: { TX_XID: xid } })).text(), '- - -')
  }
})

test('both sides have a span, which fails on an error status or a broken connection', async (t) => {
  const ctx = createObserver()
  const url = await listen(t, httpMiddleware(ctx), (request, response) => {
    const { status } = request.headers
    if (status === undefined) response.destroy()
    else response.writeHead(Number(status)).end()
  })
  const send = createFetch(ctx)
  await inPurchase(async () => {
    await send(new URL(url), { headers: [['status', '200']] })
    await send(new Request(url, { method: 'PUT', headers: { status: '404' } }))
    await send(url, new Request(url, { method: 'POST', body: 'a', headers: { status: '503' } }))
    await assert.rejects(send(url, { method: 'post' }), TypeError)
  })
  assert.deepEqual(await ctx.notes(8), [
    '0.1 client GET ok',
    '0.1 server GET ok',
    '0.2 client PUT 404',
    '0.2 server PUT ok',
    '0.3 client POST 503',
    '0.3 server POST 503',
    '0.4 client POST TypeError',
    '0.4 server POST aborted',
  ])
})

test('work that is still running fails the response, and is logged', async (t) => {
  const ctx = createObserver()
  const url = await listen(t, httpMiddleware(ctx), (_request, response) => {
    void trackWork('INSERT', new Promise(() => {}))
    response.end()
  })
  assert.equal((await inPurchase(() => createFetch()(url))).status, 500)
  assert.deepEqual(await ctx.notes(2), ['0 server GET 500', 'SETTEE_BOOT_NOT_AWAITED'])
})

test('Hono names spans by their route, and fails a handler that does not await a request', async (t) => {
  const ctx = createObserver()
  const silent = await listen(t, httpMiddleware(), () => {})
  const app = new Hono()
    .use(honoMiddleware(ctx))
    .get('/orders/:id', (hono) => hono.text(describeContext()))
    .get('/forget', (hono) => {
      void createFetch()(silent)
      return hono.text('done')
    })
    .onError((error, hono) => hono.text(error.message, 500))
  const headers = inPurchase(contextHeaders)
  assert.equal(await (await app.request('/orders/42', { headers })).text(), 'abc a:1:2 订单')
  assert.match(String(await ctx.notes(1)), /server GET \/orders\/:id ok$/)
  const forgotten = await app.request('/forget', { headers })
  assert.equal(forgotten.status, 500)
  assert.match(await forgotten.text(), /a:1:2: a request of fetch had not ended/)
})
