import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { TraceHeaders } from './baggage-headers.ts'
import { spanIdOf, wideTraceId } from './span-ids.ts'
import { readTrace, writeTrace } from './trace-headers.ts'
import { silentTracer, Span } from './tracer.ts'

const trace = '4bf92f3577b34da6a3ce929d0e0e4736'
const span = '00f067aa0ba902b7'
const good = `00-${trace}-${span}-01`

/** The cases of the test suite of W3C for `traceparent`. */
const parents: readonly [what: string, value: string, isRead: boolean][] = [
  ['as it is written', good, true],
  ['not sampled', `00-${trace}-${span}-00`, true],
  ['with other flags', `00-${trace}-${span}-ff`, true],
  ['with spaces around it', ` \t${good} `, true],
  ['of a later version', `cc-${trace}-${span}-01`, true],
  ['of a later version, with more', `cc-${trace}-${span}-01-what-the-future-will-be-like`, true],
  ['of a later version, with more, but no dash', `cc-${trace}-${span}-01.what`, false],
  ['of version 00, with more', `${good}-`, false],
  ['of version 00, with more text', `${good}-what`, false],
  ['of version ff', `ff-${trace}-${span}-01`, false],
  ['of a version that is no number', `.0-${trace}-${span}-01`, false],
  ['of a short version', `0-${trace}-${span}-01`, false],
  ['of a long version', `000-${trace}-${span}-01`, false],
  ['in capitals', good.toUpperCase(), false],
  ['with a trace of zeros', `00-${'0'.repeat(32)}-${span}-01`, false],
  ['with a short trace', `00-${trace.slice(1)}-${span}-01`, false],
  ['with a long trace', `00-${trace}0-${span}-01`, false],
  ['with a trace that is no number', `00-.${trace.slice(1)}-${span}-01`, false],
  ['with a span of zeros', `00-${trace}-${'0'.repeat(16)}-01`, false],
  ['with a short span', `00-${trace}-${span.slice(1)}-01`, false],
  ['with a long span', `00-${trace}-${span}0-01`, false],
  ['with short flags', `00-${trace}-${span}-1`, false],
  ['with long flags', `00-${trace}-${span}-001`, false],
  ['with flags that are no number', `00-${trace}-${span}-.0`, false],
  ['twice', `${good},${good}`, false],
  ['empty', '', false],
]

for (const [what, traceparent, isRead] of parents) {
  test(`a traceparent ${what} is ${isRead ? 'read' : 'ignored'}`, () => {
    const read = readTrace({ traceparent }).span
    assert.equal(read !== undefined, isRead)
    if (read === undefined) return
    assert.deepEqual([read.traceId, spanIdOf(read)], [trace, span])
    assert.equal(read.isSampled, !traceparent.endsWith('-00'))
  })
}

const signs = String.fromCharCode(...Array.from({ length: 95 }, (_, i) => 32 + i)).replace(
  /[,=]/g,
  '',
)
const many = (count: number): string => Array.from({ length: count }, (_, i) => `k${i}=1`).join(',')

/** The cases of the test suite of W3C for `tracestate`. */
const states: readonly [what: string, value: string | string[], sent: string | undefined][] = [
  ['with two members', 'foo=1,bar=2', 'foo=1,bar=2'],
  ['in two headers', ['foo=1', 'bar=2'], 'foo=1,bar=2'],
  ['with empty members and spaces', 'foo=1 \t , \t bar=2, ,', 'foo=1,bar=2'],
  ['with signs that baggage needs', 'foo=%&25', 'foo=%&25'],
  ['with a tenant', 'fw529a3039@dt=FfD0AAAA', 'fw529a3039@dt=FfD0AAAA'],
  ['with 32 members', many(32), many(32)],
  ['with 33 members', many(33), undefined],
  ['with a name twice', 'foo=1,foo=2', 'foo=1'],
  ['with a name in capitals', 'Foo=1', undefined],
  ['with a name that is too long', `${'z'.repeat(257)}=1`, undefined],
  ['with a space in a name', 'foo =1', undefined],
  ['with an at sign and no tenant', '@v=1', undefined],
  ['with two at signs', 'foo@@bar=1', 'foo@@bar=1'],
  ['with an at sign at the end of a name', 'foo@=1', 'foo@=1'],
  ['with the longest name', `${'t'.repeat(254)}@v=1`, `${'t'.repeat(254)}@v=1`],
  ['with a dot in a name', 'foo.bar=1', undefined],
  ['with all signs', `0a_-*/=${signs}`, `0a_-*/=${signs}`],
  ['with an equals sign in a value', 'foo=bar=baz', undefined],
  ['without a value', 'foo=,bar=3', undefined],
  ['without an equals sign', 'foo', undefined],
  [
    'that is too long',
    `a=1,b=${'x'.repeat(250)},c=${'x'.repeat(256)},d=1`,
    `a=1,b=${'x'.repeat(250)}`,
  ],
  ['that is empty', '', undefined],
]

