import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TraceSpan } from '@settee/observe/internal/api'
import { findGaps } from '../src/trace-audit.ts'

function traceOf(end: string): readonly TraceSpan[] {
  const spans: TraceSpan[] = []
  function add(
    parentId: string,
    service: string,
    name: string,
    kind: TraceSpan['kind'] = 'internal',
  ): string {
    const id = String(spans.length)
    const attributes = { 'business.key': 'order-1' }
    spans.push({
      id,
      parentId,
      service,
      name,
      kind,
      attributes,
      error: '',
      startedAt: 0,
      durationMs: 1,
    })
    return id
  }
  function call(parentId: string, caller: string, service: string, name: string): string {
    const server = add(add(parentId, caller, name, 'client'), service, name, 'server')
    const statement = add(server, service, 'INSERT INTO t VALUES (?)', 'client')
    add(statement, service, 'undo log write')
    add(statement, service, end)
    return server
  }
  const order = call(add('', 'buyer', 'buy'), 'buyer', 'order', 'shop.OrderService.purchase')
  call(order, 'order', 'stock', 'shop.StockService.deduct')
  const sent = add(order, 'order', 'send orders', 'producer')
  for (const service of ['shipping', 'mail']) add(sent, service, 'process orders', 'consumer')
  call(order, 'order', 'account', 'shop.AccountService.debit')
  return spans
}

const blamed = (spans: readonly TraceSpan[], isCommitted: boolean): string[] => [
  ...new Set(Array.from(findGaps(spans, 'order-1', isCommitted), ([service]) => service)),
]

test('the audit names the service of any span that is missing from a purchase', () => {
  const spans = traceOf('undo log delete')
  assert.deepEqual(blamed(spans, true), [])
  for (const [index, { service, name }] of spans.entries()) {
    assert.deepEqual(blamed(spans.toSpliced(index, 1), true), [service], name)
  }
})

test('the trace of a failed purchase must have each server span and each undo log application', () => {
  const spans = traceOf('undo log apply')
  assert.deepEqual(blamed(spans, false), [])
  assert.deepEqual(blamed(spans.slice(0, -1), false), ['account'])
  assert.deepEqual(
    blamed(
      spans.filter(({ service }) => service !== 'stock'),
      false,
    ),
    ['stock'],
  )
})
