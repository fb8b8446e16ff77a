/**
 * Runs one saga against a fake scheduler, for cases that the simulation rarely or never reaches.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { writeValue } from '@settee/bolt/internal'
import { refuse } from '@settee/kit'
import { sagaEvent } from '@settee/durable/internal'
import { createManualClock, createSeededRandom, defineErrors, silentTracer } from '@settee/kit'
import type { Attempt, Checkpoint, StoredSignal } from '@settee/scheduler/internal/durable'
import type { HistoryReceipt } from '@settee/scheduler/internal/histories'
import { shapeOf } from '../core/engine.ts'
import { sagaError } from '../errors.ts'
import { packOutline, unpackOutline } from '../job.ts'
import { stateMachine } from '../seata/index.ts'
import { defineSaga, type Saga } from './define.ts'
import { runSaga } from './saga-engine.ts'

const hourMs = 3_600_000
const hanging = { kind: 'pivot', run: () => new Promise(() => {}) } as const

/** Creates a runner whose start message was delayed by an hour. */
function runnerOf(
  { graph }: Saga,
  uses?: unknown,
  entries: readonly string[] = [],
  at = 0,
  signals: StoredSignal[] = [],
) {
  const clock = createManualClock()
  const api = {
    saved: [] as Checkpoint[],
    storedSignals: [] as StoredSignal[],
    isAway: false,
    /** By default it brings nothing, so the saga polls. */
    listen: async (): Promise<HistoryReceipt | undefined> => undefined,
    async save(_: number, checkpoint: Checkpoint) {
      if (this.isAway) throw sagaError('SETTEE_SAGA_TIMEOUT', 'a temporary error')
      this.saved.push(checkpoint)
      return {
        at: at + hourMs + clock.monotonic(),
        signals: this.storedSignals.slice(checkpoint.seen),
      }
    },
  }
  const start = { key: 'one', token: 1, sagaHistory: { at, entries, signals } }
  const attempt = {
    start,
    startMs: clock.monotonic(),
    signal: new AbortController().signal,
    writeLog() {},
  } as unknown as Attempt
  const ports = { clock, random: createSeededRandom(1), tracer: silentTracer }
  const running = runSaga(
    { ...ports, graph, api, link: api, uses, isDraining: () => false },
    attempt,
    undefined,
  )
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left >= 0; left -= 100) {
      await new Promise(setImmediate)
      if (left > 0) clock.advance(100)
    }
  }
  return { api, pass, ended: running.then(() => attempt.checkpoint!) }
}

it('a delayed start does not shorten a sleep', async () => {
  const { ended } = runnerOf(
    defineSaga('it')
      .step('a', { kind: 'query', run() {} })
      .sleep('nap', hourMs),
  )
  assert.equal((await ended).wakeAt, 2 * hourMs)
})

it('a wait in parallel with a running step fetches signals once more before it times out', async () => {
  const saga = defineSaga('it')
    .step('a', { kind: 'query', run() {} })
    .parallel(
      'p',
      (one) => one.step('b', hanging),
      (one) => one.waitFor('money', sagaEvent('paid'), { timeoutMs: 500 }),
    )
  const { api, pass } = runnerOf(saga)
  await pass(400)
  api.storedSignals.push({ at: hourMs + 400, text: '{"event":"paid","value":7}' })
  await pass(100)
  assert.match(api.saved.at(-1)!.entries.join(), /"money":7/)
})

const slowStepAndWait = defineSaga('it').parallel(
  'p',
  (flow) => flow.step('a', hanging),
  (flow) => flow.waitFor('money', sagaEvent('paid')),
)
const paid = { at: hourMs, text: '{"event":"paid","value":7}' }

it('a saga in a slow step saves nothing until a signal arrives, and then gets it at once', async () => {
  const { api, pass } = runnerOf(slowStepAndWait)
  let answer!: (signalCount: number) => void
  api.listen = () =>
    new Promise((resolve) => {
      answer = (signalCount) => resolve({ at: hourMs, signals: [], signalCount })
    })
  for (let i = 0; i < 3; i++) {
    await pass(5000)
    answer(0)
  }
  await pass(1000)
  assert.equal(api.saved.length, 1)
  api.storedSignals.push(paid)
  answer(1)
  await pass(0)
  assert.match(api.saved.at(-1)!.entries.join(), /"money":7/)
})

for (const [failure, listen] of [
  ['brings nothing', async () => undefined],
  ['fails', () => Promise.reject(new Error('lost'))],
] as const) {
  it(`if listening ${failure}, a saga polls for signals, at most once a second`, async () => {
    const { api, pass } = runnerOf(slowStepAndWait)
    api.listen = listen
    await pass(10_000)
    assert.ok(api.saved.length <= 11)
    api.storedSignals.push(paid)
    await pass(1200)
    assert.match(api.saved.flatMap(({ entries }) => entries).join(), /"money":7/)
  })
}

