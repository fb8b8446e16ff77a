/** Runs the checks of one step in one command, and reads their outcomes. */
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readFileRecords } from '../testing/results-file.ts'
import type { Check, Command } from './check.ts'
import type { Outcome } from './results.ts'
import { runCommand, type Ending } from './run-command.ts'

export interface Step {
  readonly name: string
  readonly command: Command
  /** Empty for a step that installs something. */
  readonly checks: readonly Check[]
}

export interface StepOptions {
  /** Stops the step. Its running checks are then `isStopped`, and those after them get no outcome. */
  readonly signal?: AbortSignal
  /** After this time the step has hung, and its unfinished checks fail. */
  readonly limitSeconds: number
  readonly isBackground?: boolean
  /** Gets the file that has the step's output while it runs. */
  readonly onStart?: (step: Step, logFile: string) => void
  /** Gets each outcome once, and that of a test file while the step's other files still run. */
  readonly onOutcomes?: (outcomes: readonly Outcome[]) => void
}

export interface EndedStep extends Step, Ending {
  readonly isStopped: boolean
  readonly passed: number
  readonly failed: number
  readonly outcomes: readonly Outcome[]
}

/** The interval in which the results of test files are collected, in ms. */
const collectMs = 5000

/** Owns the temporary folder of a run. */
export class StepRunner implements Disposable {
  readonly #root: string
  readonly #folder = mkdtempSync(join(tmpdir(), 'settee-ci-'))
  #stepCount = 0

  constructor(root: string) {
    this.#root = root
    for (const name of ['private', 'templates']) mkdirSync(this.#path(name), { mode: 0o700 })
    writeFileSync(this.#path('templates/password'), randomBytes(18).toString('hex'))
  }

  async run(step: Step, options: StepOptions): Promise<EndedStep> {
    const { signal = new AbortController().signal, limitSeconds, isBackground = false } = options
    const prefix = this.#path(String(++this.#stepCount))
    options.onStart?.(step, `${prefix}.log`)
    const files = step.checks.flatMap(({ file }) => file ?? [])
    const words = [...step.command.words]
    if (files.length > 0) {
      writeFileSync(`${prefix}.files`, files.join('\n'))
      words.push(`--files=${prefix}.files`, `--results=${prefix}.jsonl`)
    }
    const reported = new Set<string>()
    function report(outcomes: readonly Outcome[]): void {
      const fresh = outcomes.filter((outcome) => !reported.has(JSON.stringify(outcome)))
      for (const outcome of fresh) reported.add(JSON.stringify(outcome))
      if (fresh.length > 0) options.onOutcomes?.(fresh)
    }
    const collect = (): void => report(readFileOutcomes(step.checks, `${prefix}.jsonl`))
    const collecting = setInterval(collect, collectMs)
    const limit = AbortSignal.timeout(Math.ceil(limitSeconds * 1000))
    const ending = await runCommand(words, {
      cwd: this.#root,
      env: this.#environmentOf(step.command),
      logFile: `${prefix}.log`,
      signal: AbortSignal.any([signal, limit]),
      isBackground,
    }).finally(() => clearInterval(collecting))
    // A program may answer a signal with exit code 0.
    const isStopped = signal.aborted
    const hung = limit.aborted ? `\nThe step has not ended within ${limitSeconds} s.\n` : ''
    const whole = readWholeOutcome(step.name, ending, isBackground, limit.aborted)
    const outcomes =
      files.length > 0
        ? readFileOutcomes(step.checks, `${prefix}.jsonl`, isStopped ? undefined : whole)
        : [isStopped ? { ...whole, passed: 0, failed: 0, isStopped } : whole]
    report(outcomes)
    const sum = (key: 'passed' | 'failed'): number =>
      outcomes.reduce((total, outcome) => total + outcome[key], 0)
    // An installation counts only if it fails.
    const counts = { passed: step.checks.length > 0 ? sum('passed') : 0, failed: sum('failed') }
    return { ...step, ...ending, ...counts, output: ending.output + hung, isStopped, outcomes }
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 3 })
  }

  #environmentOf({ env, isPlain, usesTemplates }: Command): NodeJS.ProcessEnv {
    const plain = {
      LANG: undefined,
      LC_ALL: undefined,
      TZ: 'Asia/Kolkata',
      TMPDIR: this.#path('private'),
    }
    return {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !tuning.test(name))),
      XDG_STATE_HOME: this.#path('state'),
      ...(isPlain === true && plain),
      ...(usesTemplates === true && { DATABASE_TEMPLATES: this.#path('templates') }),
      ...env,
    }
  }

  #path(name: string): string {
    return join(this.#folder, name)
  }
}

/** The variables with which a contributor replays a failure. They would shrink or change a check. */
const tuning =
  /_(SEEDS?|ROUNDS)$|^(KILL|TEST)_|^(ARCHIVE_RECORD_MIB|DATABASE_MYSQL_FLAVOUR|NPM_CONFIG_NODE_OPTIONS)$/i

/** A command without a closing line counts as one test. */
function readWholeOutcome(
  check: string,
  ending: Ending,
  isBackground: boolean,
  hasHung: boolean,
): Outcome {
  const lines = [...ending.output.matchAll(/^(\d+) passed, (\d+) failed(?:, (\d+) survived)?/gm)]
  const [, passed = ending.exitCode === 0 ? 1 : 0, failed = 0, survived] = lines.at(-1) ?? []
  // In the background, the time on the clock is mostly that of waiting for the CPU.
  const seconds = Math.min(ending.wallSeconds, isBackground ? ending.cpuSeconds : Infinity)
  const hasPassed = ending.exitCode === 0 && !hasHung && Number(passed) > 0
  return {
    check,
    passed: Number(passed),
    failed: Math.max(Number(failed), hasPassed ? 0 : 1),
    ...(survived === undefined ? {} : { survived: Number(survived) }),
    seconds: Math.round(seconds),
  }
}

/** @param whole what the test runner has said about all files; undefined unless it has ended by itself. */
function readFileOutcomes(checks: readonly Check[], path: string, whole?: Outcome): Outcome[] {
  const records = readFileRecords(path)
  // If the runner has failed without naming a file, no file of it counts as passed.
  const isUnexplained =
    whole !== undefined &&
    whole.failed > 0 &&
    records.size === checks.length &&
    records.values().every(({ failed, isStopped }) => failed === 0 && isStopped === undefined)
  return checks.flatMap(({ name: check, file }) => {
    const record = records.get(file!)
    const seconds = Math.round((record?.durationMs ?? 0) / 100) / 10
    if (whole !== undefined && (record === undefined || record.isStopped || isUnexplained)) {
      return { check, passed: 0, failed: 1, seconds }
    }
    if (record === undefined) return []
    const { passed, failed, skipped, isStopped } = record
    return {
      check,
      passed,
      failed,
      seconds,
      ...(skipped > 0 && { skipped }),
      ...(isStopped && { isStopped }),
    }
  })
}
