/** The manual clock of a test, moved so that heartbeats and real databases keep up with it. */
import { createManualClock, type ManualClock } from '@settee/kit/internal'
import { waitForExternalResponses } from './external-responses.ts'

export interface ManualTime {
  readonly clock: ManualClock
  /** Advances the clock by `ms` in small steps, and pauses while a real database is responding. */
  readonly advance: (ms: number) => Promise<void>
  /** Moves the date forward by `ms`. Timers see only the first 1,000 ms and the last 2,000 ms. */
  readonly jump: (ms: number) => Promise<void>
  /** Makes `jump` stop at each of these times, until none of them lies in the past. */
  readonly stopJumpsAt: (list: () => Promise<readonly number[]>) => void
  /** Advances the clock until `work`, which may wait for timers, has settled. */
  readonly advanceDuring: (work: Promise<void>) => Promise<void>
}

/**
 * A heartbeat is answered within a few turns of the event loop, and times out only after seconds.
 */
const stepMs = 250
const turnsPerStep = 32
/**
 * The time simulated before a jump. It lets a saga that has just started reach its wait, which
 * would otherwise begin after the jump.
 */
const beforeJumpMs = 1000
/** The time simulated after a jump. The queue checks the date once a second. */
const afterJumpMs = 2000
/** The most stops of one jump, and the most time that is simulated at each. */
const maxStops = 1000
const maxBusyMs = 5000

export function createManualTime(): ManualTime {
  const clock = createManualClock(Date.now())
  const startedAt = clock.now()
  let jumpedMs = 0
  clock.now = () => startedAt + jumpedMs + clock.monotonic()
  const advance = async (ms: number): Promise<void> => {
    for (let remainingMs = ms; remainingMs > 0; remainingMs -= stepMs) {
      await waitForExternalResponses()
      clock.advance(Math.min(stepMs, remainingMs))
      for (let turn = 0; turn < turnsPerStep; turn++) await new Promise(setImmediate)
    }
  }
  let listStops = async (): Promise<readonly number[]> => []
  /** Lets the work that is due run, for a limited time, and returns the next stop. */
  const findNextStop = async (beforeAt: number): Promise<number> => {
    for (let waitedMs = 0; ; waitedMs += stepMs) {
      const stops = await listStops()
      const now = clock.now()
      const isBusy = stops.some((at) => at <= now)
      if (!isBusy || waitedMs >= maxBusyMs || now + stepMs > beforeAt)
        return stops.reduce((next, at) => (at > now ? Math.min(next, at) : next), Infinity)
      await advance(stepMs)
    }
  }
  return {
    clock,
    advance,
    stopJumpsAt: (list) => void (listStops = list),
    async jump(ms) {
      const tailAt = clock.now() + ms - afterJumpMs
      for (let stopCount = 0; stopCount < maxStops; stopCount++) {
        const stopAt = await findNextStop(tailAt)
        if (stopAt >= tailAt) break
        jumpedMs += stopAt - clock.now()
      }
      const leadingMs = Math.max(tailAt - clock.now(), 0)
      await advance(Math.min(leadingMs, beforeJumpMs))
      jumpedMs += Math.max(leadingMs - beforeJumpMs, 0)
      await advance(Math.min(ms, afterJumpMs))
    },
    async advanceDuring(work) {
      let hasSettled = false
      void Promise.allSettled([work]).then(() => (hasSettled = true))
      while (!hasSettled) await advance(stepMs)
      await work
    },
  }
}
