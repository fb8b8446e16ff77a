/**
 * Runs the readiness checks of a process, and remembers their results. It uses real time, because
 * the checks wait for other systems, and a manual clock does not advance during the start.
 */
import {
  describeError,
  retry,
  runWithContext,
  systemClock,
  type Logger,
} from '@settee/kit/internal'
import { bootError } from '../errors.ts'
import type { StartupRecorder } from './recorder.ts'

/** A check with all its options; `readinessCheck()` describes them. */
export interface ReadinessCheck {
  readonly name: string
  readonly run: (signal: AbortSignal) => unknown
  readonly order: number
  readonly retries: number
  readonly retryDelayMs: number
  readonly timeoutMs: number
  readonly isRequired: boolean
}

/** The result of the latest attempt of a check. */
export interface CheckResult {
  readonly name: string
  readonly isRequired: boolean
  /** `pending` until the first attempt has ended. */
  readonly status: 'pending' | 'passed' | 'failed'
  /** Why the attempt failed; otherwise empty. */
  readonly problem: string
}

/** How long the results of {@link Readiness.repeat} are reused, in ms. */
const repeatIntervalMs = 1000
/** The maximum length of a problem, in characters. */
const maxProblemLength = 500

export class Readiness {
  readonly #checks: readonly ReadinessCheck[]
  readonly #signal: AbortSignal
  readonly #results = new Map<ReadinessCheck, CheckResult>()
  readonly #runningNames = new Set<string>()
  #repeated: { results: Promise<readonly CheckResult[]>; expiresAtMs: number } | undefined

  /**
   * @param signal aborts when the start has failed or the process stops.
   * @throws SETTEE_BOOT_BAD_MODULE if two checks have the same name.
   */
  constructor(checks: readonly ReadinessCheck[], signal: AbortSignal) {
    this.#checks = checks.toSorted((one, other) => one.order - other.order)
    this.#signal = signal
    for (const check of this.#checks) {
      const { name, isRequired } = check
      if (this.results.some((result) => result.name === name)) {
        const message = `two readiness checks are called "${name}"; rename one`
        throw bootError('SETTEE_BOOT_BAD_MODULE', message)
      }
      this.#results.set(check, { name, isRequired, status: 'pending', problem: '' })
    }
  }

  /** The results during the start, in the order of the checks. */
  get results(): readonly CheckResult[] {
    return [...this.#results.values()]
  }

  /** The checks that {@link Readiness.run} is waiting for. */
  get runningNames(): readonly string[] {
    return [...this.#runningNames]
  }

  /** Runs the checks with their retries. Rejects with SETTEE_BOOT_NOT_READY. */
  async run(recorder: StartupRecorder, log: Logger): Promise<void> {
    for (const checks of Map.groupBy(this.#checks, ({ order }) => order).values()) {
      await Promise.all(
        checks.map((check) =>
          this.#runWithRetries(check, log).finally(recorder.beginStep(check.name, 'HealthChecker')),
        ),
      )
    }
  }

  /**
   * Runs one more attempt of every check. Callers share the attempts and their results, so that
   * many requests cause no more load than one.
   */
  repeat(): Promise<readonly CheckResult[]> {
    if (this.#repeated !== undefined && systemClock.monotonic() < this.#repeated.expiresAtMs)
      return this.#repeated.results
    const attempts = this.#checks.map((check) =>
      runWithContext({}, () => attempt(check, this.#signal)).then(
        () => resultOf(check),
        (error: unknown) => resultOf(check, { error }),
      ),
    )
    const repeated = { results: Promise.all(attempts), expiresAtMs: Infinity }
    void repeated.results.then(
      () => (repeated.expiresAtMs = systemClock.monotonic() + repeatIntervalMs),
    )
    this.#repeated = repeated
    return repeated.results
  }

  async #runWithRetries(check: ReadinessCheck, log: Logger): Promise<void> {
    const { name, retries, retryDelayMs, isRequired } = check
    const signal = this.#signal
    const shouldRetry = (error: unknown): boolean => {
      if (signal.aborted) return false
      const result = resultOf(check, { error })
      // A check that waits for hours logs each problem only once.
      if (result.problem !== this.#results.get(check)!.problem)
        log.warn(`readiness check "${name}" failed and is retried: ${result.problem}`)
      this.#results.set(check, result)
      return true
    }
    this.#runningNames.add(name)
    try {
      const backoff = { minMs: retryDelayMs, maxMs: retryDelayMs, jitter: 0.1 }
      const options = { backoff, maxAttempts: retries + 1, shouldRetry, signal }
      await retry(() => attempt(check, signal), options)
      this.#results.set(check, resultOf(check))
    } catch (error) {
      signal.throwIfAborted()
      const result = resultOf(check, { error })
      this.#results.set(check, result)
      const times = retries === 0 ? '' : ` ${retries + 1} times`
      const failure = `readiness check "${name}" failed${times}: ${result.problem}`
      if (!isRequired) return log.warn(`${failure}; it is not required, so the start continues`)
      throw bootError(
        'SETTEE_BOOT_NOT_READY',
        `${failure}; fix the cause, or give the check more retries or a longer timeoutMs`,
        { cause: error, details: { check: name } },
      )
    } finally {
      this.#runningNames.delete(name)
    }
  }
}

function resultOf(
  { name, isRequired }: ReadinessCheck,
  failure?: { readonly error: unknown },
): CheckResult {
  if (failure === undefined) return { name, isRequired, status: 'passed', problem: '' }
  const problem = describeError(failure.error, maxProblemLength) || 'an error without message'
  return { name, isRequired, status: 'failed', problem }
}

async function attempt({ run, timeoutMs }: ReadinessCheck, stop: AbortSignal): Promise<void> {
  stop.throwIfAborted()
  const controller = new AbortController()
  const { promise: interrupted, reject } = Promise.withResolvers<never>()
  const interrupt = (reason: unknown): void => {
    reject(reason)
    controller.abort(reason)
  }
  const onStop = (): void => interrupt(stop.reason)
  stop.addEventListener('abort', onStop)
  const timer = systemClock.after(timeoutMs, () =>
    interrupt(new Error(`it did not end within ${timeoutMs} ms`)),
  )
  try {
    const result = await Promise.race([interrupted, (async () => run(controller.signal))()])
    if (result === false) throw new Error('it returned false')
  } finally {
    timer.cancel()
    stop.removeEventListener('abort', onStop)
  }
}
