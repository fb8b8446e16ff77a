import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'
import {
  createManualClock,
  currentContext,
  defineErrors,
  formatSpan,
  hashText,
  messageOf,
  parseSpan,
  runWithContext,
  Secret,
  systemRandom,
  writeTrace,
} from '@settee/kit'
import { startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import * as fc from 'fast-check'
import type { TraceSpan } from '../api.ts'
import { createMetrics } from '../metrics/metrics.ts'
import { decodeProtobufSpans } from '../store/otlp-protobuf.ts'
import { SpanRecorder, type RecordedSpan } from '../trace/recorder.ts'
import { countSpans, type FlowCounts } from '../store/flows.ts'
import { collectorAt, type Collector } from './collectors.ts'
import { Exporter, type Signal } from './exporter.ts'
import { findExportIncidents } from './incidents.ts'
import { writeOtlpSpan } from './otlp-spans.ts'
import { otlpSignal } from './otlp.ts'
import { zipkinSignal } from './zipkin-spans.ts'

const identity = { name: 'shop', namespace: 'test', version: '1.2.3', zone: '', labels: {} }
const otlp = otlpSignal('traces', identity, writeOtlpSpan)
const startMs = 1_403_169_275_002

interface CollectorOptions {
  /**
   * The statuses of the collector's responses in order; 0 means no response. After them it sends
   * 202.
   */
  readonly statuses?: number[]
  readonly signal?: Signal<RecordedSpan>
  readonly maxBytes?: number
  readonly collector?: Partial<Collector>
  /** The headers of every response. */
  readonly headers?: Record<string, string>
  readonly body?: Buffer
}

async function start(t: TestContext, fixture: CollectorOptions = {}) {
  const { statuses = [], signal = otlp, ...limit } = fixture
  const bodies: Buffer[] = []
  const heads: string[] = []
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray())
    const status = statuses.shift() ?? 202
    heads.push(`${request.url} ${request.headers.authorization}`)
    if (status === 202) bodies.push(body)
    if (status !== 0) response.writeHead(status, fixture.headers).end(fixture.body)
  }).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/gateway/`
  const logged: string[] = []
  const capture = (what: unknown) => logged.push(currentContext().xid ?? messageOf(what))
  const [clock, meter] = [createManualClock(startMs), createMetrics()]
  const collector = collectorAt(url, new Secret('Basic a'), fixture.collector)
  const log = { info: capture, warn: capture }
  const options = { ...limit, collector, clock, meter, log, random: systemRandom }
  const exporter = new Exporter(signal, options)
  exporter.start()
  const recorder = new SpanRecorder(clock, exporter.add)
  return {
    url,
    bodies,
    heads,
    logged,
    clock,
    exporter,
    recorder,
    record: (count: number, name = 'a') => {
      for (let i = 0; i < count; i++) recorder.open('client', name, undefined).end()
    },
    spans: () => bodies.flatMap(decode),
    droppedCount: () => Number(/^settee_observe_dropped_total\S* (\d+)/m.exec(meter.text())![1]),
    /** Advances the clock by `stepMs` whenever a timer is pending, until `holds` is true. */
    advanceUntil: (holds: () => boolean, stepMs = 500) =>
      until(holds, {
        intervalMs: 1,
        onPoll: () => clock.pendingCount > 0 && clock.advance(stepMs),
      }),
  }
}

function decode(body: Buffer): TraceSpan[] {
  const spans: TraceSpan[] = []
  decodeProtobufSpans(body, { addSpan: (_traceId, span) => spans.push(span), addLog() {} })
  return spans
}

test('a full batch is sent immediately, and the rest at shutdown', async (t) => {
  const { record, advanceUntil, bodies, heads, exporter, spans, logged, clock } = await start(t)
  assert.equal(clock.pendingCount, 0)
  record(20_000)
  await advanceUntil(() => bodies.length === 2, 0)
  await exporter.stop()
  assert.equal(spans().length, 20_000)
  assert.deepEqual(heads, Array(3).fill('/gateway/v1/traces Basic a'))
  assert.deepEqual([logged, clock.pendingCount], [[], 0])
})

test('during an outage spans are queued up to the limit, and its start and end are logged once', async (t) => {
  const collector = { isControlPlane: true, timeoutMs: 2000 }
  const fixture = await start(t, { statuses: [503, 0, 401, 302], maxBytes: 1000, collector })
  const { record, advanceUntil, spans, logged, clock } = fixture
  runWithContext({ xid: 'of a stranger' }, () => {
    record(100)
    clock.advance(500)
  })
  await advanceUntil(() => spans().length > 0)
  assert.deepEqual([spans().length, fixture.droppedCount()], [19, 81])
  await advanceUntil(() => {
    if (clock.pendingCount === 0) record(1)
    return logged.length === 2
  })
  await fixture.exporter.stop()
  assert.match(logged[0]!, /does not get all traces: it answered 401; check --token/)
  assert.match(logged[1]!, /gets all traces again/)
})

test('a queue overflow is logged even while the collector works', async (t) => {
  const { record, advanceUntil, logged } = await start(t, { maxBytes: 1000 })
  record(100)
  await advanceUntil(() => logged.length > 0)
  assert.match(logged[0]!, /produced faster than it accepts/)
})

test('a batch that OTLP does not allow to retry is dropped, counted and logged', async (t) => {
  for (const status of [302, 401, 404, 500]) {
    const fixture = await start(t, { statuses: [status] })
    fixture.record(2, 'refused')
    await fixture.advanceUntil(() => fixture.logged.length > 0)
    fixture.record(1, 'later')
    await fixture.advanceUntil(() => fixture.bodies.length > 0)
    await fixture.exporter.stop()
    assert.deepEqual(
      [fixture.spans().map(({ name }) => name), fixture.droppedCount()],
      [['later'], 2],
    )
    assert.match(fixture.logged[0]!, new RegExp(`answered ${status}`))
  }
})

test('a retry waits for Retry-After, and a batch is given up after five minutes', async (t) => {
  const headers = { 'retry-after': '200' }
  const fixture = await start(t, { statuses: [429, 503, 503], headers })
  fixture.record(1)
  await fixture.advanceUntil(() => fixture.heads.length === 1)
  await fixture.advanceUntil(() => fixture.clock.pendingCount === 1, 0)
  fixture.record(1)
  fixture.clock.advance(200_000)
  assert.equal(fixture.clock.pendingCount, 1, 'the retry has not happened yet')
  await fixture.advanceUntil(() => fixture.droppedCount() > 0, 50_000)
  assert.deepEqual([fixture.heads.length, fixture.droppedCount()], [3, 1])
  await fixture.exporter.stop()
  assert.equal(fixture.spans().length, 1)
})

test('a batch without a response is dropped, and items left at shutdown are counted', async (t) => {
  const fixture = await start(t, { statuses: Array(100).fill(0), collector: { timeoutMs: 50 } })
  fixture.record(1)
  await fixture.advanceUntil(() => fixture.droppedCount() === 1)
  assert.ok(
    fixture.clock.now() - startMs < 300_000,
    'a batch without a response is dropped sooner than a refused batch',
  )
  assert.match(fixture.logged[0]!, /no answer in 50 ms/)
  fixture.record(2)
  await fixture.exporter.stop()
  assert.equal(fixture.droppedCount(), 3)
})

test('a collector that hangs for a minute is one incident, until it responds', async (t) => {
  const statuses = Array(1000).fill(0)
  const fixture = await start(t, { statuses, collector: { timeoutMs: 50 } })
  const { exporter, clock, record, advanceUntil } = fixture
  const incidents = (now = clock.now()) => findExportIncidents([exporter, exporter], now)
  const recordUntil = (holds: () => boolean) => advanceUntil(() => (record(1), holds()), 10_000)
  await recordUntil(() => exporter.state.outage !== undefined)
  assert.deepEqual(incidents(), [])
  await recordUntil(() => incidents().length > 0)
  assert.deepEqual(
    incidents().map(({ kind, values }) => [kind, values]),
    [['collectorFails', { name: new URL(fixture.url).origin, problem: 'no answer in 50 ms' }]],
  )
  assert.deepEqual(incidents(clock.now() + 600_001), [], 'it ends if nothing is exported')
  statuses.length = 0
  await recordUntil(() => exporter.state.outage === undefined)
  assert.deepEqual(incidents(), [])
  await exporter.stop()
})

test('items rejected from an accepted batch are counted and not retried', async (t) => {
  const fixture = await start(t, { body: Buffer.from('\x0A\x06\x08\x02\x12\x02no') })
  fixture.record(3)
  await fixture.exporter.stop()
  assert.deepEqual([fixture.heads.length, fixture.droppedCount()], [1, 2])
  assert.match(fixture.logged[0]!, /rejected 2 items with the message "no"/)
})

test('a declared business error does not count as a failed call', async (t) => {
  const { recorder, exporter, spans } = await start(t)
  const fail = defineErrors({
    SOLD_OUT: { retryable: false, summary: '' },
    BUSY: { retryable: true, summary: '' },
    SETTEE_BROKEN: { retryable: false, summary: '' },
  })
  for (const code of ['SOLD_OUT', 'BUSY', 'SETTEE_BROKEN'] as const) {
    const span = recorder.open('server', code, undefined)
    span.set('rpc.system', 'sofarpc')
    span.end(new Error('wrapped', { cause: fail(code, '') }))
  }
  recorder.open('consumer', 'message', undefined).end(fail('SOLD_OUT', ''))
  await exporter.stop()
  const counts: FlowCounts = new Map()
  countSpans(counts, spans(), '')
  assert.deepEqual(
    Array.from(counts.values(), ({ errorCount }) => errorCount),
    [3, 0, 1, 1, 1],
  )
})

test('a rejected batch or an item that cannot be encoded does not block later items', async (t) => {
  const fixture = await start(t, { statuses: [400] })
  fixture.record(2, 'bad')
  await fixture.advanceUntil(() => fixture.logged.length > 0)
  fixture.record(1, Object.create(null) as string)
  fixture.record(1, 'good')
  await fixture.exporter.stop()
  assert.deepEqual([fixture.spans().map(({ name }) => name), fixture.droppedCount()], [['good'], 3])
})

test('a collector without a path for logs causes no warning', async (t) => {
  const fixture = await start(t, { statuses: [404], signal: { ...otlp, name: 'logs' } })
  fixture.record(1, 'first')
  await fixture.advanceUntil(() => fixture.heads.length === 1)
  fixture.record(1, 'second')
  await fixture.exporter.stop()
  assert.deepEqual([fixture.spans().map(({ name }) => name), fixture.logged], [['second'], []])
})

test("a Zipkin span has the id of its b3 header, and omits the error's message", async (t) => {
  const { recorder, exporter, bodies } = await start(t, { signal: zipkinSignal(identity) })
  const first = recorder.open('client', 'order.place', undefined)
  const second = recorder.open('server', 'stock.reserve', first)
  second.set('server.port', 1)
  second.end(new TypeError('secret'))
  first.end()
  await exporter.stop()
  assert.deepEqual(JSON.parse(String(bodies[0]))[0], {
    traceId: first.traceId,
    id: writeTrace({ span: second })['b3']!.split('-')[1],
    parentId: 'af63ad4c86019caf',
    kind: 'SERVER',
    name: 'stock.reserve',
    timestamp: startMs * 1000,
    duration: 1,
    localEndpoint: { serviceName: 'shop' },
    tags: {
      'origin.span.id': '0',
      'server.port': '1',
      'error.type': 'TypeError',
      error: 'TypeError',
    },
  })
})

test('an OTLP export has an id for each side of a call, with times and attributes', async (t) => {
  const { recorder, exporter, spans, clock } = await start(t)
  const client = recorder.open('client', 'stock.reserve', undefined)
  const server = recorder.open('server', 'stock.reserve', parseSpan(formatSpan(client)))
  const inner = recorder.open('internal', 'work', server)
  const retry = recorder.open('client', 'stock.reserve', client)
  inner.set('count', 1)
  inner.set('text', 'x'.repeat(5000))
  inner.set('count', 2)
  clock.advance(1.25)
  for (const span of [retry, inner, server]) span.end()
  client.end(new RangeError('secret'))
  await exporter.stop()
  const ids = ['0.0.1', '0.1', '0|s', '0'].map(hashText)
  assert.deepEqual(
    spans().map(({ id, parentId, kind, error }) => [id, parentId, kind, error]),
    [
      [ids[0], ids[3], 'client', ''],
      [ids[1], ids[2], 'internal', ''],
      [ids[2], ids[3], 'server', ''],
      [ids[3], '', 'client', 'RangeError'],
    ],
  )
  const { service, startedAt, durationMs, attributes } = spans()[1]!
  assert.deepEqual([service, startedAt, durationMs], ['shop', startMs, 1.25])
  assert.deepEqual({ ...attributes }, { text: 'x'.repeat(4096), count: 2 })
})

test('arbitrary attributes arrive unchanged, with any trace id', async (t) => {
  const { recorder, exporter, spans } = await start(t)
  const text = fc.oneof(fc.string(), fc.string({ unit: 'binary', maxLength: 100, size: 'max' }))
  const fraction = fc.double({ noNaN: true, noDefaultInfinity: true }).filter((one) => one !== 0)
  const value = fc.oneof(text, fc.boolean(), fc.maxSafeInteger(), fraction)
  // Repeated values exercise the cache of encoded bytes.
  const often = <Value>(any: fc.Arbitrary<Value>) => fc.oneof(any, fc.constantFrom('a', 'bc'))
  const all = await fc.sample(fc.dictionary(often(text), often(value)), { seed: 1, numRuns: 300 })
  for (const [i, attributes] of all.entries()) {
    const above = parseSpan(`tcid=${'aZ'[i % 2]!.repeat(30 + (i % 3))}&spid=0`)
    const span = recorder.open('server', 'a', above)
    for (const [name, one] of Object.entries(attributes)) span.set(name, one)
    span.end()
  }
  await exporter.stop()
  assert.deepEqual(
    spans().map(({ attributes }) => ({ ...attributes })),
    all.map((attributes) => ({ ...attributes })),
  )
})

test('a crashing process sends its last spans, and exits even if the collector does not respond', async (t) => {
  const { url, spans, heads } = await start(t, { statuses: [202, 0] })
  const file = new URL('../../test/support/export/crash-process.ts', import.meta.url)
  for (const limitMs of ['60000', '100']) {
    assert.equal((await startNode(t, [file, url, limitMs]).ended).code, 1)
    assert.deepEqual([spans()[0]?.name, heads[0]], ['last', '/gateway/v1/traces Basic a'])
  }
})

test('with several collectors, the one that responds stays in use', () => {
  const { findUrl } = collectorAt('http://a,http://b', new Secret(''))
  assert.deepEqual([0, 1, 0, 2].map(findUrl), ['http://a', 'http://b', 'http://b', 'http://a'])
})
