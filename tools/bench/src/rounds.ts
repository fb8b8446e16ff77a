/** Reports systems that take turns for several rounds. */
import type { BenchOptions, Figures, Finding, Metric, Report } from './harness.ts'

export function roundCountOf({ quick }: BenchOptions): number {
  return quick ? 1 : 3
}

/** Adds the median of each metric, and prints its range. `figures` has what was measured only once. */
export function addRounds(report: Report, finding: Finding, rounds: readonly Figures[]): void {
  const { medians, ranges } = summarize(rounds)
  report.add({ ...finding, figures: { ...medians, ...finding.figures } })
  console.log(`range ${report.name}, ${finding.case}: ${finding.system}: ${ranges.join(', ')}`)
}

function summarize(rounds: readonly Figures[]): { medians: Figures; ranges: string[] } {
  const medians: Partial<Record<Metric, number>> = {}
  const ranges = (Object.keys(rounds[0]!) as Metric[]).map((metric) => {
    const values = rounds.map((round) => round[metric]!).toSorted((one, other) => one - other)
    medians[metric] = values[values.length >> 1]!
    const [lowest, highest] = [values[0]!, values.at(-1)!].map((one) => Number(one.toPrecision(3)))
    return `${metric} ${lowest} to ${highest}`
  })
  return { medians, ranges }
}
