import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until, untilWith } from './until.ts'

test('until returns the first truthy result, also with mocked timers', async (t) => {
  t.mock.timers.enable()
  let polls = 0
  assert.equal(await until(() => polls === 3 && 'done', { onPoll: () => polls++ }), 'done')
})

test('until fails with what it waited for', async () => {
  await assert.rejects(
    until(() => false, { what: 'the reply', timeoutMs: 0, intervalMs: 0 }),
    /not within 0 ms: the reply/,
  )
})

test('until repeats a check that throws only if asked to, and reports the last error', async () => {
  let count = 0
  const check = () => ++count === 3 || assert.fail(`check ${count}`)
  await assert.rejects(until(check), { message: 'check 1' })
  assert.equal(await until(check, { retriesErrors: true }), true)
  const options = { what: 'it', retriesErrors: true, timeoutMs: -1, explain: () => 'the log' }
  await assert.rejects(until(check, options), /: it\ncheck 4\nthe log$/)
})

test('the options of a call replace those of untilWith', async () => {
  const counts: number[] = []
  const wait = untilWith({ timeoutMs: -1, onPoll: (count) => counts.push(count) })
  await assert.rejects(
    wait(() => false),
    /not within/,
  )
  await wait(() => counts.length === 2, { timeoutMs: 60_000 })
  assert.deepEqual(counts, [1, 2])
})
