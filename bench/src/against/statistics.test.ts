import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { criticalT, estimateRatio, judge, type Pair } from './statistics.ts'

const runCount = 2000

const range = fc.noBias(fc.integer({ min: 1, max: 2 ** 30 }))
const samples = await fc.sample(range, { seed: 66, numRuns: runCount * 8 * 6 })

/** Runs of 8 starts. The machine's speed varies for both sides, and each process has its own luck. */
function simulateRuns(factor: number, luckDeviation: number): Pair[][] {
  const uniforms = [...samples]
  const uniform = (): number => uniforms.pop()! / 2 ** 30
  const noise = (deviation: number): number =>
    Math.exp(deviation * Math.sqrt(-2 * Math.log(uniform())) * Math.cos(2 * Math.PI * uniform()))
  const simulateStart = (): Pair => {
    const machine = 100 * noise(0.5)
    return {
      candidate: machine * factor * noise(luckDeviation),
      baseline: machine * noise(luckDeviation),
    }
  }
  return Array.from({ length: runCount }, () => Array.from({ length: 8 }, simulateStart))
}

function shareOf(runs: readonly Pair[][], holds: (pairs: Pair[]) => boolean): number {
  return runs.filter(holds).length / runs.length
}

test('the critical values agree with the table of the t distribution', () => {
  const table = [
    [0.99, 1, 63.657],
    [0.99, 2, 9.925],
    [0.99, 7, 3.499],
    [0.99, 30, 2.75],
    [0.95, 10, 2.228],
  ] as const
  for (const [share, degrees, t] of table)
    assert.equal(Number(criticalT(share, degrees).toFixed(3)), t)
})

test('the interval contains the true ratio in 99 % of the runs', () => {
  const share = shareOf(simulateRuns(1.2, 0.05), (pairs) => {
    const { low, high } = estimateRatio(pairs)
    return low < 1.2 && 1.2 < high
  })
  assert.ok(share > 0.983 && share < 0.997, String(share))
})

test('a slowdown of 20 % is found, although the speed of the machine varies much more', () => {
  const isSlower = (pairs: Pair[]): boolean =>
    judge(estimateRatio(pairs), false).verdict === 'slower'
  assert.ok(shareOf(simulateRuns(1.2, 0.04), isSlower) > 0.99)
})

test('equal code almost never differs, and under heavy noise that is inconclusive', () => {
  for (const deviation of [0.01, 0.04, 0.3]) {
    const differs = (pairs: Pair[]): boolean =>
      judge(estimateRatio(pairs), false).verdict !== 'no difference'
    assert.ok(shareOf(simulateRuns(1, deviation), differs) < 0.015)
  }
  const isInconclusive = (pairs: Pair[]): boolean =>
    judge(estimateRatio(pairs), false).isInconclusive
  assert.equal(shareOf(simulateRuns(1, 0.01), isInconclusive), 0)
  assert.ok(shareOf(simulateRuns(1, 0.3), isInconclusive) > 0.95)
})

test('the verdict follows the interval and the direction of the metric', () => {
  const table = [
    // low, high, for a cost, for a rate
    [1.03, 1.3, 'slower', 'faster'],
    [0.7, 0.97, 'faster', 'slower'],
    [1.01, 1.05, 'no difference', 'no difference'],
    [0.95, 1.15, 'inconclusive', 'no difference'],
    [0.85, 1.05, 'no difference', 'inconclusive'],
  ] as const
  for (const [low, high, ...expected] of table) {
    const words = [false, true].map((higherIsBetter) => {
      const estimate = { ratio: Math.sqrt(low * high), low, high }
      const { verdict, isInconclusive } = judge(estimate, higherIsBetter)
      return isInconclusive ? 'inconclusive' : verdict
    })
    assert.deepEqual(words, expected, `${low} to ${high}`)
  }
})

test('one start, or a figure of 0, gives no interval', () => {
  const pair = { candidate: 1, baseline: 1 }
  assert.throws(() => estimateRatio([pair]), RangeError)
  assert.throws(() => estimateRatio([pair, { ...pair, candidate: 0 }]), RangeError)
})
