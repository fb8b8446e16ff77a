import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { Span } from '@settee/kit'
import { createMetrics } from './metrics.ts'
import { formatMetrics } from './prometheus-text.ts'

const sold = { summary: 'Articles sold.' }

/** The lines of one metric. */
function linesOf(text: string, name: string): string[] {
  return text.split('\n').filter((line) => line.includes(name))
}

describe('as text', () => {
  test('a counter has its sum, with sorted labels', () => {
    const metrics = createMetrics()
    const labels = { shop: 'north', article: 'pear' }
    metrics.counter('sold_total', { ...sold, labels }).add()
    metrics.counter('sold_total', { ...sold, labels }).add(2.5)
    assert.deepEqual(linesOf(metrics.text(), 'sold_total'), [
      '# HELP sold_total Articles sold.',
      '# TYPE sold_total counter',
      'sold_total{article="pear",shop="north"} 3.5',
    ])
  })

  test('histogram buckets are cumulative', () => {
    const metrics = createMetrics()
    const took = metrics.histogram('took_seconds', { summary: 'Time.', unit: 'seconds' })
    for (const value of [0.25, 0.5, 59, 61]) took.record(value)
    const lines = linesOf(metrics.text(), 'took_seconds')
    assert.equal(lines[2], 'took_seconds_bucket{le="0.0001"} 0')
    assert.ok(lines.includes('took_seconds_bucket{le="0.25"} 1'))
    assert.ok(lines.includes('took_seconds_bucket{le="0.5"} 2'))
    assert.deepEqual(lines.slice(-4), [
      'took_seconds_bucket{le="60"} 3',
      'took_seconds_bucket{le="+Inf"} 4',
      'took_seconds_sum 120.75',
      'took_seconds_count 4',
    ])
  })

  test('a histogram can have buckets of its own', () => {
    const metrics = createMetrics()
    const bind = (buckets: number[]) => metrics.histogram('parts', { summary: 'Parts.', buckets })
    for (const bad of [[], [2, 1], [1, 1], [1, Infinity]]) {
      assert.throws(() => bind(bad), { code: 'SETTEE_OBSERVE_BAD_METRIC' })
    }
    bind([2, 3600]).record(100)
    assert.deepEqual(linesOf(metrics.text(), 'parts').slice(2, 5), [
      'parts_bucket{le="2"} 0',
      'parts_bucket{le="3600"} 1',
      'parts_bucket{le="+Inf"} 1',
    ])
  })

  test('a gauge is read on demand from its latest callback', () => {
    const metrics = createMetrics()
    metrics.gauge('open', { summary: 'Open.' }, () => 1)
    metrics.gauge('open', { summary: 'Open.' }, () => Infinity)
    assert.equal(linesOf(metrics.text(), 'open').at(-1), 'open +Inf')
  })

  test('a gauge whose name ends in _total is a counter', () => {
    const metrics = createMetrics()
    metrics.gauge('ended_total', { summary: 'Ended.' }, () => 7)
    assert.deepEqual(linesOf(metrics.text(), 'ended_total').slice(1), [
      '# TYPE ended_total counter',
      'ended_total 7',
    ])
  })

  test('quotes, backslashes and line ends of labels stay within their line', () => {
    const metrics = createMetrics()
    metrics.counter('sold_total', { summary: 'a\\b\nc', labels: { name: 'x"\\\ny' } }).add()
    assert.deepEqual(linesOf(metrics.text(), 'sold_total'), [
      String.raw`# HELP sold_total a\\b\nc`,
      '# TYPE sold_total counter',
      String.raw`sold_total{name="x\"\\\ny"} 1`,
    ])
  })
})

