import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createManualClock, processLogger, Secret, systemRandom } from '@settee/kit'
import { jobError } from '../errors.ts'
import {
  maxPayloadBytes,
  maxResultBytesOf,
  maxShards,
  maxSmallPayloadBytes,
} from '../protocol/worker-api.ts'
import type { WorkerApi, Assignments, Report } from '../protocol/worker-api.ts'
import { createRefusal, isRefusal } from '../protocol/refusals.ts'
import { createListener, type ListenerHandlers } from '../server/listener.ts'
import { FrameLink } from './frame-link.ts'

const call = { job: 'pay', id: 'a', payload: '"订单"', trace: '{}', at: 1, delayMs: 2, priority: 3 }
const offer = { name: 'pay', concurrency: 2, options: '{}', payload: '1' }
const labels = [{ name: 'disk', value: 'fast' }]
const profile = { app: 'shop', zone: 'a', labels, ageMs: 7, concurrency: 4, handlers: [offer] }
const heldRuns = { running: [1], ending: [2 ** 40], isDraining: true }
const line = { at: 5, text: 'half' }
const note = { token: 1, traceId: 'f', done: 0, total: 2, linesBefore: 3, lines: [line] }
const report: Report = {
  notes: [note],
  outcomes: [{ token: 2, kind: 'hopeless', text: 'why', traceId: '', checkpoint: undefined }],
}
// prettier-ignore
const largest = {
  token: 3, job: 'pay', jobId: 1, handler: 'h', key: 'a', scheduledAt: 8, startedAt: 9, shard: 0,
  shardCount: 2, attempt: 1, payload: 'p'.repeat(maxPayloadBytes), wantsResult: true, sagaHistory: undefined, trace: '',
  results: Array.from({ length: maxShards }, () => 'r'.repeat(maxResultBytesOf(maxShards, true))),
}
const assignments: Assignments = {
  isUnknown: false,
  starts: [largest],
  stops: [{ token: 1, why: 'lost' }],
}
const never = () => new Promise<never>(() => {})

/** Starts a listener that records its requests. Only the clock of its clients advances. */
async function openListener(
  t: TestContext,
  own: Partial<WorkerApi & ListenerHandlers['receipts']> = {},
) {
  const seen: unknown[] = []
  const noting =
    <Answer>(answer: Answer) =>
    async (request: unknown) => {
      seen.push(request)
      return answer
    }
  const served: ListenerHandlers = {
    durables: undefined as never,
    histories: undefined as never,
    managedJobs: undefined as never,
    eagerStarts: undefined as never,
    permits: undefined as never,
    workerApiOf: (worker) => ({
      join: noting([worker]),
      poll: noting(assignments),
      report: noting([2]),
      ...own,
    }),
    receipts: { enqueue: own.enqueue ?? noting('stored' as const), check: () => 'cancelled' },
    leave: (worker) => void seen.push(`${worker} has left`),
  }
  const token = new Secret('a-token-that-is-long-enough')
  const ctx = { clock: createManualClock(), log: processLogger, allowRemote: false, token }
  const listener = createListener(served, ctx, '127.0.0.1', 0)
  await listener.start()
  t.after(() => listener.stop())
  const clock = createManualClock()
  const connect = (): FrameLink => {
    const terms = { client: 'ann', timeoutMs: 3000, random: systemRandom }
    const link = new FrameLink({ ...ctx, ...terms, clock, address: listener.address })
    t.after(() => link.close())
    return link
  }
  return { seen, clock, connect, link: connect() }
}

test('each call arrives as it was made, and so does the largest answer', async (t) => {
  const { link, seen } = await openListener(t)
  assert.deepEqual(await link.join({ ...profile, ageMs: 7.5 }), ['ann'])
  assert.deepEqual(await link.poll(heldRuns), assignments)
  assert.deepEqual(await link.report({ ...report, notes: [{ ...note, done: NaN }] }), [2])
  await link.enqueue(call)
  assert.deepEqual(seen, [profile, heldRuns, report, call])
})

test('a request that cannot be encoded fails immediately, without affecting others', async (t) => {
  const { link, seen } = await openListener(t)
  const reportOf = (length: number, text: string) =>
    link.report({
      ...report,
      notes: [{ ...note, lines: Array.from({ length }, () => ({ at: 1, text })) }],
    })
  await assert.rejects(link.enqueue({ ...call, at: -1 }), { code: 'SETTEE_JOB_BAD_OPTION' })
  await assert.rejects(reportOf(1000, 'x'.repeat(11_000)), { code: 'SETTEE_JOB_TOO_LARGE' })
  await assert.rejects(reportOf(1001, ''), { code: 'SETTEE_JOB_REFUSED' })
  await link.enqueue(call)
  assert.deepEqual(seen, [call])
})

test('a request is retried only after a temporary refusal', async (t) => {
  const kinds = (['BUSY', 'CLOSED', 'UNCONFIRMED', 'FULL'] as const).values()
  const { link, clock } = await openListener(t, {
    enqueue: () => Promise.reject(jobError(`SETTEE_JOB_${kinds.next().value!}`, 'no')),
  })
  await link.join(profile)
  const refused = assert.rejects(link.enqueue(call), { code: 'SETTEE_JOB_FULL' })
  for (let i = 0; i < 3; i++) {
    // The response to this join arrives after the refusal.
    await link.join(profile)
    clock.advance(50)
  }
  await refused
})

test('worker requests bypass a full window, and a close distinguishes sent from unsent requests', async (t) => {
  const { link } = await openListener(t, { enqueue: never })
  await link.join(profile)
  const large = { ...call, payload: 'p'.repeat(maxSmallPayloadBytes) }
  const codes = Array.from({ length: 65 }, () =>
    link.enqueue(large).catch(({ code }: { code: string }) => code),
  )
  await Promise.all([link.poll(heldRuns), link.report(report)])
  await link.close()
  assert.deepEqual((await Promise.all(codes)).slice(-2), [
    'SETTEE_JOB_UNCONFIRMED',
    'SETTEE_JOB_UNREACHABLE',
  ])
  await assert.rejects(link.poll(heldRuns), { code: 'SETTEE_JOB_CLOSED' })
})

test('a newer connection ends the former with its poll, and each leaves once', async (t) => {
  const { link, connect, seen } = await openListener(t, { poll: never })
  await link.join(profile)
  const lost = assert.rejects(link.poll(heldRuns), { code: 'SETTEE_JOB_UNCONFIRMED' })
  const newer = connect()
  await Promise.all([lost, newer.enqueue(call)])
  assert.deepEqual(seen.splice(0), [profile, 'ann has left', call])
  await newer.close()
  while (seen.length === 0) await setImmediate(undefined, { signal: t.signal })
  assert.deepEqual(seen, ['ann has left'])
})

test('the cause of a refusal arrives as a field', async (t) => {
  const cases = [
    [createRefusal('signalLimit', 'any words'), true, false],
    [createRefusal('noModule', 'any words'), false, true],
    [jobError('SETTEE_JOB_FULL', 'the disk is full'), false, false],
  ] as const
  for (const [sent, ...expected] of cases) {
    const { link } = await openListener(t, { enqueue: () => Promise.reject(sent) })
    const error = await link.enqueue(call).catch((cause: unknown) => cause)
    assert.deepEqual([isRefusal(error, 'signalLimit'), isRefusal(error, 'noModule')], expected)
  }
})
