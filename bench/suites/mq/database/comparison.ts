/** The systems take turns to send and consume messages. */
import type { BenchOptions, Figures, Report } from '@settee/bench'
import { addRounds, inTurns } from '@settee/bench/rounds'
import type { Load, Sent } from './application.ts'
import { finishDeferredWork, startSystem, type System } from './systems.ts'

interface Comparison {
  readonly title: string
  /**
   * `minCount` applies only to Settee. Its turns together must be long enough for a checkpoint of
   * the journal and a snapshot of the queue.
   */
  readonly load: Load
  /** The highest share of the best peer's CPU time. */
  readonly target?: number
}

export const comparisons: ReadonlyMap<string, Comparison> = new Map<string, Comparison>([
  ['64', { title: '64 in flight', load: { inFlight: 64, minCount: 40_000 }, target: 1 / 3 }],
  ['1', { title: '1 in flight', load: { inFlight: 1, minCount: 11_000 }, target: 1 }],
  ['bulk', { title: 'bulks of 64', load: { inFlight: 1, bulkSize: 64, minCount: 40_000 } }],
])

export async function compareSystems(
  report: Report,
  names: readonly string[],
  cases: readonly string[],
  options: BenchOptions,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const systems: System[] = []
  for (const name of names) {
    const system = await startSystem(stack, name)
    systems.push(system)
    await system.application.ask('startConsumer')
    // Settee's log is then full, so that retention deletes as much as is written.
    await measureTurn(system, { inFlight: 64, minMs: 4000, minCount: 230_000 }, options)
  }
  for (const { title, load, target } of cases.map((name) => comparisons.get(name)!)) {
    const all = await inTurns(systems, options, (one) => measureTurn(one, load, options))
    for (const [{ label }, rounds] of all) {
      // The median would omit the round that has the checkpoint.
      const figures = { ...meanOf(rounds, 'cpuUsPerOp'), ...meanOf(rounds, 'databaseCpuUsPerOp') }
      addRounds(report, { ...label, case: title, figures }, rounds)
    }
    if (target !== undefined) printShares(report, title, target)
  }
}

async function measureTurn(system: System, load: Load, { quick }: BenchOptions): Promise<Figures> {
  const [beforeUs, databaseBeforeUs] = [system.cpuUs(), system.databaseCpuUs()]
  const { count, ...figures } = await system.application.ask<Sent>('send', {
    ...load,
    minMs: quick ? 300 : (load.minMs ?? 2000),
    ...((quick || !system.label.ours) && { minCount: 0 }),
  } satisfies Load)
  await finishDeferredWork(system)
  return {
    cpuUsPerOp: (system.cpuUs() - beforeUs) / count,
    databaseCpuUsPerOp: (system.databaseCpuUs() - databaseBeforeUs) / count,
    ...figures,
  }
}

function meanOf(rounds: readonly Figures[], metric: keyof Figures): Figures {
  return { [metric]: rounds.reduce((sum, round) => sum + round[metric]!, 0) / rounds.length }
}

function printShares(report: Report, title: string, target: number): void {
  const rows = report.rows().filter((row) => row.case === title && row.metric === 'cpuUsPerOp')
  const ours = rows.filter(({ system }) => system.startsWith('settee'))
  const [best] = rows.slice(ours.length).toSorted((one, other) => one.value - other.value)
  if (best === undefined) return
  for (const { system, value } of ours) {
    const share = `${(value / best.value).toFixed(2)} of the CPU time of ${best.system}`
    console.log(`target mq, ${title}: ${system}: ${share}; at most ${target.toFixed(2)}`)
  }
}
