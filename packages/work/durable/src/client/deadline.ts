/** A time limit that also passes under a manual clock that nothing advances. */
import { systemClock, type Clock } from '@settee/kit/internal'

/** How long, in real time, a clock must stand still to end the wait. */
const standstillMs = 1000

/** Runs `work` with a signal that aborts after `ms`, or when the clock stands still. */
export async function withDeadline<Result>(
  clock: Clock,
  ms: number,
  work: (deadline: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const controller = new AbortController()
  const timer = clock.after(ms, () => controller.abort())
  let lastMs = clock.monotonic()
  const checkClock = (): void => {
    if (clock.monotonic() === lastMs) return controller.abort()
    lastMs = clock.monotonic()
    standstillTimer = systemClock.after(standstillMs, checkClock)
  }
  let standstillTimer = systemClock.after(standstillMs, checkClock)
  try {
    return await work(controller.signal)
  } finally {
    timer.cancel()
    standstillTimer.cancel()
  }
}

/** Resolves like `promise`, or with undefined when `signal` aborts. */
export function unlessAborted<Result>(
  promise: Promise<Result>,
  signal: AbortSignal,
): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const abort = (): void => resolve(undefined)
    signal.addEventListener('abort', abort)
    void promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })
}
