import assert from 'node:assert/strict'
import { it } from 'node:test'
import { defineLimit, type Limit } from '../../protocol/limit.ts'
import { Arbiter, type ClaimUpdate } from './arbiter.ts'

/** Returns a function that reports updates at a time, and returns the ids of the offers. */
function connect(numbers: Omit<Limit, 'name'>, arbiter = new Arbiter()) {
  const { unsent } = arbiter.open(0)
  const limit = defineLimit('bank', numbers)
  const base = {
    id: 0,
    phase: 'waiting',
    limit,
    statedAt: 0,
    key: '',
    priority: 5,
    source: '',
  } as const
  return (nowMs: number, ...changes: Partial<ClaimUpdate>[]): number[] => {
    const updates = changes.map((one) => ({ ...base, ...one }))
    arbiter.apply(0, { updates, stalledJobs: [], isComplete: true }, nowMs)
    arbiter.makeOffers(1, nowMs)
    const ids = Array.from(unsent, ({ id }) => id)
    unsent.clear()
    return ids
  }
}

it('an offer that is taken late counts towards the rate from its start', () => {
  const report = connect({ perSecond: 0.5 })
  assert.deepEqual(report(0, { id: 1 }, { id: 2 }), [1])
  assert.deepEqual(
    [report(3000), report(4000, { id: 1, phase: 'held' }), report(5999), report(6000)],
    [[], [], [], [2]],
  )
})

it('after a restart, a rate waits for the starts that it has forgotten', () => {
  const report = connect({ perSecond: 5 }, Object.assign(new Arbiter(), { restartedMs: 0 }))
  assert.deepEqual([report(999, { id: 1 }), report(1000)], [[], [1]])
})

it('the numbers that were stated last apply to all claims', () => {
  const report = connect({ perKey: 1 })
  assert.deepEqual(report(0, { id: 1 }, { id: 2 }, { id: 3 }), [1])
  assert.deepEqual(
    report(0, { id: 4, key: 'b', statedAt: 1, limit: { name: 'bank', perKey: 2 } }),
    [2, 4],
  )
  assert.deepEqual(report(0, { id: 3 }, { id: 1, phase: 'ended' }), [3])
})

it('within a key, priority comes first, and a returned offer keeps its place', () => {
  const report = connect({ concurrency: 1 })
  assert.deepEqual(report(0, { id: 1 }, { id: 2 }, { id: 3, priority: 9 }), [3])
  assert.deepEqual([report(0, { id: 3, phase: 'ended' }), report(0, { id: 1 })], [[1], [1]])
})

it('a key with 10,000 claims delays another by one turn, and nothing is left afterwards', () => {
  const arbiter = new Arbiter()
  const report = connect({ concurrency: 1 }, arbiter)
  const order = report(0, ...Array.from({ length: 10_000 }, (_, id) => ({ id })))
  report(0, { id: 10_000, key: 'small' })
  for (const id of order) order.push(...report(0, { id, phase: 'ended' }))
  assert.deepEqual([order.length, order.indexOf(10_000)], [10_001, 2])
  arbiter.sweep(0, 0)
  assert.equal(arbiter.queues.size, 0)
})

it('an invalid limit is refused', () => {
  const code = 'SETTEE_JOB_BAD_OPTION'
  // prettier-ignore
  const invalid = [
    undefined, {}, { concurrency: 0 }, { perKey: null }, { perKey: '1' }, { perSecond: 1.5 },
    { perSecond: 0.001 }, { perSecond: NaN }, { concurrency: Infinity }, { perMinute: 1 },
    { rate: 5 }, { rate: [] }, { rate: null }, { rate: { count: 5 } }, { ratePerKey: [{ count: 0, periodMs: 1 }] },
    { rate: { count: 1, periodMs: 4e10 } }, { rate: { count: 1, periodMs: 1, per: 'day' } },
  ]
  for (const options of invalid)
    assert.throws(() => defineLimit('bank', options as never), { code })
  assert.throws(() => defineLimit('a bank', { perKey: 1 }), { code })
})

it('a new leader of a partition frees the permits that it does not report again', () => {
  const arbiter = new Arbiter()
  assert.deepEqual(connect({ concurrency: 1 }, arbiter)(0, { id: 1, phase: 'held' }, { id: 2 }), [])
  assert.deepEqual(connect({ concurrency: 1 }, arbiter)(0, { id: 2 }), [2])
})

it('an offer is not sent if its claim has ended meanwhile', () => {
  const arbiter = new Arbiter()
  const report = connect({ perSecond: 1 }, Object.assign(arbiter, { restartedMs: 0 }))
  assert.deepEqual(report(0, { id: 1 }, { id: 2 }), [])
  arbiter.makeOffers(1, 1000)
  assert.deepEqual(report(1000, { id: 1, phase: 'ended' }), [2])
})
