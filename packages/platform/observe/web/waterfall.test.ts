import assert from 'node:assert/strict'
import { test } from 'node:test'
import { makeBigTrace, makeHostileTrace, spanAt, traceOf } from '../test/support/traces.ts'
import { findCriticalPath, sumTimeShares } from './critical-path.ts'
import { buildSpanTree, findCauses } from '../src/span-tree.ts'
import { listRows, revealSpan, type WaterfallRow } from './waterfall.ts'

const closed: ReadonlySet<string> = new Set()

/** The rows as a text: `2 × name`, indented by their depth. */
function draw(rows: readonly WaterfallRow[]): readonly string[] {
  return rows.map((row) => {
    const indent = '  '.repeat(row.depth)
    if (row.type === 'log') return `${indent}"${row.log.message}"`
    if (row.type === 'run') return `${indent}${row.nodes.length} × ${row.nodes[0]!.span.name}`
    return indent + row.node.span.name
  })
}

test('a trace of 2,000 spans has a few rows, and any span can be revealed', () => {
  const { spans, logs } = makeBigTrace(2000)
  const tree = buildSpanTree(spans)
  assert.deepEqual(draw(listRows(tree, { toggled: closed, logs })), [
    'settle orders',
    '  "settlement begins"',
    '  order.list',
    '    SELECT orders',
    '  399 × settle order',
    '  report.write',
    '  send summary',
  ])
  for (const { id } of findCauses(tree)) {
    const toggled = revealSpan(tree, id, closed)
    const row = listRows(tree, { toggled, logs }).find(({ key }) => key === id)
    assert.equal(row?.depth, 4)
  }
})

test('spans of an expanded run are labelled with the attribute that differs', () => {
  const spans = [1, 2, 3, 4].map((order) => ({
    ...spanAt(String(order), '', order, order + 1),
    name: 'debit',
    attributes: { system: 'same', order },
  }))
  const rows = listRows(buildSpanTree(spans), { toggled: new Set(['run 1']), logs: [] })
  assert.deepEqual(
    rows.map((row) => (row.type === 'span' ? row.mark : row.type)),
    ['run', 'order=1', 'order=2', 'order=3', 'order=4'],
  )
})

test('log lines appear between spans in time order', () => {
  const spans = [spanAt('a', '', 0, 100), spanAt('b', 'a', 10, 20), spanAt('c', 'a', 30, 40)]
  const [first] = makeHostileTrace().logs
  const log = { ...first!, message: 'hello', spanId: 'a', at: spans[0]!.startedAt + 25 }
  const rows = listRows(buildSpanTree(spans), { toggled: closed, logs: [log] })
  assert.deepEqual(draw(rows), ['a', '  b', '  "hello"', '  c'])
})

test('cycles, missing parents and very deep traces lose no span', () => {
  const chain = Array.from({ length: 20_000 }, (_none, i) => spanAt(`${i}`, `${i - 1}`, i, 30_000))
  for (const { spans } of [makeHostileTrace(), traceOf(chain)]) {
    const tree = buildSpanTree(spans)
    const rows = listRows(tree, { toggled: closed, logs: [] })
    assert.deepEqual(rows.map(({ key }) => key).toSorted(), spans.map(({ id }) => id).toSorted())
    for (const root of tree.roots) findCriticalPath(root)
  }
})

test('the critical path follows the child that ended last, and accounts for all of the time', () => {
  const spans = [
    spanAt('place', '', 0, 100),
    spanAt('audit', 'place', 10, 50),
    spanAt('debit', 'place', 12, 80),
    spanAt('update', 'debit', 20, 70),
    // Nothing waited for a span that started after the response.
    spanAt('mail', 'place', 110, 300),
  ]
  const tree = buildSpanTree(spans)
  const path = findCriticalPath(tree.roots[0]!)
  assert.deepEqual(
    sumTimeShares(path, tree.byId).map(({ name, durationMs }) => [name, durationMs]),
    [
      ['update', 50],
      ['place', 32],
      ['debit', 18],
    ],
  )
})

test('a cause is a failed span without a failed child', () => {
  const spans = [spanAt('a', '', 0, 9), spanAt('b', 'a', 1, 8), spanAt('c', 'b', 2, 7)]
  const tree = buildSpanTree(spans.map((span, i) => ({ ...span, error: i < 2 ? 'refused' : '' })))
  assert.deepEqual(
    findCauses(tree).map(({ id }) => id),
    ['b'],
  )
})

test('the cause of the overall failure is listed before failures that were recovered', () => {
  const [some] = makeHostileTrace().spans
  const span = (id: string, parentId: string, startedAt: number, error: string) => ({
    ...some!,
    id,
    parentId,
    startedAt,
    durationMs: 1,
    error,
  })
  const tree = buildSpanTree([
    span('buy', '', 0, 'poor'),
    span('deduct', 'buy', 1, ''),
    span('commit', 'deduct', 2, 'locked'),
    span('debit', 'buy', 3, 'poor'),
  ])
  assert.deepEqual(
    findCauses(tree).map(({ id }) => id),
    ['debit', 'commit'],
  )
})
