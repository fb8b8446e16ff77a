/** Consumers under a limit, beside jobs. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { until } from '@settee/test-support/until'
import { consume, createApp, defineLimit, jobs, producer, schedule, topic } from './index.ts'
import { testApp } from './testing.ts'

const payouts = topic<string>('payouts')

it('a consumer shares a limit with a job, and its wait uses neither its attempt nor its time', async () => {
  const limit = defineLimit('bank', { concurrency: 1 })
  const { promise: mayEnd, resolve } = Promise.withResolvers<void>()
  const seen: string[] = []
  const app = createApp({ name: 'shop' })
    .use(schedule('statement', { limit }, () => (seen.push('job'), mayEnd)))
    .use(
      consume(payouts, (_, { attempt }) => seen.push(`attempt ${attempt}`), {
        limit,
        maxAttempts: 1,
        timeoutMs: 1000,
      }),
    )
  await using test = await testApp(app)
  await jobs(test.app.context).enqueue('statement')
  await until(() => seen.length === 1)
  await producer(test.app.context).send(payouts, 'ada')
  await test.advance(40_000)
  assert.deepEqual(seen, ['job'])
  resolve()
  await until(() => seen.length === 2)
  assert.deepEqual(seen, ['job', 'attempt 1'])
})

it('a key with a backlog keeps to its rate, and does not hold up other keys', async () => {
  const limit = defineLimit('bank', { ratePerKey: { count: 2, periodMs: 10_000 } })
  const seen: string[] = []
  const handle = (tenant: string, { attempt }: { attempt: number }) => seen.push(tenant + attempt)
  const options = { limit, limitKey: (tenant: string) => tenant, concurrency: 2 }
  await using test = await testApp(
    createApp({ name: 'shop' }).use(consume(payouts, handle, options)),
  )
  for (const tenant of 'aaaaaaab') await producer(test.app.context).send(payouts, tenant)
  await test.advance(5000)
  assert.deepEqual(seen, ['a1', 'a1', 'b1'])
  await test.advance(40_000)
  assert.deepEqual(seen.slice(3), ['a1', 'a1', 'a1', 'a1', 'a1'])
})

it('a stop hands a waiting message to the next process at once', async () => {
  const limit = defineLimit('bank', { rate: { count: 1, periodMs: 60_000 } })
  const attempts: number[] = []
  const worker = () =>
    createApp({ name: 'bank' }).use(
      consume(payouts, (_, { attempt }) => attempts.push(attempt), { limit }),
    )
  await using test = await testApp(createApp({ name: 'shop' }))
  const first = await test.add(worker())
  for (const tenant of 'ab') await producer(test.app.context).send(payouts, tenant)
  await test.advance(1000)
  await first.stop()
  await test.add(worker())
  await test.advance(61_000)
  assert.deepEqual(attempts, [1, 1])
})

it('limitKey needs a limit', () => {
  assert.throws(() => consume(payouts, () => {}, { limitKey: String }), /limitKey needs/)
})
