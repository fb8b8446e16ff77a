/**
 * Suspends a run that only other code can continue. The scheduler offers it to each process that
 * has not tried it. The timer is for a cause that ends without a new process.
 */
import { hash53, remember } from '@settee/kit/internal'
import type { Checkpoint } from '@settee/scheduler/internal/durable'
import { encodeProblem, type Problem } from '../core/problem.ts'
import type { AttemptChannel } from './attempt-channel.ts'

const minPauseMs = 5000
const maxPauseMs = 300_000
/** A longer history is replayed less often. */
const entriesPerMinPause = 5000
const maxRememberedRuns = 100_000

/** For each worker: the monotonic time since which it knows a run to be stuck, by {@link placeOf}. */
const stuckTimes = new WeakMap<object, Map<number, number>>()

/**
 * Returns the checkpoint with the problem. The pause is about half of the time for which the run
 * has been stuck, unless the checkpoint's own `wakeAt` is earlier.
 */
export function awaitNewCode<One extends Checkpoint>(
  channel: AttemptChannel,
  checkpoint: One,
  problem: Problem,
): One {
  const entryCount = checkpoint.from + checkpoint.entries.length
  const [place, nowMs] = [placeOf(channel, entryCount), channel.clock.monotonic()]
  const times = stuckTimes.get(channel.link) ?? new Map<number, number>()
  stuckTimes.set(channel.link, times)
  const sinceMs = times.get(place) ?? remember(times, maxRememberedRuns, place, nowMs)
  const jitter = 1 - (place % 200) / 1000
  const pauseMs = Math.max(
    Math.ceil(jitter * Math.min((nowMs - sinceMs) / 2, maxPauseMs)),
    minPauseMs * Math.ceil((entryCount + 1) / entriesPerMinPause),
  )
  return {
    ...checkpoint,
    wakeAt: Math.min(checkpoint.wakeAt, channel.now + pauseMs),
    problemJson: encodeProblem({ ...problem, awaitsNewCode: true }),
  }
}

/** Whether this process has already found the run stuck after that many entries. */
export function wasStuckAt(channel: AttemptChannel, entryCount: number): boolean {
  return stuckTimes.get(channel.link)?.has(placeOf(channel, entryCount)) === true
}

/** Changes when the run makes progress. */
function placeOf({ attempt: { start } }: AttemptChannel, entryCount: number): number {
  return hash53(`${start.job} ${start.history?.generation} ${entryCount} ${start.key}`)
}
