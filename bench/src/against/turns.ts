/**
 * Warms up two running sides, and measures them in alternating turns. Both sides always perform the
 * same number of operations, so that they compile the same code and write as many snapshots.
 */
import type { Figures } from '../harness.ts'
import type { Case, Pace, Turn } from './load.ts'
import type { Plan } from './plans.ts'
import type { Side } from './side.ts'

type Runner = Omit<Side, 'processes' | 'serverVersion'>

/** Short turns let both sides meet the same noise. */
const usualPace: Pace = { limitMs: 12_000, turnMs: 120, roundCount: 16 }
const quickPace: Pace = { limitMs: 500, turnMs: 300, roundCount: 2 }
/** Linux counts CPU time in steps of 10 ms, which a few operations may not reach. */
const minTurnCount = 8

/** Returns the figures of each chosen case, in the order of `sides`. */
export async function measureSides(
  sides: readonly Runner[],
  { workload, cases }: Pick<Plan, 'workload' | 'cases'>,
  quick: boolean,
): Promise<Figures[][]> {
  const pace = quick ? quickPace : (workload.pace ?? usualPace)
  const { itemsPerOperation = 1 } = workload
  const figures: Figures[][] = []
  for (const oneCase of workload.cases.slice(0, workload.cases.indexOf(cases.at(-1)!) + 1)) {
    // A case that is not chosen still warms up the later ones.
    const turn = await warmUp(sides, oneCase, pace)
    if (!cases.includes(oneCase)) continue
    const wantedCount = oneCase.warmUpCount / 2
    figures.push(await measureCase(sides, turn, { ...pace, wantedCount }, itemsPerOperation))
  }
  return figures
}

/** Both sides run at once. Returns the first turn to measure. */
async function warmUp(sides: readonly Runner[], oneCase: Case, pace: Pace): Promise<Turn> {
  const { inFlight, warmUpCount } = oneCase
  // The full load would make the calls of cold processes exceed their timeouts.
  for (let count = 1; count < inFlight; count *= 2)
    await Promise.all(sides.map((side) => side.runTurn({ inFlight: count, count })))
  const endMs = performance.now() + pace.limitMs
  let [turn, doneCount] = [{ inFlight, count: inFlight }, 0]
  do {
    const timesMs = await Promise.all(sides.map((side) => side.runTurn(turn)))
    doneCount += turn.count
    turn = resize(turn, timesMs, pace)
  } while (doneCount < warmUpCount && performance.now() < endMs)
  await Promise.all(sides.map((side) => side.settle()))
  return turn
}

/**
 * A busy machine gets further rounds, until it reaches `wantedCount` operations or the time limit.
 * The CPU time includes what a side does in the background during the other's turns.
 */
async function measureCase(
  sides: readonly Runner[],
  firstTurn: Turn,
  pace: Pace & { readonly wantedCount: number },
  itemsPerOperation: number,
): Promise<Figures[]> {
  const tallies = sides.map((side) => ({ side, before: side.readCpuUs(), elapsedMs: 0 }))
  const endMs = performance.now() + pace.limitMs
  let [turn, doneCount] = [firstTurn, 0]
  const needsMore = (): boolean => doneCount < pace.wantedCount && performance.now() < endMs
  for (let round = 0; round < pace.roundCount || needsMore(); round += 2) {
    const timesMs: number[] = []
    // The order A B B A cancels a steady change in the speed of the machine.
    for (const tally of [...tallies, ...tallies.toReversed()]) {
      timesMs.push(await tally.side.runTurn(turn))
      tally.elapsedMs += timesMs.at(-1)!
    }
    doneCount += 2 * turn.count
    turn = resize(turn, timesMs, pace)
  }
  const itemCount = doneCount * itemsPerOperation
  const latencies = await Promise.all(sides.map((side) => side.settle()))
  return tallies.map(({ side, before, elapsedMs }, i) => {
    const after = side.readCpuUs()
    return {
      opsPerSecond: (itemCount * 1000) / elapsedMs,
      cpuUsPerOp: (after.all - before.all) / itemCount,
      serverCpuUsPerOp: (after.server - before.server) / itemCount,
      ...latencies[i],
    }
  })
}

/** Aims at `turnMs`, so that a busy machine gives a wider interval and not a much longer run. */
function resize({ inFlight, count }: Turn, timesMs: readonly number[], { turnMs }: Pace): Turn {
  const meanMs = timesMs.reduce((sum, timeMs) => sum + timeMs) / timesMs.length
  return {
    inFlight,
    count: Math.max(2 * inFlight, minTurnCount, Math.round((count * turnMs) / meanMs)),
  }
}
