/** Turns the figures of all starts into rows, a table of verdicts and an exit code. */
import { formatTable } from 'settee/table'
import { metrics, round, type Figures, type Metric, type Row } from '../harness.ts'
import { estimateRatio, geometricMeanOf, invert, judge } from './statistics.ts'
import type { Estimate, Judgement } from './statistics.ts'

export const roles = ['candidate', 'baseline'] as const

export type Role = (typeof roles)[number]

export interface Result extends Readonly<Record<Role, number>> {
  readonly case: string
  readonly metric: Metric
  readonly estimate: Estimate
  /** Latencies have none. */
  readonly judgement: Judgement | undefined
}

export interface Comparison {
  readonly name: string
  readonly quick: boolean
  readonly builds: Readonly<Record<Role, { version: string; commit: string | undefined }>>
  readonly results: readonly Result[]
}

/** The baseline's rows have the interval of `ratio`, and the verdict on the candidate. */
export interface ComparedRow extends Row, Partial<Judgement> {
  readonly side: Role
  /** Absent for the working tree. */
  readonly commit?: string
  readonly ratioLow?: number
  readonly ratioHigh?: number
}

const exitCodes = { slower: 2, inconclusive: 3 } as const

const judgedMetrics: readonly Metric[] = ['opsPerSecond', 'cpuUsPerOp', 'serverCpuUsPerOp']

export function summarize(
  caseName: string,
  starts: readonly Readonly<Record<Role, Figures>>[],
): Result[] {
  return (Object.keys(starts[0]!.candidate) as Metric[]).map((metric) => {
    const pairs = starts.map(({ candidate, baseline }) => ({
      candidate: candidate[metric]!,
      baseline: baseline[metric]!,
    }))
    const estimate = estimateRatio(pairs)
    const { higherIsBetter } = metrics[metric]
    return {
      case: caseName,
      metric,
      candidate: geometricMeanOf(pairs.map((pair) => pair.candidate)),
      baseline: geometricMeanOf(pairs.map((pair) => pair.baseline)),
      estimate,
      judgement: judgedMetrics.includes(metric) ? judge(estimate, higherIsBetter) : undefined,
    }
  })
}

export function rowsOf({ name, quick, builds, results }: Comparison): ComparedRow[] {
  return results.flatMap((result) => {
    const { metric, estimate, judgement } = result
    const { unit, higherIsBetter } = metrics[metric]
    const { ratio, low, high } = higherIsBetter ? estimate : invert(estimate)
    const compared = { ratio: round(ratio), ratioLow: round(low), ratioHigh: round(high) }
    return roles.map((side): ComparedRow => {
      const { version, commit } = builds[side]
      return {
        name,
        case: result.case,
        system: 'settee',
        version,
        metric,
        value: round(result[side]),
        unit,
        ...(side === 'candidate' ? { ratio: 1 } : { ...compared, ...judgement }),
        side,
        ...(commit !== undefined && { commit }),
        ...(quick && { quick }),
      }
    })
  })
}

export function formatResults({ builds, results }: Comparison): string {
  const sides = roles.map((role) => `${role} ${builds[role].version}`)
  const lines = results.map((result) => {
    const { ratio, low, high } = result.estimate
    const { verdict = '', isInconclusive = false } = result.judgement ?? {}
    return [
      result.case,
      result.metric,
      ...roles.map((role) => result[role].toLocaleString('en', { maximumSignificantDigits: 4 })),
      `${ratio.toFixed(2)} (${low.toFixed(2)} to ${high < 100 ? high.toFixed(2) : 'over 100'})`,
      isInconclusive ? `${verdict} (inconclusive)` : verdict,
    ]
  })
  return formatTable(['case', 'metric', ...sides, 'ratio', 'verdict'], lines)
}

/** A quick run only shows that the comparison works. */
export function exitCodeOf({ quick, results }: Comparison): number {
  const judgements = quick ? [] : results.map(({ judgement }) => judgement)
  if (judgements.some((one) => one?.verdict === 'slower')) return exitCodes.slower
  return judgements.some((one) => one?.isInconclusive) ? exitCodes.inconclusive : 0
}