for (const [what, tracestate, sent] of states) {
  test(`a tracestate ${what} is ${sent === undefined ? 'dropped' : 'forwarded'}`, () => {
    const read = readTrace({ traceparent: good, tracestate }).span!
    assert.equal(read.traceId, trace)
    const next = silentTracer.open('client', 'next', read)!
    assert.equal(writeTrace({ span: next })['tracestate'], sent)
  })
}

const sofaTrace = '0ad1348f1403169275002100356696'
const sofa = { 'sofa-traceid': sofaTrace, 'sofa-rpcid': '0.2' }

/** Which header format takes precedence. */
const dialects: readonly [what: string, headers: TraceHeaders, read: readonly unknown[]][] = [
  [
    'SOFARPC before all others',
    { new_rpc_trace_context: 'tcid=a&spid=0.1&sample=false', ...sofa, traceparent: good },
    ['a', '0.1', false],
  ],
  ['SOFARPC over REST before W3C', { ...sofa, traceparent: good }, [sofaTrace, '0.2', true]],
  [
    'SOFARPC over gRPC',
    { 'tri-trace-traceid': sofaTrace, 'tri-trace-rpcid': '0.4', 'tri-trace-samp': 'false' },
    [sofaTrace, '0.4', false],
  ],
  ['Zipkin in one header', { b3: `${trace}-${span}-0` }, [trace, span, false]],
  ['W3C when SOFA has no span', { 'sofa-traceid': 'a', traceparent: good }, [trace, span, true]],
  [
    'Zipkin',
    { 'x-b3-traceid': trace.slice(16), 'x-b3-spanid': span, 'x-b3-sampled': '0' },
    [trace.slice(16), span, false],
  ],
  [
    'Zipkin with the debug flag',
    { 'x-b3-traceid': trace, 'x-b3-spanid': span, 'x-b3-flags': '1' },
    [trace, span, true],
  ],
  [
    'SOFATracer in the headers of Zipkin',
    { 'x-b3-traceid': sofaTrace, 'x-b3-spanid': '0.1.3', 'x-b3-sampled': 'false' },
    [sofaTrace, '0.1.3', false],
  ],
]

for (const [what, headers, read] of dialects) {
  test(`the trace of a request is read: ${what}`, () => {
    const found = readTrace(headers).span!
    const id = found.id.startsWith('0') ? found.id : spanIdOf(found)
    assert.deepEqual([found.traceId, id, found.isSampled], read)
  })
}

const client = new Span(sofaTrace, '0.1', { baggage: '_sys_mark=T&user=a%26b c&' }, 'client')

function only(headers: TraceHeaders, names: RegExp): TraceHeaders {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => names.test(name)))
}

const readers = [
  ['SOFARPC over REST', 'http', /^new_rpc/, true],
  ['SOFARPC over gRPC', 'grpc', /^tri-/, true],
  ['the plugins of SOFATracer', 'http', /^x-b3|^baggage-/, true],
  ['SOFARPC with its own baggage', 'grpc', /^sofa-|^rpc_req/, false],
  ['W3C', 'grpc', /^traceparent|^baggage$/, false],
  ['Zipkin', 'http', /^b3|^baggage$/, false],
] as const

for (const [who, carrier, names, hasSpanBaggage] of readers) {
  test(`the headers of ${who} alone give the span and the business key`, () => {
    const baggage = { 'business-key': 'order 4+2=%' }
    const read = readTrace(only(writeTrace({ span: client, baggage }, carrier), names))
    assert.equal(wideTraceId(read.span!.traceId), wideTraceId(sofaTrace))
    assert.equal(spanIdOf(read.span!), spanIdOf(client))
    assert.deepEqual(read.baggage, baggage)
    assert.equal(/_sys_mark=T&.*user=a%26b c&/.test(read.span!.baggage), hasSpanBaggage)
  })
}

const deeper = spanIdOf({ id: '0.1.1', kind: 'client' })
const gateways = [
  ['W3C', { traceparent: `00-${wideTraceId(sofaTrace)}-${span}-01` }, span],
  ['Zipkin', { 'x-b3-traceid': wideTraceId(sofaTrace), 'x-b3-spanid': span }, span],
  ['SOFATracer', { 'x-b3-spanid': '0.1.1' }, deeper],
  ['SOFARPC', { new_rpc_trace_context: `tcid=${sofaTrace}&spid=0.1.1` }, deeper],
] as const

