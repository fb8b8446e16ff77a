/** Polls until a condition holds. It works while a test mocks the timers or the date. */
import { setImmediate, setTimeout } from 'node:timers'

// Taken now, because the mock timers of node:test replace the exports of node:timers.
const [realSetImmediate, realSetTimeout] = [setImmediate, setTimeout]

export interface UntilOptions {
  /** What the test waits for, for the error message. Default: the source text of the condition. */
  readonly what?: string
  /** Real time after which the wait fails. Default 60,000. */
  readonly timeoutMs?: number
  /** Real time between two checks; 0 checks on every turn of the event loop. Default 5. */
  readonly intervalMs?: number
  /** Runs after each failed check, with their number, for example to advance a manual clock. */
  readonly onPoll?: (checkCount: number) => unknown
  /** Whether a check that throws is repeated. The last error is then reported. Default false. */
  readonly retriesErrors?: boolean
  /** Returns further text for the error message, such as the log of a process. */
  readonly explain?: () => string
}

/** Returns the first truthy result of `check`. Rejects if `check` throws or the time is up. */
export async function until<Value>(
  check: () => Value,
  options: UntilOptions = {},
): Promise<NonNullable<Awaited<Value>>> {
  const { what = String(check), timeoutMs = 60_000, intervalMs = 5, onPoll, explain } = options
  const deadlineMs = performance.now() + timeoutMs
  let cause: unknown
  for (let checkCount = 1; ; checkCount++) {
    try {
      const value = await check()
      if (value) return value
    } catch (error) {
      if (options.retriesErrors !== true) throw error
      cause = error
    }
    if (performance.now() > deadlineMs) {
      const lines = [what, cause instanceof Error && cause.message, explain?.()].filter(Boolean)
      throw new Error(`not within ${timeoutMs} ms: ${lines.join('\n')}`, { cause })
    }
    await onPoll?.(checkCount)
    await new Promise((resolve) => {
      if (intervalMs === 0) realSetImmediate(resolve)
      else realSetTimeout(resolve, intervalMs)
    })
  }
}

/** Returns {@link until} with other defaults, for a fixture whose waits all need them. */
export function untilWith(defaults: UntilOptions): typeof until {
  return (check, options) => until(check, { ...defaults, ...options })
}
