/**
 * The scheduler in the whole control plane, with its journal on the disk and its worker in another
 * process. Traces are off, as the peers have none, except in `features` and where a row says "traced".
 *
 *     calls        jobs per CPU second, against BullMQ and pg-boss
 *     single       the same with one enqueue at a time, against BullMQ and bare Node
 *     features     plain, unique, debounced, limited and awaited jobs with default settings, against BullMQ
 *     tracing      the CPU time of a job with and without traces
 *     backlog      waiting jobs and open sagas, at a usual size and at ten times that size,
 *                  and then one and ten million waiting jobs
 *     cron         100,000 jobs of which 1,000 fire each second: delay and memory
 *     small-heap   the same with V8 flags that limit the heap
 *     snapshot     the snapshot and the restart of those jobs
 *     burst        100,000 jobs that are due in the same second, and one beside them
 *     next-times   100,000 next times in zones, against croner and cron-parser
 */
import { casesOf, createReport } from '@settee/bench'
import type { BenchOptions, Finding, Report, Row } from '@settee/bench'
import { addRounds, inRounds } from '@settee/bench/rounds'
import { measureBacklogs } from './scheduler/backlog.ts'
import { measureCalls, measureSingleCalls } from './scheduler/calls.ts'
import { measureFeatures } from './scheduler/features.ts'
import {
  measureBurst,
  measureCron,
  measureSmallHeap,
  measureSnapshot,
} from './scheduler/many-jobs.ts'
import { measureNextTimes } from './scheduler/next-times.ts'
import { keepCompiledCode } from './scheduler/settee.ts'
import { measureTracing } from './scheduler/tracing.ts'

const cases: Record<string, (report: Report, options: BenchOptions) => Promise<void>> = {
  calls: measureCalls,
  single: measureSingleCalls,
  features: measureFeatures,
  tracing: measureTracing,
  backlog: measureBacklogs,
  cron: measureCron,
  'small-heap': measureSmallHeap,
  snapshot: (report, options) => repeat(report, options, measureSnapshot),
  burst: (report, options) => repeat(report, options, measureBurst),
  'next-times': (report, options) => repeat(report, options, measureNextTimes),
}

/** Each round runs the whole case with new processes. */
async function repeat(
  report: Report,
  options: BenchOptions,
  measureRound: (options: BenchOptions) => AsyncIterable<Finding>,
): Promise<void> {
  const rounds = await inRounds(options, async () => {
    const findings: Finding[] = []
    for await (const finding of measureRound(options)) findings.push(finding)
    return findings
  })
  for (const [index, finding] of rounds[0]!.entries()) {
    const figures = rounds.map((findings) => findings[index]!.figures)
    addRounds(report, { ...finding, figures: {} }, figures)
  }
}

export async function run(options: BenchOptions): Promise<Row[]> {
  const report = createReport('scheduler', options)
  const wanted = casesOf(options, Object.keys(cases))
  await keepCompiledCode()
  for (const name of wanted) await cases[name]!(report, options)
  return [...Map.groupBy(report.rows(), (row) => row.case).values()].flat()
}
