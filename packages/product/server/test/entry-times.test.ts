import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { createApp } from '@settee/boot'
import { freePort } from '@settee/databases/free-port'
import { defineSaga, orchestrate, sagas } from '@settee/saga'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { Site } from './actions/row.ts'

const outageMs = 3000

test('the entries of a saga have their true times after a request has waited for a restart', async () => {
  await using stack = new AsyncDisposableStack()
  const settings = {
    data: createTemporaryFolder(stack),
    'http.port': await freePort(),
    'mq.min-free': 0,
  }
  const first = await Site.start(stack, settings)
  const stopped = Promise.withResolvers<void>()
  const pay = defineSaga<number>('pay')
    .step('reserve', { run: () => stopped.promise, compensate() {} })
    .step('charge', { run() {}, compensate() {} })
  const app = await createApp({ name: 'bank' })
    .use(orchestrate(pay))
    .start({ argv: [`--url=${first.url}`] })
  await sagas(app.context).start(pay, 1, { id: 'one' })
  await until(
    async () => (await first.call('saga.show', { saga: 'pay', id: 'one' })).status === 'running',
  )
  await first.plane.stop()
  stopped.resolve()
  await setTimeout(outageMs)
  const site = await Site.start(stack, settings)
  stack.defer(() => app.stop())
  const entries = await until(async () => {
    const found = await site.call('system.find', { key: 'one' })
    return found.some(({ message }) => message === 'saga succeeded') && found
  })
  const aheadMs = Math.max(...entries.map(({ at }) => at)) - Date.now()
  assert.ok(aheadMs < outageMs / 2, `the last entry is ${aheadMs} ms in the future`)
})