it('a problem stays reported while its step is retried', async () => {
  const saga = defineSaga('it').parallel(
    'p',
    (one) => one.step('a', hanging),
    (one) => one.step('b', { ...hanging, maxAttempts: 1, timeoutMs: 2500 }),
  )
  const { api, pass } = runnerOf(saga)
  await pass(50_000)
  const counts = api.saved.map(
    ({ problemJson: problem }) => /failed (\d) times/.exec(problem)?.[1] ?? '-',
  )
  assert.match(counts.join(''), /^-+5+6+$/)
})

it('a step times out even while the control plane is down', async () => {
  let signal!: AbortSignal
  const { api, pass } = runnerOf(
    defineSaga('it').step('a', {
      ...hanging,
      timeoutMs: 3000,
      run: (_, step) => new Promise(() => void ({ signal } = step)),
    }),
  )
  await pass(0)
  api.isAway = true
  await pass(2900)
  assert.equal(signal.aborted, false)
  await pass(2500)
  assert.equal(signal.aborted, true)
})

it('a step whose result is too large to store waits for new code', async () => {
  const { ended } = runnerOf(
    defineSaga('it').step('a', { run: () => 'é'.repeat(30_000), compensate() {} }),
  )
  assert.match((await ended).problemJson, /cannot be stored: it exceeds 60000 bytes.*awaitsNewCode/)
})

it('a retriable step whose result cannot be stored waits for a fix', async () => {
  const { ended } = runnerOf(
    defineSaga('it').step('mail', { kind: 'retriable', run: () => () => {} }),
  )
  assert.match(
    (await ended).problemJson,
    /for a fix of the code or the deployment: the result of the step cannot be stored/,
  )
})

it('concurrent results that fill the saga log leave room for their compensations', async () => {
  const saga = defineSaga('it')
  const large = { run: () => 'x'.repeat(59_000), compensate() {} }
  const branches = Array.from(
    { length: 20 },
    (_, i) => (one: typeof saga) => one.step(`s${i}`, large),
  )
  const full = saga.parallel('p', ...branches)
  const first = runnerOf(full)
  const last = await first.ended
  assert.match(last.problemJson, /the saga log is full/)
  const entries = [...first.api.saved, last].flatMap((one) => one.entries)
  const { ended } = runnerOf(full, undefined, entries, 0, [
    { at: 0, text: '{"order":"compensate"}' },
  ])
  assert.match((await ended).entries.at(-1)!, /compensated/)
})

it('a looping state machine stops while the log still has room for compensations', async () => {
  const ask = {
    Type: 'ServiceTask',
    ServiceName: 'bank',
    ServiceMethod: 'ask',
    Output: { message: '$.#root' },
    Next: 'ask',
  }
  const saga = stateMachine(
    { Name: 'it', StartState: 'ask', States: { ask } },
    { timeoutMs: 2 * hourMs },
  )
  const { ended } = runnerOf(saga, { services: { bank: { ask: () => 'x'.repeat(950) } } })
  assert.match((await ended).entries.join(), /the saga log is full/)
})

it('an unreadable signal does not block later signals', async () => {
  const { api, ended } = runnerOf(
    defineSaga('it')
      .step('a', { kind: 'query', run() {} })
      .step('b', { kind: 'query', run() {} })
      .waitFor('money', sagaEvent('paid')),
  )
  api.storedSignals.push({ at: 0, text: '{' }, { at: 0, text: '{"event":"paid","value":7}' })
  assert.match((await ended).entries.join(), /"index":1.*"money":7/)
})

