import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listSearchKeys } from './search-keys.ts'

const traceId = '4bf92f3577b34da6a3ce929d0e0e4736'
const cases = {
  'order-10': [],
  '127.0.0.1:8091:7': [],
  'db.internal:8091:7': [],
  '50%': [],
  '"order-10",': ['order-10'],
  '「order-10」。': ['order-10'],
  '\u200border-10\u00a0': ['order-10'],
  '127.0.0.1%3A8091%3A7': ['127.0.0.1:8091:7'],
  'http://localhost:7091/#/transactions/127.0.0.1%3A8091%3A7?tab=rows': ['127.0.0.1:8091:7'],
  'customer = c42': ['customer=c42', 'c42'],
  'xid: 127.0.0.1:8091:7': ['xid=127.0.0.1:8091:7', '127.0.0.1:8091:7'],
  '"business_key":"order-10"': ['business_key":"order-10', 'business_key=order-10', 'order-10'],
  [`00-${traceId}-00f067aa0ba902b7-01`]: [traceId],
  '"pay(7)",': ['pay(7)', 'pay(7'],
  '(order-10)': ['order-10'],
  '"p%2Fq"': ['p%2Fq', 'p/q'],
  '"': [],
}

for (const [text, others] of Object.entries(cases)) {
  test(`the keys of ${JSON.stringify(text)}`, () => {
    assert.deepEqual(listSearchKeys(text), [text, ...others])
  })
}
