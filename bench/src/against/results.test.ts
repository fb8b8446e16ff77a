import assert from 'node:assert/strict'
import { test } from 'node:test'
import { exitCodeOf, formatResults, rowsOf, summarize, type Comparison } from './results.ts'

/** @param factors the candidate's CPU time in each start, if the baseline's is 1. */
function compareWith(factors: readonly number[]): Comparison {
  const starts = factors.map((factor) => ({
    candidate: { opsPerSecond: 1000 / factor, cpuUsPerOp: 100 * factor, p99Ms: 9 },
    baseline: { opsPerSecond: 1000, cpuUsPerOp: 100, p99Ms: 3 },
  }))
  const builds = {
    candidate: { version: '0.3.0', commit: undefined },
    baseline: { version: '0.3.0', commit: 'd1bb' },
  }
  return { name: 'tx', quick: false, builds, results: summarize('empty', starts) }
}

test("the baseline's rows say how many times better the candidate is", () => {
  const rows = rowsOf(compareWith([1.25, 1.25]))
  const names = { name: 'tx', case: 'empty', system: 'settee', version: '0.3.0' }
  const cpu = { ...names, metric: 'cpuUsPerOp', unit: 'us' }
  const interval = { ratio: 0.8, ratioLow: 0.8, ratioHigh: 0.8 }
  const judged = { ...interval, verdict: 'slower', isInconclusive: false }
  assert.deepEqual(rows.slice(2, 4), [
    { ...cpu, value: 125, ratio: 1, side: 'candidate' },
    { ...cpu, value: 100, ...judged, side: 'baseline', commit: 'd1bb' },
  ])
  assert.deepEqual([rows[1]!.metric, rows[1]!.ratio], ['opsPerSecond', 0.8])
})

test('the table tells two sides with the same version apart, and marks a wide interval', () => {
  const table = formatResults(compareWith([0.8, 1.25, 0.8, 1.25]))
  assert.match(table, /candidate 0\.3\.0 +baseline 0\.3\.0/)
  assert.match(
    table,
    /cpuUsPerOp +100 +100 +1\.00 \(0\.47 to 2\.12\) +no difference \(inconclusive\)/,
  )
})

test('the exit code is 2 for a slowdown and 3 for a wide interval, and ignores latencies', () => {
  const codes = [
    [1, 1],
    [0.8, 0.8],
    [1.2, 1.2],
    [0.8, 1.2],
  ].map((one) => exitCodeOf(compareWith(one)))
  assert.deepEqual(codes, [0, 0, 2, 3])
  assert.equal(exitCodeOf({ ...compareWith([1.2, 1.2]), quick: true }), 0)
})
