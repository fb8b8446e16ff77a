/** The cases `1`, `32` and `request`: the systems take turns with the same operation. */
import type { BenchOptions, Figures, Report } from '@settee/bench'
import { addRounds, inTurns } from '@settee/bench/rounds'
import type { Load } from './application.ts'
import type { System } from './systems.ts'

interface Comparison {
  /** The application's method. */
  readonly method: string
  readonly titlePrefix: string
  /** The highest share of the best peer's CPU time, by the number in flight. */
  readonly targets: Readonly<Record<number, number>>
}

export const threeSteps: Comparison = {
  method: 'measure',
  titlePrefix: '',
  targets: { 1: 0.5, 32: 0.1 },
}
export const requests: Comparison = {
  method: 'measureRequests',
  titlePrefix: 'request, ',
  targets: { 1: 0.5, 32: 0.5 },
}

const warmUpMs = 8000
const turn = { warmUpMs: 300, durationMs: 2000 }
const quickTurn = { warmUpMs: 200, durationMs: 500 }

export async function compareSystems(
  { method, titlePrefix, targets }: Comparison,
  report: Report,
  systems: readonly System[],
  inFlights: readonly number[],
  options: BenchOptions,
): Promise<void> {
  const contestants = systems.flatMap(({ systems: names, version, ours, application }) =>
    names.map((system, index) => ({
      label: { system, version, ours },
      measure: (load: Load) => application.ask<Figures>(method, index, load),
    })),
  )
  for (const { measure } of options.quick ? [] : contestants)
    await measure({ inFlight: 32, warmUpMs, durationMs: 0 })
  for (const inFlight of inFlights) {
    const load = { inFlight, ...(options.quick ? quickTurn : turn) }
    const title = `${titlePrefix}${inFlight} in flight`
    for (const [{ label }, rounds] of await inTurns(contestants, options, (one) =>
      one.measure(load),
    ))
      addRounds(report, { ...label, case: title }, rounds)
    printShare(report, title, targets[inFlight]!)
  }
}

function printShare(report: Report, title: string, target: number): void {
  const [_ours, ...peers] = report
    .rows()
    .filter((row) => row.case === title && row.metric === 'cpuUsPerOp')
  const best = peers.toSorted((one, other) => one.value - other.value)[0]
  if (best === undefined) return
  const share = (1 / best.ratio).toPrecision(2)
  console.log(
    `target ${report.name}, ${title}: ${share} of the CPU time of ${best.system}; at most ${target}`,
  )
}