for (const [who, renewed, id] of gateways) {
  test(`a gateway that updates only the headers of ${who} is the caller`, () => {
    const read = readTrace({ ...writeTrace({ span: client }), ...renewed }).span!
    assert.deepEqual([read.traceId, spanIdOf(read), read.baggage], [sofaTrace, id, client.baggage])
  })
}

test('a span that is not a client is sent as the parent, without its path', () => {
  const server = new Span(sofaTrace, '0.1', {}, 'server')
  const read = readTrace(writeTrace({ span: server })).span!
  assert.equal(spanIdOf(read), spanIdOf(server))
  assert.notEqual(read.id, server.id)
})

test('the flag for random ids is forwarded, and unknown flags are not', () => {
  for (const [given, sent] of [
    ['02', '02'],
    ['ff', '03'],
    ['09', '01'],
  ]) {
    const headers = writeTrace(readTrace({ traceparent: `00-${trace}-${span}-${given}` }))
    assert.equal(headers['traceparent'], `00-${trace}-${span}-${sent}`)
  }
})

test('the valid entries of W3C baggage are read', () => {
  const baggage = [' userId = %E6%A2%A8;ttl=1, none,a b=1', '__proto__=a=b,bad=%ff%,line=a%0Ab']
  assert.deepEqual(Object.entries(readTrace({ baggage, 'rpc_req_baggage.userid': '?' }).baggage!), [
    ['userId', '梨'],
    ['__proto__', 'a=b'],
    ['bad', '\uFFFD%'],
  ])
})

test('any baggage gives legal headers below 6 KiB, with the business key', async () => {
  const long = fc.nat(300).map((length) => 'x'.repeat(length))
  const text = fc.oneof(
    fc.string({ unit: fc.constantFrom('a', 'B', '梨', '\ud800', '\n', ' ', '%', ',') }),
    long,
  )
  const entries = fc.array(fc.tuple(text, text), { maxLength: 80, size: 'max' })
  const property = fc.property(entries, fc.constantFrom('http', 'grpc'), (all, carrier) => {
    const inSpan = all.map((entry) => entry.join('=')).join('&')
    const loaded = new Span(sofaTrace, '0.1', { baggage: inSpan }, 'client')
    const baggage = { ...Object.fromEntries(all), 'business-key': '订单-42' }
    const headers = writeTrace({ span: loaded, baggage }, carrier)
    const lines = Object.entries(headers).map((header) => header.join(': '))
    for (const line of lines) assert.match(line, /^[a-z\d_.-]+: [ -~]*$/)
    assert.ok(lines.join('\r\n').length < 6144)
    assert.equal(readTrace(headers).baggage?.['business-key'], '订单-42')
  })
  await fc.assert(property, { seed: 1, numRuns: 20 })
})

test('invalid trace headers are ignored', () => {
  for (const headers of [
    {},
    { 'x-b3-traceid': 'a b', 'x-b3-spanid': '0' },
    sofaOf('0..1'),
    sofaOf('0&a=b'),
    sofaOf('0'.padEnd(401, '.1')),
    { tracestate: 'a=1' },
    { 'trace-parent': good },
  ]) {
    assert.deepEqual(readTrace(headers), {})
  }
})

function sofaOf(id: string): TraceHeaders {
  return { 'sofa-traceid': 'a', 'sofa-rpcid': id }
}

test('the fast paths for messages give the same results as the general ones', async () => {
  const spans = fc
    .tuple(
      fc.constantFrom(trace, trace.slice(2), trace.toUpperCase(), `${trace}T`, '0'.repeat(32)),
      fc.constantFrom(
        '0',
        '0.1',
        '0.1.0.2',
        '12',
        '11400714819323198485',
        '7.31',
        '1.'.repeat(150) + '1',
      ),
      fc.record({
        isSampled: fc.boolean(),
        baggage: fc.constantFrom(
          '',
          'business-key=a%26b&',
          '_sys_random=1&',
          '_sys_tracestate=a%3Db&',
        ),
      }),
      fc.constantFrom(undefined, 'client', 'server', 'producer' as const),
    )
    .map((parameters) => new Span(...parameters))
  const property = fc.property(spans, spans, fc.boolean(), (one, other, isMixed) => {
    const headers = writeTrace({ span: one }, 'message')
    // Empty baggage and an empty `b3` header mean nothing, but rule out the fast paths.
    assert.deepEqual(headers, writeTrace({ span: one, baggage: {} }, 'message'))
    if (isMixed) headers['traceparent'] = writeTrace({ span: other }, 'message')['traceparent']!
    assert.deepEqual(readTrace(headers), readTrace({ ...headers, b3: '' }))
  })
  await fc.assert(property, { seed: 1, numRuns: 500 })
})
