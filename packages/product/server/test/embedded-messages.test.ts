// covers: server boot
/** What an embedded control plane advises is what its user has to type. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ask } from '@settee/boot/internal/testing'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'

test('the log, the incidents and the errors of the API name the flags with their prefix', async (t) => {
  const script = `
    import { createApp } from '${new URL('../src/application.ts', import.meta.url).href}'
    const embeddedSettings = {
      'http.port': 0, 'mq.min-free': '1000000GiB',
      'xxl.enabled': true, 'xxl.port': 0, 'xxl.token': 'default_token',
    }
    await createApp({ name: 'shop', embedded: process.argv[1], embeddedSettings }).start()`
  const child = startNode(t, ['--input-type=module', '--eval', script, createTemporaryFolder(t)])
  const started = /console at (http:[\d/.:]+)"/
  const [, url] = started.exec(await child.waitFor(started, 'stderr'))!
  const read = async (path: string) => (await ask(url!, `/api/v1/${path}`)).text
  assert.match(await read('login/users'), /start with --embedded\.login\.enabled/)
  await ask(url!, '/api/v1/mq/topics/orders/declare', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{"by":"ada","values":{}}',
  })
  await until(async () => (await read('system/incidents')).includes('--embedded.mq.min-free'), {
    intervalMs: 200,
  })
  assert.doesNotMatch(await read('system/incidents'), /--mq/)
  await child.waitFor(/--embedded\.xxl\.token is the publicly known/, 'stderr')
})
