import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp, http } from '@settee/boot'
import { createManualClock, Span } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { mergeReadings } from '../core/readings.ts'
import { formatMetrics } from '../metrics/prometheus-text.ts'
import { observe } from '../module.ts'
import { observeAll } from '../store.ts'
import { LatestMetrics } from './latest-metrics.ts'
import { decodeMetrics, parseProtobufMetrics } from './otlp-metrics.ts'

/**
 * A request recorded from @opentelemetry/sdk-metrics 2.12.2. Its last metric is an exponential
 * histogram.
 */
const recorded = Buffer.from(
  'Cp0DCjYKFgoMc2VydmljZS5uYW1lEgYKBHNob3AKGgoTc2VydmljZS5pbnN0YW5jZS5pZBIDCgFhEAAS4gIKAwoBdBJV' +
    'CgNleHBSTgpKEcB54zqdUvQYGQDObDudUvQYIQEAAAAAAAAAKQAAAAAAAPA/MCg5AAAAAAAAAABCBQgBEgEBSgBhAAAA' +
    'AAAA8D9pAAAAAAAA8D8QAhJCCglzaG9wLnNvbGQ6NQovEYA31DqdUvQYGQDObDudUvQYIQAAAAAAAAhAOhIKC2h0dHAu' +
    'c3RhdHVzEgMYyAEQAhgBEisKBGRlYnQaAkJ5Oh8KGxHAeeM6nVL0GBkAzmw7nVL0GDH7/////////xACEigKBGxvYWQa' +
    'ATEqHQobEcB54zqdUvQYGQDObDudUvQYIQAAAAAAAOA/EmkKDHBheS5kdXJhdGlvbhoBc0pWClIRwHnjOp1S9BgZAM5s' +
    'O51S9BghAgAAAAAAAAApAAAAAAAABEAyEAEAAAAAAAAAAQAAAAAAAAA6CAAAAAAAAPA/WQAAAAAAAOA/YQAAAAAAAABA' +
    'EAI=',
  'base64',
)

function linesOf(metrics: LatestMetrics): string[] {
  const { text } = formatMetrics(mergeReadings(metrics.read({ services: [] })))
  return text.split('\n').filter((line) => line.includes('job='))
}

test("an SDK's metrics get Prometheus names", () => {
  const metrics = new LatestMetrics(createManualClock())
  assert.equal(decodeMetrics(parseProtobufMetrics(recorded), metrics.take), 1)
  assert.deepEqual(
    linesOf(metrics).map((line) => line.replace('instance="a",job="shop"', '…')),
    [
      'shop_sold_total{http_status="200",…} 3',
      'debt_bytes{…} -5',
      'load_ratio{…} 0.5',
      'pay_duration_seconds_bucket{…,le="1"} 1',
      'pay_duration_seconds_bucket{…,le="+Inf"} 2',
      'pay_duration_seconds_sum{…} 2.5',
      'pay_duration_seconds_count{…} 2',
    ],
  )
})

test('a request with any byte changed is decoded or rejected with a reason', () => {
  for (const at of recorded.keys()) {
    try {
      decodeMetrics(parseProtobufMetrics(Buffer.from(recorded.with(at, 0xff))), () => true)
    } catch (error) {
      assert.match(String(error), /not valid OTLP protobuf/)
    }
  }
})

test('malformed metrics cannot corrupt the Prometheus text', () => {
  const attributes = ['__name__', 'job', 'le'].map((key) => ({
    key,
    value: { stringValue: '"\n' },
  }))
  const dataPoints = [{ asInt: '7', attributes }]
  const crooked = [
    { explicitBounds: [2, 1], bucketCounts: [0, 0, 0] },
    { explicitBounds: [1], bucketCounts: [1] },
  ]
  const sent = [
    { name: '9 lives', gauge: { dataPoints } },
    { name: '9 lives', histogram: { aggregationTemporality: 2, dataPoints } },
    { name: 'delta', sum: { aggregationTemporality: 1, dataPoints } },
    { name: 'crooked', histogram: { aggregationTemporality: 2, dataPoints: crooked } },
    null,
  ]
  const metrics = new LatestMetrics(createManualClock())
  assert.equal(
    decodeMetrics({ resourceMetrics: [{ scopeMetrics: [{ metrics: sent }] }] }, metrics.take),
    4,
  )
  assert.deepEqual(linesOf(metrics), [
    String.raw`key_9_lives{exported_job="\" ",job="unknown",key___name__="\" ",key_le="\" "} 7`,
  ])
})

test('series that differ at the sender stay separate or are rejected', () => {
  const gauge = (name: string, labels: Record<string, string>) => {
    const attributes = Object.entries(labels).map(([key, stringValue]) => ({
      key,
      value: { stringValue },
    }))
    return { name, gauge: { dataPoints: [{ asInt: 1, attributes }] } }
  }
  const sent = [
    gauge('up', { instance: 'a', exported_instance: 'b' }),
    gauge('up', { a_b: '2', 'a.b': '1' }),
    gauge('is.up', {}),
    gauge('is.up', {}),
    gauge('is_up', {}),
  ]
  const scopeMetrics = [{ metrics: sent }, { scope: { name: 'other' }, metrics: [sent[2]] }]
  const metrics = new LatestMetrics(createManualClock())
  assert.equal(decodeMetrics({ resourceMetrics: [{ scopeMetrics }] }, metrics.take), 2)
  assert.deepEqual(linesOf(metrics), [
    'up{exported_exported_instance="a",exported_instance="b",job="unknown"} 1',
    'up{a_b="1;2",job="unknown"} 1',
    'is_up{job="unknown"} 1',
  ])
})

test('one job cannot use all memory, and expired series free it', () => {
  const clock = createManualClock()
  const metrics = new LatestMetrics(clock, 4 * 80)
  const take = (job: string, id = '1'): boolean =>
    metrics.take(
      { name: 'm', type: 'gauge', summary: '', unit: '' },
      { labels: { job, id }, value: 1 },
    )
  assert.deepEqual(
    [take('a'), take('a', '2'), take('b'), take('c'), take('d'), take('e')],
    [true, false, true, true, true, false],
  )
  clock.advance(100_000)
  assert.ok(take('b'))
  clock.advance(50_000)
  assert.ok(take('a', '2'))
  assert.deepEqual(linesOf(metrics), ['m{id="1",job="b"} 1', 'm{id="2",job="a"} 1'])
})

test('the control plane exposes the metrics and exemplars of an application without a port', async (t) => {
  const often = '--observe.metrics-every=100ms'
  const controlPlane = await startControlPlane(t, [observeAll, http({ port: 0 })], {
    argv: [often],
  })
  const url = controlPlane.url
  const shop = await createApp({ name: 'shop' })
    .use(observe)
    .start({ argv: ['--url', url, often] })
  t.after(() => shop.stop())
  const options = { summary: 'Time.', unit: 'seconds', labels: { by: 'card' } }
  shop.context.meter.histogram('pay_seconds', options).record(0.3, new Span('a1', '0'))
  const asking = { headers: { accept: 'application/openmetrics-text' }, signal: t.signal }
  let text = ''
  while (!text.includes('pay_seconds')) text = await (await fetch(`${url}/metrics`, asking)).text()
  assert.match(
    text,
    /^pay_seconds_bucket{by="card",instance=".+",job="shop",le="0.5"} 1 # {trace_id="0+a1"} 0.3$/m,
  )
  assert.match(text, /^process_cpu_seconds_total \S+\nprocess_cpu_seconds_total{.*job="shop"}/m)
  assert.doesNotMatch(text, /job="settee"/)
})
