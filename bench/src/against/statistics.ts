/** Turns the figures of two versions into a ratio, its confidence interval and a verdict. */

/** A release has about 50 verdicts, so 95 % would raise a false alarm in most releases. */
export const confidence = 0.99
/** A difference counts only if the whole interval lies beyond this factor. */
const toleratedFactor = 1.02
/** "No difference" is inconclusive while the interval allows a slowdown by this factor. */
const relevantFactor = 1.1

export type Verdict = 'slower' | 'faster' | 'no difference'

/** The figures of both sides from one start of all processes. */
export interface Pair {
  readonly candidate: number
  readonly baseline: number
}

/** The candidate's figure divided by the baseline's. */
export interface Estimate {
  readonly ratio: number
  readonly low: number
  readonly high: number
}

export interface Judgement {
  readonly verdict: Verdict
  readonly isInconclusive: boolean
}

/**
 * Student's paired t interval on the logarithms. The pairs must be independent, which the turns of
 * the same processes are not: they share the decisions of the optimising compiler.
 */
export function estimateRatio(pairs: readonly Pair[]): Estimate {
  if (pairs.length < 2) throw new RangeError('an interval needs at least two pairs')
  const logs = pairs.map(({ candidate, baseline }) => Math.log(candidate / baseline))
  if (!logs.every(Number.isFinite))
    throw new RangeError(`only positive figures have a ratio: ${JSON.stringify(pairs)}`)
  const mean = meanOf(logs)
  const degrees = logs.length - 1
  const variance = logs.reduce((sum, log) => sum + (log - mean) ** 2, 0) / degrees
  const margin = criticalT(confidence, degrees) * Math.sqrt(variance / logs.length)
  return { ratio: Math.exp(mean), low: Math.exp(mean - margin), high: Math.exp(mean + margin) }
}

export function judge(estimate: Estimate, higherIsBetter: boolean): Judgement {
  const cost = higherIsBetter ? invert(estimate) : estimate
  if (cost.low > toleratedFactor) return { verdict: 'slower', isInconclusive: false }
  if (cost.high < 1 / toleratedFactor) return { verdict: 'faster', isInconclusive: false }
  return { verdict: 'no difference', isInconclusive: cost.high > relevantFactor }
}

export function invert({ ratio, low, high }: Estimate): Estimate {
  return { ratio: 1 / ratio, low: 1 / high, high: 1 / low }
}

export function geometricMeanOf(values: readonly number[]): number {
  return Math.exp(meanOf(values.map(Math.log)))
}

/** Returns the `t` for which Student's distribution has `share` of its mass between `-t` and `t`. */
export function criticalT(share: number, degrees: number): number {
  let [low, high] = [0, Math.PI / 2]
  for (let step = 0; step < 60; step++) {
    const middle = (low + high) / 2
    if (centralMassOf(middle, degrees) < share) low = middle
    else high = middle
  }
  return Math.sqrt(degrees) * Math.tan(low)
}

/** The finite series for whole degrees of freedom. `angle` is `atan(t / sqrt(degrees))`. */
function centralMassOf(angle: number, degrees: number): number {
  const isOdd = degrees % 2 === 1
  let [sum, term] = [0, isOdd ? Math.cos(angle) : 1]
  for (let power = degrees % 2; power <= degrees - 2; power += 2) {
    sum += term
    term *= (Math.cos(angle) ** 2 * (power + 1)) / (power + 2)
  }
  return isOdd ? (2 / Math.PI) * (angle + Math.sin(angle) * sum) : Math.sin(angle) * sum
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}
