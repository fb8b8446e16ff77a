/** The mounted console below a prefix, and behind the application's plugins for response headers. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setteeFastify } from '@settee/http/fastify'
import { setteeHono } from '@settee/http/hono'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp } from '@settee/test-support/owner'
import Fastify from 'fastify'
import { Hono } from 'hono'
import { createApp } from '../src/index.ts'

test('Fastify: the headers of hooks are sent, but the console keeps its own policy', async (t) => {
  const embedded = createTemporaryFolder(t)
  const fastify = Fastify({ pluginTimeout: 0 })
  onCleanUp(t, () => fastify.close())
  fastify.addHook('onRequest', async (_request, reply) => {
    reply.raw.setHeader('content-security-policy', "default-src 'none'")
    void reply.headers({
      'strict-transport-security': 'max-age=600',
      'set-cookie': 'sid=renewed',
      'cache-control': 'public',
    })
  })
  await fastify.register(
    async (scope) => {
      await scope.register(setteeFastify, {
        app: createApp({ name: 'shop', embedded, embeddedSettings: { 'http.port': 0 } }),
        start: { env: {}, argv: ['--log.level=off'] },
        console: { path: '/admin/settee', authorize: () => ({ name: 'ada', role: 'viewer' }) },
      })
    },
    { prefix: '/admin' },
  )
  const page = await fetch(`${await fastify.listen({ port: 0, host: '127.0.0.1' })}/admin/settee`)
  const html = await page.text()
  assert.equal(page.status, 200, html)
  const inlineHash = hash('sha256', /<script>(.*?)<\/script>/s.exec(html)![1]!, 'base64')
  assert.ok(page.headers.get('content-security-policy')!.includes(inlineHash))
  const script = await fetch(new URL(/ src="(.+?)"/.exec(html)![1]!, page.url), { method: 'HEAD' })
  assert.equal(script.status, 200)
  assert.match(page.headers.get('content-security-policy')!, /^default-src 'self';/)
  assert.doesNotMatch(page.headers.get('cache-control')!, /public/)
  assert.equal(page.headers.get('strict-transport-security'), 'max-age=600')
  assert.deepEqual(page.headers.getSetCookie(), ['sid=renewed'])
})

test("Hono: the headers of middleware are sent, and do not replace the login's cookie", async (t) => {
  const password = 'the first way in'
  const passwordFile = join(createTemporaryFolder(t), 'password')
  writeFileSync(passwordFile, password)
  const running = await createApp({
    name: 'shop',
    embedded: createTemporaryFolder(t),
    embeddedSettings: {
      'http.port': 0,
      'login.enabled': true,
      'login.admin-password-file': passwordFile,
    },
  }).start({ argv: ['--log.level=off'] })
  onCleanUp(t, () => running.stop())
  const adapter = setteeHono({ context: running.context, console: { path: '/settee' } })
  // Hono keeps headers elsewhere once a middleware, such as `cors`, has read the response.
  for (const readsResponse of [true, false]) {
    const app = new Hono().use((hono, next) => {
      if (readsResponse) hono.res.headers.set('vary', 'origin')
      hono.header('set-cookie', 'sid=renewed')
      hono.header('cache-control', 'public')
      return next()
    })
    const response = await app.use(adapter).request('/settee/api/login/cookie', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ name: 'admin', password }),
    })
    assert.equal(response.status, 200, await response.text())
    const names = response.headers.getSetCookie().map((cookie) => cookie.split('=')[0])
    assert.deepEqual(names, ['sid', 'settee-console-session'])
    assert.doesNotMatch(response.headers.get('cache-control')!, /public/)
  }
})
