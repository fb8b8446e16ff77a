import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Isolation } from '@settee/kit/internal'
import type { Start } from '../../protocol/worker-api.ts'
import { WorkerSlots } from './worker-slots.ts'

/** The worker has three slots, and two for each handler. Tokens count from 1. */
function createSlots(...runs: (readonly [handler: string, isolation?: Isolation])[]) {
  const slots = new WorkerSlots()
  const handlers = Object.entries({ pay: '{}', mail: '{"timeoutMs":2000}' }).map(
    ([name, options]) => ({ name, concurrency: 2, options, payload: '' }),
  )
  slots.setProfile({ app: 'shop', zone: '', labels: [], ageMs: 0, concurrency: 3, handlers })
  for (const [i, [handler, isolation = 'none']] of runs.entries()) {
    const start = { token: i + 1, handler, payload: '', trace: '', key: '', results: [] }
    slots.waiting.set(i + 1, { start: start as unknown as Start, handler, isolation, sinceMs: 0 })
  }
  const take = (nowMs: number) => {
    const { starts, returned } = slots.take(nowMs)
    return { started: starts.map(({ token }) => token), returned }
  }
  return { slots, take }
}

it('runs start within the limits of the worker and its handlers, the oldest first', () => {
  const { slots, take } = createSlots(['pay'], ['pay'], ['pay'], ['mail'], ['mail'])
  assert.deepEqual(take(0), { started: [1, 2, 4], returned: [] })
  slots.running.delete(1)
  assert.equal(slots.hasRoom('mail', 0), false)
  assert.deepEqual(take(0), { started: [3], returned: [] })
})

it('a run is given back after a quarter of its timeout, or after five seconds', () => {
  const { take } = createSlots(['pay'], ['pay'], ['mail'], ['pay'], ['mail'])
  const returned = [499, 500, 4999, 5000].map((nowMs) => take(nowMs).returned)
  assert.deepEqual(returned, [[], [5], [], [4]])
})

it('a run of an unknown handler counts for every handler', () => {
  const { slots, take } = createSlots(['pay'], ['pay'])
  slots.running.set(9, { handler: undefined, isolation: 'none', sinceMs: 0 })
  assert.deepEqual(take(0).started, [1])
})

it('a run that must be alone waits for the running ones, and the waiting ones are given back', () => {
  const { slots, take } = createSlots(['mail'], ['pay', 'alone'])
  slots.running.set(9, { handler: 'pay', isolation: 'none', sinceMs: 0 })
  assert.deepEqual(take(0), { started: [], returned: [1] })
  slots.running.delete(9)
  assert.deepEqual(take(0), { started: [2], returned: [] })
  assert.equal(slots.hasRoom('mail', 0), false)
})

it('a workflow that gets no slot within a second starts as a decision run, which takes none', () => {
  const { slots, take } = createSlots(['pay'], ['pay'], ['mail'])
  const profile = { app: 'shop', zone: '', labels: [], ageMs: 0, concurrency: 1, handlers: [] }
  slots.setProfile({ ...profile, deciders: ['pay'] })
  assert.deepEqual(take(999).started, [1])
  const { starts } = slots.take(1000)
  assert.deepEqual(
    starts.map(({ token, isDecision }) => [token, isDecision]),
    [[2, true]],
  )
  assert.deepEqual([[...slots.running.keys()], [...slots.waiting.keys()]], [[1], [3]])
})
