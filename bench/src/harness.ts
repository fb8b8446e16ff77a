/**
 * The bench harness: closed loops, warm-up, latencies, CPU time of every process involved, and the
 * rows that all benches share.
 *
 * A bench `NAME` is one module `bench/suites/NAME.ts`, which exports `run(options)`;
 * its child processes live in `NAME/` beside it. It runs Settee and its peers in the same run:
 *
 *   const report = createReport('rpc', options)
 *   const ours = await measure({ inFlight: 64, start: fromAsync(() => rpc.echo(body)) }, options)
 *   report.add({ case: '64 in flight', system: 'settee', version, ours: true, figures: ours })
 *   return report.rows()
 *
 * `rounds.ts` repeats such measurements in turns, and reports their median and range.
 *
 * Warm-up is 4 s by default, because a hot loop that is entered once per turn of the event loop
 * runs several times slower until the optimising compiler takes over, which takes up to 3.5 s.
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'

export interface BenchOptions {
  /** Short warm-up and measurement: shows that a bench works, not how fast things are. */
  readonly quick: boolean
  /**
   * The cases named on the command line, for a benchmark whose cases can run alone. Default: none.
   */
  readonly cases?: readonly string[]
}

/** Returns the requested cases, or else `usual`. Throws for a case that is not in `all`. */
export function casesOf(
  { cases = [] }: BenchOptions,
  all: readonly string[],
  usual: readonly string[] = all,
): readonly string[] {
  const unknown = cases.find((name) => !all.includes(name))
  if (unknown !== undefined)
    throw new Error(`There is no case "${unknown}"; choose one of: ${all.join(', ')}.`)
  return cases.length > 0 ? cases : usual
}

/** A metric's unit, and whether a higher value is the better one. */
export const metrics = {
  opsPerSecond: { unit: 'op/s', higherIsBetter: true },
  opsPerCpuSecond: { unit: 'op/CPU s', higherIsBetter: true },
  cpuUsPerOp: { unit: 'us', higherIsBetter: false },
  serverCpuUsPerOp: { unit: 'us', higherIsBetter: false },
  databaseCpuUsPerOp: { unit: 'us', higherIsBetter: false },
  cpuUsBesideSql: { unit: 'us', higherIsBetter: false },
  addedCpuUs: { unit: 'us', higherIsBetter: false },
  minMs: { unit: 'ms', higherIsBetter: false },
  p50Ms: { unit: 'ms', higherIsBetter: false },
  p99Ms: { unit: 'ms', higherIsBetter: false },
  addedP99Ms: { unit: 'ms', higherIsBetter: false },
  maxPauseMs: { unit: 'ms', higherIsBetter: false },
  maxMs: { unit: 'ms', higherIsBetter: false },
  electionTimeouts: { unit: 'election timeouts', higherIsBetter: false },
  corePercent: { unit: '% of a core', higherIsBetter: false },
  statementsPerSecond: { unit: 'statements/s', higherIsBetter: false },
  connectionsPerNode: { unit: 'connections', higherIsBetter: false },
  peakMiB: { unit: 'MiB', higherIsBetter: false },
  residentMiB: { unit: 'MiB', higherIsBetter: false },
  liveMiB: { unit: 'MiB', higherIsBetter: false },
  tablesMiB: { unit: 'MiB', higherIsBetter: false },
  costRatio: { unit: 'times', higherIsBetter: false },
  bytesPerItem: { unit: 'B', higherIsBetter: false },
  flushesPerOp: { unit: 'flushes', higherIsBetter: false },
  roundTripsPerOp: { unit: 'round trips', higherIsBetter: false },
  wakeUpsPerOp: { unit: 'wake-ups', higherIsBetter: false },
  handOffsPerOp: { unit: 'hand-offs', higherIsBetter: false },
} as const

export type Metric = keyof typeof metrics

/** The measurements of one system in one case. Omit the metrics that do not apply. */
export type Figures = Partial<Readonly<Record<Metric, number>>>

