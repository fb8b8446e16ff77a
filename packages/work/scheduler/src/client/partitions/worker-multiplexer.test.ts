import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createManualClock, createSeededRandom } from '@settee/kit/internal'
import type { ShareAssignments, ShareJoin } from '../../protocol/partitions.ts'
import type { Assignments, Start } from '../../protocol/worker-api.ts'
import { WorkerMultiplexer } from './worker-multiplexer.ts'

const idle = { running: [], ending: [], isDraining: false }
const [endedToken, newToken] = [64, 128]

const startOf = (token: number) =>
  ({ token, handler: 'pay', payload: '', trace: '', key: '', results: [] }) as unknown as Start

const lateResponses: Record<string, Omit<Assignments, 'isUnknown'>> = {
  start: { starts: [startOf(endedToken), startOf(newToken)], stops: [] },
  stop: { starts: [startOf(newToken)], stops: [{ token: endedToken, why: 'cancelled' }] },
}

for (const [name, late] of Object.entries(lateResponses)) {
  it(`the worker gets no ${name} of an eager run that has ended while a poll was on its way`, async () => {
    const clock = createManualClock()
    const response = Promise.withResolvers<ShareAssignments>()
    const multiplexer = new WorkerMultiplexer({
      clock,
      random: createSeededRandom(1),
      shares: { join: async () => [], poll: () => response.promise },
      readMap: () => ({ count: 1, lastEarlyToken: 0, slots: [], spread: new Set() }),
    })
    const handlers = [{ name: 'pay', concurrency: 2, options: '{}', payload: '' }]
    await multiplexer.join({ app: 'a', zone: '', labels: [], ageMs: 0, concurrency: 2, handlers })
    const first = multiplexer.poll(idle)
    multiplexer.reserve('pay')!(endedToken)
    const outcome = { token: endedToken, kind: 'succeeded', text: '', traceId: '' } as const
    multiplexer.noteReport({ notes: [], outcomes: [outcome] })
    // The outcome is acknowledged, so the worker has forgotten the token.
    const second = multiplexer.poll(idle)
    await first
    response.resolve({ assignments: { isUnknown: false, ...late }, suspects: [], names: [] })
    assert.deepEqual(await second, { isUnknown: false, starts: [startOf(newToken)], stops: [] })
    multiplexer.reset()
    assert.equal(clock.pendingCount, 0)
  })
}

it('a late response to an earlier join does not bring back its profile', async () => {
  const joins: ShareJoin[] = []
  const lateResponse = Promise.withResolvers<string[]>()
  const multiplexer = new WorkerMultiplexer({
    clock: createManualClock(),
    random: createSeededRandom(1),
    shares: {
      join: async (request) => (joins.push(request) === 1 ? lateResponse.promise : []),
      poll: () => new Promise(() => {}),
    },
    readMap: () => ({ count: 2, lastEarlyToken: 0, slots: [], spread: new Set() }),
  })
  const profile = { app: 'a', zone: '', labels: [], ageMs: 0, concurrency: 2, handlers: [] }
  const handlers = [{ name: 'pay', concurrency: 2, options: '{}', payload: '' }]
  const earlier = multiplexer.join(profile)
  await multiplexer.join({ ...profile, handlers })
  lateResponse.resolve([])
  await earlier
  await multiplexer.poll(idle)
  multiplexer.reset()
  assert.deepEqual(joins.find(({ partition }) => partition === 1)?.profile.handlers, handlers)
})

it('an idle worker wakes only when its poll ends, however many partitions there are', async () => {
  const clock = createManualClock()
  const delaysMs: number[] = []
  const multiplexer = new WorkerMultiplexer({
    clock: {
      now: () => clock.now(),
      monotonic: () => clock.monotonic(),
      after: (delayMs, callback) => (delaysMs.push(delayMs), clock.after(delayMs, callback)),
    },
    random: createSeededRandom(1),
    shares: { join: async () => [], poll: () => new Promise(() => {}) },
    readMap: () => ({ count: 16, lastEarlyToken: 0, slots: [], spread: new Set() }),
  })
  await multiplexer.join({ app: 'a', zone: '', labels: [], ageMs: 0, concurrency: 2, handlers: [] })
  await multiplexer.poll(idle)
  const polling = multiplexer.poll(idle)
  clock.advance(1000)
  await polling
  assert.deepEqual(delaysMs, [1000])
})
