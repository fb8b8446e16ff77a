/**
 * Runs checks queue by queue. A step that fails or cannot run stops no other step.
 *
 * ```
 * unit ─► tools ─┬─► system ─► integration ─► busy ─► long ─► repeated ─► peers ─► compute ─┬─► alone
 *                └─► setup ─► builds of the peers ─► compute, at the lowest priority ───────┘
 * ```
 */
import { expectSeconds, queues, type Check, type Command, type Queue } from './check.ts'
import { PendingChecks, type PendingOptions } from './pending.ts'
import type { Outcome } from './results.ts'
import { killAfterMs } from './run-command.ts'
import { StepRunner, type EndedStep, type Step } from './steps.ts'

export interface RunOptions extends PendingOptions {
  readonly root: string
  /** Checks that run after all others, so that they do not use up the time of every resumed run. */
  readonly deferred: ReadonlySet<Check>
  /** What the checks need, in this order. The time limit of the run does not interrupt these. */
  readonly installation: Readonly<Record<'prepare' | 'tools' | 'setup', Command>>
  /** The time after which the run must have ended; Infinity for no limit. */
  readonly seconds: number
  readonly signal: AbortSignal
  readonly onStart: (step: Step, logFile: string) => void
  readonly onOutcomes: (step: Step, outcomes: readonly Outcome[]) => void
  readonly onEnd: (step: EndedStep) => void
}

/** A step has hung after this time in seconds, or after four times its expected duration. */
const minHangSeconds = 3600

export async function runChecks(checks: readonly Check[], options: RunOptions): Promise<void> {
  using runner = new StepRunner(options.root)
  await new Run(checks, options, runner).finish()
}

class Run {
  readonly #checks: readonly Check[]
  readonly #options: RunOptions
  readonly #runner: StepRunner
  #pending: PendingChecks
  readonly #endMs: number
  readonly #signal: AbortSignal

  constructor(checks: readonly Check[], options: RunOptions, runner: StepRunner) {
    this.#checks = checks
    this.#options = options
    this.#runner = runner
    this.#pending = new PendingChecks(
      checks.filter((check) => !options.deferred.has(check)),
      options,
    )
    const usableMs = Math.max(Math.floor(options.seconds * 1000) - killAfterMs - 1000, 0)
    this.#endMs = performance.now() + usableMs
    const limits = usableMs === Infinity ? [] : [AbortSignal.timeout(usableMs)]
    this.#signal = AbortSignal.any([options.signal, ...limits])
  }

  async finish(): Promise<void> {
    await this.#install('prepare')
    await this.#drain('unit')
    // While no test runs, because it changes node_modules.
    await this.#install('tools')
    const needsSetup = this.#checks.some(({ queue }) => queues[queue].needsSetup)
    const setUp = needsSetup ? this.#install('setup') : Promise.resolve()
    const built = setUp.then(() => this.#buildPeers())
    const background = built.then(() => this.#work('compute', true))
    await this.#drain('system')
    await setUp
    for (const queue of ['integration', 'busy', 'long', 'repeated'] as const)
      await this.#drain(queue)
    await built
    await this.#drain('peers')
    await this.#drain('compute')
    await background
    await this.#drain('alone')
    this.#pending = new PendingChecks([...this.#options.deferred], this.#options)
    for (const queue of Object.keys(queues) as Queue[]) await this.#drain(queue)
  }

  async #install(name: keyof RunOptions['installation']): Promise<void> {
    if (this.#signal.aborted) return
    const { installation, signal, onStart, onEnd } = this.#options
    const step = { name, command: installation[name], checks: [] }
    onEnd(await this.#runner.run(step, { signal, limitSeconds: minHangSeconds, onStart }))
  }

  /**
   * Maven runs one build at a time, which would keep the workers of the peers waiting. After a
   * failure here, the program's own step builds again and reports.
   */
  async #buildPeers(): Promise<void> {
    for (const command of new Set(this.#checks.flatMap(({ build }) => build ?? []))) {
      if (this.#signal.aborted) return
      const options = { signal: this.#signal, limitSeconds: minHangSeconds, isBackground: true }
      await this.#runner.run({ name: 'build', command, checks: [] }, options)
    }
  }

  async #drain(queue: Queue): Promise<void> {
    const { workers } = queues[queue]
    await Promise.all(Array.from({ length: workers }, () => this.#work(queue, false)))
  }

  async #work(queue: Queue, isBackground: boolean): Promise<void> {
    const { durations, onStart, onEnd } = this.#options
    while (!this.#signal.aborted) {
      const step = this.#pending.take(queue, (this.#endMs - performance.now()) / 1000)
      if (step === undefined) return
      // A step in the background can wait for the CPU as long as all other steps run.
      const awaited = isBackground ? this.#checks : step.checks
      const expected = awaited.reduce((sum, check) => sum + expectSeconds(check, durations), 0)
      const limitSeconds = Math.max(minHangSeconds, Math.ceil(4 * expected))
      const onOutcomes = (outcomes: readonly Outcome[]): void =>
        this.#options.onOutcomes(step, outcomes)
      const options = { signal: this.#signal, limitSeconds, isBackground, onStart, onOutcomes }
      onEnd(await this.#runner.run(step, options))
    }
  }
}
