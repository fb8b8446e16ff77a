import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeEntry, Span, type RequestContext } from '@settee/kit'
import * as fc from 'fast-check'
import { joinFields, LineFormat } from './json-line.ts'

const texts = fc.oneof(
  fc.string(),
  fc.string({ unit: 'binary' }),
  fc.constantFrom('"', '\\', 'a\n', '\u001b[2J', '\ud800', '","level":"error'),
)

test('a line has the same text as JSON.stringify gives, whatever its names and values', async () => {
  const names = fc.oneof(
    texts,
    fc.constantFrom('amount', 'order.id', '7', 'xid', 'level', 'toString', '__proto__'),
  )
  const values = fc.oneof(texts, fc.double(), fc.jsonValue({ maxDepth: 2 }), fc.constant(undefined))
  const contexts: fc.Arbitrary<RequestContext> = fc.record(
    {
      span: fc.constantFrom(new Span('0ad1348f', '0.1'), new Span('not "hex"', '0')),
      xid: fc.oneof(fc.constant('10.0.0.1:8091:7'), texts),
      baggage: fc.record({ 'business-key': texts }),
    },
    { requiredKeys: [] },
  )
  const format = new LineFormat('info', 'order "a"', 'shop')
  const entries = fc.array(fc.tuple(names, values), { maxLength: 3 })
  const property = fc.property(texts, contexts, entries, (text, context, pairs) => {
    const { message, fields } = describeEntry(text, Object.fromEntries(pairs))
    const line = format.format(message, context, fields)
    const { time } = JSON.parse(line) as { time: string }
    const head = { level: 'info', time, service: 'order "a"', component: 'shop' }
    const parts = [head, joinFields(context, fields), { message }]
      .map((part) => JSON.stringify(part).slice(1, -1))
      .filter((part) => part !== '')
    assert.equal(line, `{${parts.join(',')}}\n`)
  })
  await fc.assert(property, { seed: 1, numRuns: 500 })
})

test('consecutive lines have the fields of their own requests', () => {
  const format = new LineFormat('info', 'order', 'shop')
  const span = new Span('a'.repeat(32), '0')
  const contexts: RequestContext[] = [
    { span, xid: 'a' },
    { span, xid: 'b' },
    { span, xid: 'b', baggage: { 'business-key': 'order-42' } },
    { span: new Span('b'.repeat(32), '0'), xid: 'b', baggage: { 'business-key': 'order-42' } },
    {},
  ]
  for (const context of contexts) {
    const line = JSON.parse(format.format('sold', context, {})) as Record<string, unknown>
    assert.deepEqual(
      [line['trace_id'], line['xid'], line['business_key']],
      [context.span?.traceId, context.xid, context.baggage?.['business-key']],
    )
  }
})
