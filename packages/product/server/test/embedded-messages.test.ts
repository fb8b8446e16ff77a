/** What an embedded control plane advises is what its user has to type. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { ask } from '@settee/test-support/http-client'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'

async function startShop(t: TestContext, settings: object) {
  const script = `
    import { createApp } from '${new URL('../src/application.ts', import.meta.url).href}'
    const embeddedSettings = ${JSON.stringify({ 'http.port': 0, ...settings })}
    await createApp({ name: 'shop', embedded: process.argv[1], embeddedSettings }).start()`
  const child = startNode(t, ['--input-type=module', '--eval', script, createTemporaryFolder(t)])
  const started = /console at (http:[\d/.:]+)"/
  const log = await child.waitFor(started, 'stderr')
  return { log, url: started.exec(log)![1]! }
}

test('the log names the flags with their prefix', async (t) => {
  const { log } = await startShop(t, { 'login.enabled': true })
  assert.match(log, /start with --embedded\.login\.admin-password-file/)
})

test('incidents and errors of the API name the flags with their prefix', async (t) => {
  const { url } = await startShop(t, { 'mq.min-free': '1000000GiB' })
  const read = async (path: string) => (await ask(url, `/api/v1/${path}`)).text
  assert.match(await read('login/users'), /start with --embedded\.login\.enabled/)
  await ask(url, '/api/v1/mq/topics/orders/declare', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{"by":"ada","values":{}}',
  })
  await until(async () => (await read('system/incidents')).includes('--embedded.mq.min-free'), {
    intervalMs: 200,
  })
  assert.doesNotMatch(await read('system/incidents'), /--mq/)
})
