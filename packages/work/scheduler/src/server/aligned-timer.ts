/** Lets the periodic work of a node's partitions share one timer, and so one write to each socket. */
import type { Clock, Timer } from '@settee/kit/internal'

interface Tick {
  readonly timer: Timer
  readonly callbacks: Set<() => void>
}

/** By clock and due time. */
const allTicks = new WeakMap<Clock, Map<number, Tick>>()

/** Calls back at the multiple of `intervalMs` that is nearest to one interval from now. */
export function startAlignedTimer(clock: Clock, intervalMs: number, callback: () => void): Timer {
  const nowMs = Math.floor(clock.monotonic())
  const dueMs = (Math.round(nowMs / intervalMs) + 1) * intervalMs
  const ticks = allTicks.get(clock) ?? new Map<number, Tick>()
  const fire = (): void => {
    ticks.delete(dueMs)
    for (const one of tick.callbacks) one()
  }
  const tick: Tick = ticks.get(dueMs) ?? {
    timer: clock.after(dueMs - nowMs, fire),
    callbacks: new Set(),
  }
  allTicks.set(clock, ticks.set(dueMs, tick))
  tick.callbacks.add(callback)
  return {
    cancel() {
      if (!tick.callbacks.delete(callback) || tick.callbacks.size > 0) return
      tick.timer.cancel()
      ticks.delete(dueMs)
    },
  }
}