describe('as OpenMetrics', () => {
  const open = 'application/openmetrics-text'

  test("a bucket's exemplar is its latest sampled trace", () => {
    const metrics = createMetrics()
    const took = metrics.histogram('took_seconds', { summary: 'Time.', unit: 'seconds' })
    took.record(0.3, new Span('a1', '0'))
    took.record(0.4, new Span('b2', '0'))
    took.record(0.45, new Span('c3', '0', { isSampled: false }))
    took.record(0.5)
    assert.deepEqual(linesOf(formatMetrics(metrics.read(), open).text, 'trace_id'), [
      `took_seconds_bucket{le="0.5"} 4 # {trace_id="${'b2'.padStart(32, '0')}"} 0.4`,
    ])
    assert.doesNotMatch(metrics.text(), /trace_id/)
  })

  test('a counter is declared without _total', () => {
    const metrics = createMetrics()
    metrics.counter('sold_total', { summary: '"Sold".' })
    assert.deepEqual(linesOf(formatMetrics(metrics.read(), open).text, 'sold'), [
      String.raw`# HELP sold \"Sold\".`,
      '# TYPE sold counter',
      'sold_total 0',
    ])
  })

  test('only if the Accept header prefers it', () => {
    const accepts = [
      `${open};version=1.0.0,text/plain;q=0.5`,
      `${open};q=0.5, text/plain`,
      `${open};q=0`,
      '*/*',
    ]
    assert.deepEqual(
      accepts.map((accept) => formatMetrics([], accept).type.startsWith(open)),
      [true, false, false, false],
    )
  })
})

test('NaN and negative values are ignored', () => {
  const metrics = createMetrics()
  const counter = metrics.counter('sold_total', sold)
  const took = metrics.histogram('took_seconds', { summary: 'Time.', unit: 'seconds' })
  for (const value of [Number.NaN, -1]) {
    counter.add(value)
    took.record(value)
  }
  assert.match(metrics.text(), /^sold_total 0$/m)
  assert.match(metrics.text(), /^took_seconds_sum 0\ntook_seconds_count 0$/m)
})

test('series beyond the limit are not recorded, but counted', () => {
  const metrics = createMetrics({ maxSeries: 3 })
  for (let id = 0; id < 10; id++) {
    metrics.counter('sold_total', { ...sold, labels: { id: String(id) } }).add()
  }
  assert.equal(linesOf(metrics.text(), 'sold_total{').length, 2)
  assert.match(metrics.text(), /^settee_observe_refused_series 8$/m)
})

const bad: readonly (readonly [name: string, unit: string, labels: object, message: RegExp])[] = [
  ['sold', '', {}, /must .* end with "_total"/],
  ['took_total', 'seconds', {}, /must .* end with "_seconds_total"/],
  ['9_total', '', {}, /must be letters/],
  ['sold_total', '', { 'a-b': '' }, /label called "a-b"/],
  ['sold_total', '', { le: '' }, /label called "le"/],
]
for (const [name, unit, labels, message] of bad) {
  test(`${name} ${unit} ${JSON.stringify(labels)} is rejected as an invalid name`, () => {
    const options = { summary: '', unit, labels: labels as Record<string, string> }
    assert.throws(() => createMetrics().counter(name, options), {
      code: 'SETTEE_OBSERVE_BAD_METRIC',
      message,
    })
  })
}

test('a name cannot be used for two types of metric', () => {
  const metrics = createMetrics()
  metrics.gauge('open', { summary: 'Open.' }, () => 1)
  assert.throws(() => metrics.histogram('open', { summary: 'Open.' }), /"open" is already a gauge/)
})

test('a removed series frees its place, also after another was refused', () => {
  const meter = createMetrics({ maxSeries: 2 })
  const [first, second] = ['a', 'b'].map((group) => ({ summary: 'Lag.', labels: { group } }))
  for (const options of [first!, second!]) meter.gauge('lag', options, () => 1)
  meter.remove!('lag', first!)
  meter.gauge('lag', second!, () => 2)
  assert.deepEqual(meter.text().match(/^lag.*/gm), ['lag{group="b"} 2'])
})