/** One line of the JSON output. */
export interface Row {
  readonly name: string
  readonly case: string
  readonly system: string
  readonly version: string
  readonly metric: Metric
  readonly value: number
  readonly unit: string
  /** On a peer's row: how many times better Settee is. On Settee's own rows: 1. */
  readonly ratio: number
  /** Present when the run was short, so that nobody quotes the number. */
  readonly quick?: true
}

export interface Workload {
  /** The number of concurrent operations. */
  readonly inFlight: number
  /** Starts one operation and calls `done` exactly once, synchronously or later. */
  start(done: (error?: unknown) => void): void
  /**
   * The number of operations that one call of `start` performs, for a peer that batches. Default 1.
   */
  readonly opsPerStart?: number
  /** Other processes whose CPU time belongs to the operations. Default none. */
  readonly processes?: readonly Pick<BenchProcess, 'cpuUs'>[]
  /** Whether this process's CPU time belongs to the operations too. Default true. */
  readonly ownCpu?: boolean
  /** Reads the database's CPU time in us, for `databaseCpuUsPerOp`. Default: no such metric. */
  databaseCpuUs?(): number
  /** Resolves when the background work of the operations is done. Its CPU time is counted. */
  settled?(): Promise<void>
  /** The default of both durations is 4,000 ms, and 1,000 ms in a quick run. */
  readonly warmUpMs?: number
  readonly durationMs?: number
}

/** Turns a call that gives a promise into the `start` of a {@link Workload}. */
export function fromAsync(call: () => Promise<unknown>): Workload['start'] {
  return (done) => {
    call().then(() => done(), done)
  }
}

/** Warms the workload up, then measures it. Rejects with the first error of an operation. */
export async function measure(workload: Workload, options: BenchOptions): Promise<Figures> {
  const usualMs = options.quick ? 1000 : 4000
  const { warmUpMs = usualMs, durationMs = usualMs } = workload
  await runLoop(workload, warmUpMs, createHistogram())
  await workload.settled?.()
  const latencies = createHistogram()
  const databaseBeforeUs = workload.databaseCpuUs?.() ?? 0
  const cpuBeforeUs = await cpuUs(workload)
  const { starts, elapsedMs } = await runLoop(workload, durationMs, latencies)
  await workload.settled?.()
  const cpuSpentUs = (await cpuUs(workload)) - cpuBeforeUs
  const ops = starts * (workload.opsPerStart ?? 1)
  return {
    opsPerSecond: (ops * 1000) / elapsedMs,
    opsPerCpuSecond: (ops * 1e6) / cpuSpentUs,
    cpuUsPerOp: cpuSpentUs / ops,
    ...(workload.databaseCpuUs && {
      databaseCpuUsPerOp: (workload.databaseCpuUs() - databaseBeforeUs) / ops,
    }),
    p50Ms: latencies.quantile(0.5),
    p99Ms: latencies.quantile(0.99),
  }
}

/** Keeps `inFlight` operations going for `durationMs`, then waits for the last of them. */
function runLoop(
  workload: Workload,
  durationMs: number,
  latencies: Histogram,
): Promise<{ starts: number; elapsedMs: number }> {
  const startMs = performance.now()
  const endMs = startMs + durationMs
  let starts = 0
  let running = workload.inFlight
  return new Promise((resolve, reject) => {
    function runLane(): void {
      let startedMs = 0
      // An operation may finish before `start` returns. The loop then continues, so that the stack
      // does not grow.
      let isStarting = false
      let isDone = false
      function next(): void {
        isStarting = true
        do {
          isDone = false
          startedMs = performance.now()
          workload.start(done)
        } while (isDone && performance.now() < endMs)
        isStarting = false
        if (isDone) finish()
      }
      function done(error?: unknown): void {
        if (error !== undefined && error !== null) return reject(error as Error)
        const nowMs = performance.now()
        latencies.record(nowMs - startedMs)
        starts++
        isDone = true
        if (isStarting) return
        if (nowMs < endMs) next()
        else finish()
      }
      function finish(): void {
        if (--running === 0) resolve({ starts, elapsedMs: performance.now() - startMs })
      }
      next()
    }
    for (let lane = 0; lane < workload.inFlight; lane++) runLane()
  })
}

function ownCpuUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

async function cpuUs(workload: Workload): Promise<number> {
  let sumUs = workload.ownCpu === false ? 0 : ownCpuUs()
  for (const child of workload.processes ?? []) sumUs += await child.cpuUs()
  return sumUs
}

interface Histogram {
  record(latencyMs: number): void
  quantile(share: number): number
}

/** Latencies in buckets of 2 % width from 1 us to 1000 s: constant memory, no sorting. */
function createHistogram(): Histogram {
  const width = Math.log(1.02)
  const counts = new Uint32Array(1050)
  let total = 0
  return {
    record(latencyMs) {
      const bucket = Math.floor(Math.log(Math.max(latencyMs * 1000, 1)) / width)
      counts[Math.min(bucket, counts.length - 1)]!++
      total++
    },
    quantile(share) {
      let seen = 0
      const bucket = counts.findIndex((count) => (seen += count) >= share * total)
      return Math.exp((bucket + 0.5) * width) / 1000
    },
  }
}

export function quantilesOf(timesMs: Float64Array): Figures {
  const sorted = timesMs.toSorted()
  const at = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1]!
  return { minMs: sorted[0]!, p50Ms: at(0.5), p99Ms: at(0.99), maxMs: at(1) }
}

/**
 * Runs `work` in `inFlight` concurrent loops. Both functions receive the number of calls started so
 * far.
 */
export async function inLanes(
  inFlight: number,
  shouldContinue: (count: number) => boolean,
  work: (count: number) => Promise<unknown>,
): Promise<void> {
  let count = 0
  const lane = async (): Promise<void> => {
    while (shouldContinue(count)) await work(count++)
  }
  await Promise.all(Array.from({ length: inFlight }, lane))
}

/** A child process of a bench. */
export interface BenchProcess {
  /** The value that the child sent when it was ready, such as its port. */
  readonly ready: unknown
  /** CPU time the child has used so far, in us. */
  cpuUs(): Promise<number>
  stop(): Promise<void>
}

/** A child process that {@link startProcess} has started. */
export interface NodeProcess extends BenchProcess {
  readonly pid: number
  isRunning(): boolean
  /**
   * Calls one of the `answers` that the child passed to {@link reportReady}. Make one call at a
   * time.
   */
  ask<Answer>(name: string, ...args: unknown[]): Promise<Answer>
}

/**
 * Starts `module` as a child process and waits until it calls {@link reportReady}.
 * @param node the command that runs Node.js, such as one that enters a network namespace.
 */
export async function startProcess(
  module: URL,
  args: readonly string[] = [],
  nodeFlags: readonly string[] = [],
  node: readonly string[] = [process.execPath],
): Promise<NodeProcess> {
  const child = fork(module, args, {
    execPath: node[0],
    execArgv: [...node.slice(1), ...process.execArgv, ...nodeFlags],
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  const ready = await answerOf(child)
  function ask<Answer>(...question: unknown[]): Promise<Answer> {
    child.send(question)
    return answerOf(child) as Promise<Answer>
  }
  return {
    ready,
    pid: child.pid!,
    isRunning: () => child.connected,
    ask,
    cpuUs: () => ask('cpuUs'),
    async stop() {
      if (!child.connected) return
      const exited = once(child, 'exit')
      child.disconnect()
      await exited
    },
  }
}

function answerOf(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    function onExit(code: number | null): void {
      child.off('message', onMessage)
      const module = child.spawnargs.find((one) => /\.m?[jt]s$/.test(one)) ?? child.spawnfile
      reject(new Error(`the bench process ${module} ended with code ${String(code)}`))
    }
    function onMessage(answer: unknown): void {
      child.off('exit', onExit)
      resolve(answer)
    }
    child.once('exit', onExit)
    child.once('message', onMessage)
  })
}

