/** Runs many seeds of a simulation in worker threads, and prints the results. */
import { parentPort, Worker } from 'node:worker_threads'
import { messageOf } from '@settee/kit'
import { loaderOf } from './load-simulation.ts'
import type { SeedOutcome, SimulationOptions } from './simulation.ts'

export interface SeedRunOptions extends SimulationOptions {
  readonly name: string
  /** A module that calls {@link serveSeeds}; its `workerData` has the other options, except `explain`. */
  readonly worker: URL
  /** Prints what has happened in a seed that failed. */
  readonly explain: (seed: number) => Promise<void>
  /** The run fails if no seed has increased one of these counters. */
  readonly requiredCounts?: readonly string[]
}

export interface SimulationRunOptions extends Omit<SeedRunOptions, 'worker' | 'explain'> {
  /** A module that exports `simulateSeed`; see {@link loaderOf}. */
  readonly url: string
  /** Saves the workers the cost of stack traces. The main thread runs a failed seed again with them. */
  readonly omitsStackTraces?: boolean
}

/** Failures that are shown in full. */
const maxShown = 3
/** A terminal shows one line that changes; a log gets a line now and then. */
const isTerminal = process.stdout.isTTY
const progressPeriodMs = isTerminal ? 500 : 10_000

/** Whether all seeds passed. */
export async function runSeeds(options: SeedRunOptions): Promise<boolean> {
  const run = new SeedRun(options)
  const failed = await run.finish()
  for (const seed of failed.slice(0, maxShown)) await options.explain(seed)
  if (failed.length > maxShown)
    console.log(`\nfailed as well: ${failed.slice(maxShown).join(', ')}`)
  const missing = options.requiredCounts?.filter((name) => !run.hasCounted(name)) ?? []
  if (missing.length > 0) console.log(`\nFAIL no seed has had: ${missing.join(', ')}`)
  const failureCount = failed.length + missing.length
  console.log(`\n${options.seedCount - failed.length} passed, ${failureCount} failed`)
  return failureCount === 0
}

/** Runs a simulation that explains its own failed seeds. Returns whether all seeds passed. */
export async function runSimulation(options: SimulationRunOptions): Promise<boolean> {
  // Reports an unknown mutant before the workers start.
  const simulate = await loaderOf(options.url)(options.mutant)
  const mutant = options.mutant === undefined ? '' : ` --mutant ${options.mutant}`
  const explain = async (seed: number): Promise<void> => {
    const command = `npm run sim -- ${options.name} --seed ${seed}${mutant}`
    console.log(`\nFAIL seed ${seed}, run it again with: ${command}`)
    console.log((await simulate(seed)).explanation)
  }
  return runSeeds({ ...options, worker: new URL('./seed-worker.ts', import.meta.url), explain })
}

/** In a thread of {@link runSeeds}: runs the seeds that it is given, one after the other. */
export function serveSeeds(simulate: (seed: number) => Promise<SeedOutcome>): void {
  const port = parentPort!
  port.on('message', (seed: number | undefined) => {
    if (seed === undefined) port.close()
    else void simulate(seed).then((outcome) => port.postMessage(outcome))
  })
  // Requests the first seed.
  port.postMessage(undefined)
}

class SeedRun {
  readonly #options: SeedRunOptions
  readonly #startedMs = performance.now()
  readonly #totals = new Map<string, number>()
  readonly #failed: number[] = []
  #nextSeed: number
  #doneCount = 0

  constructor(options: SeedRunOptions) {
    this.#options = options
    this.#nextSeed = options.firstSeed
  }

  hasCounted(name: string): boolean {
    return (this.#totals.get(name) ?? 0) > 0
  }

  /** @returns the seeds that failed, in order. */
  async finish(): Promise<readonly number[]> {
    const progress = setInterval(() => this.#print(false), progressPeriodMs)
    try {
      const { workerCount } = this.#options
      await Promise.all(Array.from({ length: workerCount }, () => this.#work()))
    } finally {
      clearInterval(progress)
    }
    this.#print(true)
    const totals = [...this.#totals.keys()]
      .sort()
      .map((name) => `${this.#totals.get(name)} ${name}`)
    console.log(totals.join(', '))
    return this.#failed.toSorted((left, right) => left - right)
  }

  /**
   * Each worker takes the next seed when it is idle. If a worker dies, its seed fails and a new
   * worker starts.
   */
  async #work(): Promise<void> {
    while (this.#hasMore()) await this.#runWorker()
  }

  #runWorker(): Promise<void> {
    const { worker: workerUrl, explain: _explain, ...workerData } = this.#options
    const worker = new Worker(workerUrl, { workerData })
    let current: number | undefined
    const next = (): void => {
      current = this.#hasMore() ? this.#nextSeed++ : undefined
      worker.postMessage(current)
    }
    return new Promise((resolve) => {
      worker.on('message', (outcome: SeedOutcome | undefined) => {
        if (outcome !== undefined) this.#add(outcome)
        next()
      })
      worker.on('error', (error) => {
        console.log(`\nseed ${current ?? '?'} brought its thread down: ${messageOf(error)}`)
        if (current === undefined) this.#nextSeed = Infinity
        this.#doneCount++
        this.#failed.push(current ?? this.#options.firstSeed)
      })
      worker.on('exit', () => resolve())
    })
  }

  #hasMore(): boolean {
    const { firstSeed, seedCount } = this.#options
    return this.#nextSeed < firstSeed + seedCount
  }

  #add({ seed, violation, counts }: SeedOutcome): void {
    this.#doneCount++
    if (violation !== undefined) {
      this.#failed.push(seed)
      console.log(
        `${isTerminal ? '\r' : ''}seed ${seed}: ${violation.invariant}: ${violation.text}`,
      )
    }
    for (const [name, count] of Object.entries(counts) as [string, number][]) {
      this.#totals.set(name, (this.#totals.get(name) ?? 0) + count)
    }
  }

  #print(isLast: boolean): void {
    const seconds = (performance.now() - this.#startedMs) / 1000
    const rate = (this.#doneCount / seconds).toFixed(0)
    const { name, seedCount, mutant } = this.#options
    const what = mutant === undefined ? name : `${name} with ${mutant}`
    const failed = this.#failed.length
    const line = `${what}: ${this.#doneCount} of ${seedCount} seeds, ${rate}/s, ${failed} failed`
    process.stdout.write(isTerminal && !isLast ? `\r${line}` : `${isTerminal ? '\r' : ''}${line}\n`)
  }
}