it('a saga with an entry of a newer release runs no step, and waits with the reason', async () => {
  const saga = defineSaga('it').step('a', { kind: 'query', run: () => assert.fail('it runs') })
  for (const [entry, reason] of [
    ['#settee-v2 more', /format version 2/],
    [writeValue({ is: 'later', at: 0 })!, /the kind \\"later/],
  ] as const) {
    const { entries, problemJson: problem, wakeAt } = await runnerOf(saga, undefined, [entry]).ended
    assert.deepEqual([entries, wakeAt], [[], 5000])
    assert.match(problem, reason)
  }
  assert.throws(() => unpackOutline('#settee-v2 more'), { code: 'SETTEE_FORMAT_NEWER' })
})

it("a failed step has the root cause, and none of a statement's values", async () => {
  const cause = new Error('Failed query: insert into t values ($1)\nparams: 4111', {
    cause: new Error('duplicate key'),
  })
  const run = () => Promise.reject(new Error('not stored', { cause }))
  const { api, pass, ended } = runnerOf(defineSaga('pay').step('store', { kind: 'pivot', run }))
  await pass(60_000)
  const log = JSON.stringify([await ended, api.saved])
  assert.match(log, /not stored: duplicate key/)
  assert.doesNotMatch(log, /4111/)
})

const shopError = defineErrors({
  DECLINED: { retryable: false, summary: '' },
  BUSY: { retryable: true, summary: '' },
})
const declined = shopError('DECLINED', 'declined')
const busy = shopError('BUSY', 'busy')
const violation = new Error('failed', {
  cause: Object.assign(new Error('check'), { code: '23514' }),
})

/** Returns the calls of a saga whose step throws these errors, and then the last one again. */
async function callsAfter(
  errors: readonly unknown[],
  options: { kind?: 'pivot'; refusesOn?: string[] },
) {
  const calls: string[] = []
  const saga = defineSaga('it')
    .step('reserve', { run() {}, compensate: () => calls.push('release') })
    .step('charge', {
      ...options,
      ...(options.kind === undefined && { compensate: () => calls.push('refund') }),
      maxAttempts: 3,
      backoff: { jitter: 0 },
      run(_, { attempt }) {
        calls.push('charge')
        throw errors[Math.min(attempt, errors.length) - 1]
      },
    })
  const entries: string[] = []
  for (let nowMs = 0; ;) {
    const { api, ended } = runnerOf(saga, undefined, [...entries], nowMs)
    const { entries: last, wakeAt, problemJson: problem } = await ended
    entries.push(...api.saved.flatMap((one) => one.entries), ...last)
    if (problem !== '') calls.push(wakeAt === 0 ? 'report' : 'incident')
    if (problem !== '' || wakeAt === 0) return calls.join(' ')
    nowMs = wakeAt
  }
}

it('the error of a step decides whether it is retried and compensated', async () => {
  const own = sagaError('SETTEE_SAGA_CONFLICT', 'own', { cause: declined })
  const refusesOn = ['DECLINED', '23514']
  const exhausted = 'charge charge charge refund release report'
  for (const [errors, options, expected] of [
    [[declined], {}, 'charge refund release report'],
    [[new Error('wrapped', { cause: declined })], {}, 'charge refund release report'],
    [[declined], { kind: 'pivot' }, 'charge incident'],
    [[busy], {}, exhausted],
    [[own], { refusesOn }, exhausted],
    [[null], { refusesOn }, exhausted],
    [[Object.assign(new Error('foreign'), { code: 'X', retryable: false })], {}, exhausted],
    [[declined], { refusesOn }, 'charge release'],
    [[violation], { refusesOn }, 'charge release'],
    [[declined], { refusesOn, kind: 'pivot' }, 'charge release'],
    [[busy, declined], { refusesOn }, 'charge charge refund release report'],
    [[busy, declined], { refusesOn, kind: 'pivot' }, 'charge charge incident'],
    [[busy, refuse('no')], {}, 'charge charge refund release'],
    [[busy, refuse('no')], { kind: 'pivot' }, 'charge charge incident'],
  ] as const)
    assert.equal(await callsAfter(errors, options), expected, JSON.stringify([errors, options]))
})

it('refusesOn must be a list of codes, and is not part of the shape or the outline', () => {
  const define = (refusesOn?: unknown) =>
    defineSaga('it').step('a', { kind: 'pivot', run() {}, refusesOn: refusesOn as string[] }).graph
  assert.equal(shapeOf(define(['DECLINED'])), shapeOf(define()))
  assert.equal(packOutline(define(['DECLINED'])), packOutline(define()))
  for (const bad of ['DECLINED', [undefined], [''], [declined], null])
    assert.throws(() => define(bad), { code: 'SETTEE_SAGA_BAD_OPTION' })
})

it('a retry policy is not part of the shape or the outline', () => {
  const [plain, patient] = [{}, { retryForMs: Infinity, whenExhausted: 'wait' as const }].map(
    (policy) => {
      const { graph } = defineSaga('it', { stepDefaults: policy }).step('a', {
        ...hanging,
        ...policy,
      })
      return [shapeOf(graph), packOutline(graph)]
    },
  )
  assert.deepEqual(patient, plain)
})

it('endless retries wait for an operator before they fill the log', async () => {
  const saga = defineSaga('it', { stepDefaults: { retryForMs: Infinity } })
  const failing = { run: () => Promise.reject(new Error('x '.repeat(500))), compensate() {} }
  const branches = Array.from(
    { length: 50 },
    (_, i) => (one: typeof saga) => one.step(`s${i}`, failing),
  )
  const parallel = saga.parallel('p', ...branches)
  const entries: string[] = []
  let problem = ''
  for (let round = 0; round < 15; round++) {
    const { api, ended } = runnerOf(parallel, undefined, [...entries], round * 2 * hourMs)
    const last = await ended
    entries.push(...[...api.saved, last].flatMap((one) => one.entries))
    problem = last.problemJson
  }
  assert.match(problem, /will not be retried automatically/)
  assert.ok(entries.join().length < 2 ** 19 && !entries.join().includes('!undo'))
})

it('a state machine waits after a mistake, unless a Catch rule names it', async () => {
  const bank = { ask: () => Promise.reject(sagaError('SETTEE_SAGA_UNSUPPORTED', 'too old')) }
  for (const name of ['java.lang.Throwable', 'SETTEE_SAGA_UNSUPPORTED']) {
    const Catch = [{ Exceptions: [name], Next: 'end' }]
    const ask = { Type: 'ServiceTask', ServiceName: 'bank', ServiceMethod: 'ask', Catch }
    const machine = { Name: 'it', StartState: 'ask', States: { ask, end: { Type: 'Fail' } } }
    const { ended } = runnerOf(stateMachine(machine, { timeoutMs: 2 * hourMs }), {
      services: { bank },
    })
    assert.equal((await ended).problemJson.includes('awaitsNewCode'), name.startsWith('java'))
  }
})
