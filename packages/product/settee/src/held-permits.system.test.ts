/** Permits for handlers that the scheduler does not run, over real connections. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { permitSourceOf } from '@settee/scheduler/internal/permits'
import { until } from '@settee/test-support/until'
import { createApp, defineLimit } from './index.ts'
import { testApp } from './testing.ts'

it('a permit lasts while virtual time passes, and its process frees it when it stops', async () => {
  await using test = await testApp(createApp({ name: 'shop' }))
  const limit = defineLimit('bank', { concurrency: 1 })
  const other = await test.add(createApp({ name: 'mail' }))
  const permit = await permitSourceOf(other.context).acquire(limit, '')
  let isGranted = false
  const next = permitSourceOf(test.app.context).acquire(limit, '')
  void next.then(() => (isGranted = true))
  await test.advance(70_000)
  await test.jump(86_400_000)
  assert.deepEqual([isGranted, permit.signal.aborted], [false, false])
  await other.stop()
  assert.equal((await next).signal.aborted, false)
})

it('a rate follows the virtual time', async () => {
  await using test = await testApp(createApp({ name: 'shop' }))
  const limit = defineLimit('bank', { ratePerKey: { count: 2, periodMs: 10_000 } })
  const source = permitSourceOf(test.app.context)
  const started: string[] = []
  for (const key of 'aaab') {
    void source.acquire(limit, key).then((permit) => {
      started.push(key)
      permit.release()
    })
  }
  await until(() => started.length === 3)
  await test.advance(9000)
  assert.deepEqual(started.toSorted(), ['a', 'a', 'b'])
  await test.advance(1000)
  await until(() => started.length === 4)
})
