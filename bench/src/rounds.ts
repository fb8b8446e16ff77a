/** Reports systems that take turns for several rounds. */
import { messageOf } from '@settee/kit'
import type { BenchOptions, Figures, Finding, Metric, Report, Workload } from './harness.ts'

export function roundCountOf({ quick }: BenchOptions): number {
  return quick ? 1 : 3
}

export type Durations = Required<Pick<Workload, 'warmUpMs' | 'durationMs'>>

/** The durations of a short turn. Only the first round has the full warm-up. */
export function durationsOf(round: number, { quick }: BenchOptions): Durations {
  if (quick) return { warmUpMs: 500, durationMs: 500 }
  return { warmUpMs: round === 0 ? 4000 : 200, durationMs: 1200 }
}

type MeasureTurn<System, Result> = (system: System, round: number) => Promise<Result>

/** Measures one system after the other in each round, and returns the rounds of each system. */
export function inTurns<System, Result>(
  systems: readonly System[],
  options: BenchOptions,
  measureTurn: MeasureTurn<System, Result>,
): Promise<[System, Result[]][]> {
  return inCountedTurns(systems, roundCountOf(options), measureTurn)
}

/** Like {@link inTurns}, for short turns that need more rounds than usual. */
export async function inCountedTurns<System, Result>(
  systems: readonly System[],
  roundCount: number,
  measureTurn: MeasureTurn<System, Result>,
): Promise<[System, Result[]][]> {
  const all = systems.map((system): [System, Result[]] => [system, []])
  for (let round = 0; round < roundCount; round++) {
    for (const [system, rounds] of all)
      rounds.push(await nameFailure(system, () => measureTurn(system, round)))
  }
  return all
}

/** The ways in which the benchmarks describe a system. */
interface Described {
  readonly system?: unknown
  readonly name?: unknown
  readonly names?: unknown
  readonly label?: unknown
  /** The output of a process that does not write to this terminal. */
  readonly log?: (() => string) | undefined
}

const logTailChars = 4000

/** Runs a part of a benchmark. Its error then names the system, and shows the end of its log. */
export async function nameFailure<Result>(
  system: unknown,
  work: () => Promise<Result>,
): Promise<Result> {
  try {
    return await work()
  } catch (cause) {
    const log = (system as Described | undefined)?.log?.().slice(-logTailChars)
    const ending = log ? `\nIts log ends with:\n${log}` : ''
    const message = `The turn of ${findName(system) ?? 'a system'} has failed: ${messageOf(cause)}`
    throw new Error(message + ending, { cause })
  }
}

function findName(system: unknown): string | undefined {
  if (typeof system === 'string' || typeof system === 'number') return String(system)
  if (typeof system !== 'object' || system === null) return undefined
  if (Array.isArray(system)) return findName(system[0])
  const { system: inner, name, names, label } = system as Described
  return findName(names ?? label ?? name ?? inner)
}

/** Returns the rounds of a single system. */
export async function inRounds<Result>(
  options: BenchOptions,
  measureRound: (round: number) => Promise<Result>,
): Promise<Result[]> {
  const rounds: Result[] = []
  for (let round = 0; round < roundCountOf(options); round++) rounds.push(await measureRound(round))
  return rounds
}

/** Adds the median of each metric, and prints its range. `figures` has what was measured only once. */
export function addRounds(
  report: Report,
  finding: Omit<Finding, 'figures'> & Partial<Finding>,
  rounds: readonly Figures[],
): void {
  const { medians, ranges } = summarize(rounds)
  report.add({ ...finding, figures: { ...medians, ...finding.figures } })
  console.log(`range ${report.name}, ${finding.case}: ${finding.system}: ${ranges.join(', ')}`)
}

/** For a metric such as the longest delay, whose worst value the median round would hide. */
export function highestOf(rounds: readonly Figures[], metric: Metric): Figures {
  return { [metric]: Math.max(...rounds.map((round) => round[metric]!)) }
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
