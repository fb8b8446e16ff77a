/** Traces for tests: a large realistic one, and one with hostile content. */
import { createSeededRandom } from '@settee/kit/internal'
import type { Trace, TraceLog, TraceSpan } from '../../src/api.ts'

const startedAt = Date.UTC(2026, 0, 5, 12)

/** Creates a span from `from` to `to`, in ms since the start of the trace. */
export function spanAt(id: string, parentId: string, from: number, to: number): TraceSpan {
  return {
    id,
    parentId,
    service: 'shop',
    name: id,
    kind: 'internal',
    startedAt: startedAt + from,
    durationMs: to - from,
    error: '',
    attributes: {},
  }
}

export function traceOf(spans: readonly TraceSpan[], logs: readonly TraceLog[] = []): Trace {
  const [first] = spans
  const end = Math.max(...spans.map((span) => span.startedAt + span.durationMs))
  return {
    traceId: '4bf92f3577b34da6a3ce929d0e0e4736',
    service: first?.service ?? '',
    name: first?.name ?? '',
    startedAt,
    durationMs: end - startedAt,
    spanCount: spans.length,
    errorCount: spans.filter(({ error }) => error !== '').length,
    services: [...new Set(spans.map(({ service }) => service))],
    spans,
    logs,
    omittedCount: 0,
  }
}

/** @param shiftMs is added to all times, in ms. */
function createSpanList(shiftMs: number) {
  const spans: TraceSpan[] = []
  function add(
    parentId: string,
    [service, name, kind]: readonly [string, string, TraceSpan['kind']],
    [from, to]: readonly [number, number],
    overrides: Partial<TraceSpan> = {},
  ): string {
    const id = (spans.length + 1).toString(16).padStart(16, '0')
    const span = spanAt(id, parentId, from + shiftMs, to + shiftMs)
    spans.push({ ...span, service, name, kind, ...overrides })
    return id
  }
  return { spans, add }
}

/**
 * Creates the trace of a nightly settlement: one order after another, each with a debit and its
 * SQL.
 */
export function makeBigTrace(spanCount: number, at = startedAt): Trace {
  const random = createSeededRandom(7)
  const randomBetween = (min: number, max: number): number => min + random.float() * (max - min)
  const logs: TraceLog[] = []
  const shiftMs = at - startedAt
  let elapsedMs = 4
  const { spans, add } = createSpanList(shiftMs)
  const root = add('', ['billing', 'settle orders', 'internal'], [0, 0])
  const load = add(root, ['billing', 'order.list', 'client'], [1, 4])
  add(load, ['order', 'SELECT orders', 'client'], [1.4, 3.7], {
    attributes: { 'db.system': 'postgresql', 'db.query.text': 'SELECT * FROM orders WHERE open' },
  })
  while (spans.length < spanCount - 5) {
    const order = `order-${spans.length}`
    const [begin, orderMs] = [elapsedMs, randomBetween(3, 14)]
    const isRefused = random.float() < 0.006
    const error = isRefused ? 'account refused: not enough money' : ''
    const xid = `127.0.0.1:8091:${7000 + spans.length}`
    const parent = add(root, ['billing', 'settle order', 'internal'], [begin, begin + orderMs], {
      error,
      attributes: { order, xid },
    })
    const call = add(
      parent,
      ['billing', 'account.debit', 'client'],
      [begin + 0.3, begin + orderMs * 0.7],
      { error },
    )
    const debit = add(
      call,
      ['account', 'account.debit', 'server'],
      [begin + 0.5, begin + orderMs * 0.68],
      { error, attributes: { order, amount: Math.round(randomBetween(1, 900)) } },
    )
    add(debit, ['account', 'UPDATE accounts', 'client'], [begin + 0.8, begin + orderMs * 0.6], {
      attributes: { 'db.system': 'postgresql' },
    })
    if (isRefused) {
      logs.push({
        at: startedAt + shiftMs + begin + orderMs * 0.62,
        service: 'account',
        component: 'account',
        level: 'warn',
        message: `refused to debit ${order}: not enough money`,
        spanId: debit,
        attributes: { order },
      })
    } else
      add(
        parent,
        ['stock', 'stock.take', 'server'],
        [begin + orderMs * 0.72, begin + orderMs * 0.97],
      )
    elapsedMs += orderMs + 0.2
  }
  add(root, ['billing', 'report.write', 'client'], [elapsedMs, elapsedMs + 180])
  add(root, ['mail', 'send summary', 'producer'], [elapsedMs + 182, elapsedMs + 190])
  spans[0] = { ...spans[0]!, durationMs: elapsedMs + 191 }
  logs.push({
    at: startedAt + shiftMs + 0.5,
    service: 'billing',
    component: 'billing',
    level: 'info',
    message: 'settlement begins',
    spanId: root,
    attributes: {},
  })
  return { ...traceOf(spans, logs), startedAt: at, durationMs: elapsedMs + 191 }
}

/** Creates a trace in which every text is malicious or malformed. */
export function makeHostileTrace(at = startedAt): Trace {
  const html = '<img src=x onerror="document.title=`taken`"><script>alert(1)</script>'
  const attributes: Record<string, string | number | boolean> = {
    html,
    binary: '\u0000\u0001\u001B[31m\uD800',
    'turns round': 'invoice\u202Efdp.exe',
    huge: 'A'.repeat(200_000),
    'no spaces': 'x'.repeat(500),
    ['k'.repeat(2000)]: true,
    constructor: 'a name of every object',
    xid: '../../../needs?<b>',
    '': '',
  }
  Object.defineProperty(attributes, '__proto__', { value: 'polluted', enumerable: true })
  const first = { ...spanAt('1'.repeat(16), '', 0, 50), name: html, service: html, attributes }
  const second = {
    ...spanAt('2'.repeat(16), first.id, 5, 20),
    name: '😀'.repeat(3000),
    service: '__proto__',
    error: `${html}\n${'E'.repeat(100_000)}`,
  }
  // Each is the parent of the other.
  const cycle = [spanAt('a', 'b', 10, 20), spanAt('b', 'a', 12, 18)]
  const log: TraceLog = {
    at: at + 7,
    service: html,
    component: html,
    level: 'error',
    message: html,
    spanId: first.id,
    attributes,
  }
  const spans = [first, second, ...cycle, spanAt('c', 'gone', -5, 90)]
  const shiftedSpans = spans.map((span) => ({
    ...span,
    startedAt: span.startedAt + at - startedAt,
  }))
  return { ...traceOf(shiftedSpans, [log]), startedAt: at, durationMs: 90 }
}