/**
 * Call this in the child. It reports that the child is ready, answers requests for its CPU time,
 * and ends the child with its parent.
 */
export function reportReady(
  ready: unknown,
  answers: Readonly<Record<string, (...args: never[]) => unknown>> = {},
): void {
  const all: typeof answers = { ...answers, cpuUs: ownCpuUs }
  process.on('message', ([name, ...args]: [string, ...never[]]) => {
    void Promise.resolve(all[name]!(...args)).then((answer) => process.send!(answer ?? null))
  })
  process.on('disconnect', () => process.exit(0))
  process.send!(ready)
}

export interface Finding {
  readonly case: string
  readonly system: string
  readonly version: string
  /** True on the one row of the case that peers are compared with. */
  readonly ours: boolean
  readonly figures: Figures
}

export interface Report {
  readonly name: string
  /** Adds what was measured and prints one line of progress. */
  add(finding: Finding): void
  /** All rows, with the ratios between Settee and its peers of the same case. */
  rows(): Row[]
}

export function createReport(name: string, options: BenchOptions): Report {
  const findings: Finding[] = []

  function ratioOf(finding: Finding, metric: Metric): number {
    if (finding.ours) return 1
    const rival = findings.find((other) => other.ours && other.case === finding.case)
    const ours = rival?.figures[metric]
    const theirs = finding.figures[metric]
    if (ours === undefined || theirs === undefined) {
      throw new Error(`${finding.case}: Settee has no ${metric} to compare ${finding.system} with`)
    }
    // A count may be 0 for both.
    if (ours === theirs) return 1
    return metrics[metric].higherIsBetter ? ours / theirs : theirs / ours
  }

  return {
    name,
    add(finding) {
      findings.push(finding)
      const figures = Object.entries(finding.figures).map(
        ([metric, value]) => `${metric} ${round(value)}`,
      )
      console.log(
        `measured ${name}, ${finding.case}: ${finding.system} ${finding.version}: ${figures.join(', ')}`,
      )
    },
    rows() {
      return findings.flatMap((finding) =>
        (Object.keys(finding.figures) as Metric[]).map((metric) => ({
          name,
          case: finding.case,
          system: finding.system,
          version: finding.version,
          metric,
          value: round(finding.figures[metric]!),
          unit: metrics[metric].unit,
          ratio: round(ratioOf(finding, metric)),
          ...(options.quick ? ({ quick: true } as const) : {}),
        })),
      )
    },
  }
}

export function round(value: number): number {
  return Number(value.toPrecision(4))
}

/** The rows as a table: a line for each system in each case, a column for each metric. */
export function formatTable(rows: readonly Row[]): string {
  const columns = (Object.keys(metrics) as Metric[]).filter((metric) =>
    rows.some((row) => row.metric === metric),
  )
  const table = [['case', 'system', ...(columns as string[])]]
  for (const [key, line] of Map.groupBy(rows, (row) => JSON.stringify([row.case, row.system]))) {
    const cells = columns.map((metric) => {
      const row = line.find((candidate) => candidate.metric === metric)
      if (row === undefined) return '-'
      const value = row.value.toLocaleString('en', { maximumSignificantDigits: 4 })
      return row.ratio === 1 ? value : `${value} (${row.ratio.toPrecision(3)}x)`
    })
    const [caseName, system] = JSON.parse(key) as [string, string]
    table.push([caseName, `${system} ${line[0]!.version}`, ...cells])
  }
  const widths = table[0]!.map((_, i) => Math.max(...table.map((line) => line[i]!.length)))
  return table
    .map((line) =>
      line.map((cell, i) => (i < 2 ? cell.padEnd(widths[i]!) : cell.padStart(widths[i]!))),
    )
    .map((line) => line.join('  '))
    .join('\n')
}

/** The version of an installed package. */
export async function versionOf(packageName: string): Promise<string> {
  const file = new URL(`../../node_modules/${packageName}/package.json`, import.meta.url)
  return (JSON.parse(await readFile(file, 'utf8')) as { version: string }).version
}
