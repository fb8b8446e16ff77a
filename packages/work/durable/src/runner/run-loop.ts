/**
 * The loop of one attempt. It advances a saga or workflow until that ends or has to wait.
 *
 *     decide ─► save ─► start the calls ─► wait for an outcome, a signal or a timer ─► decide ─► …
 *
 * A step is called only after the entry that announces it is durable, and only the newest attempt
 * of a firing can save. So a process that was wrongly declared dead starts no further step. An
 * outcome and the decisions that follow from it share one save.
 */
import type { Checkpoint } from '@settee/scheduler/internal/durable'
import type { AttemptChannel } from './attempt-channel.ts'
import { drainMicrotasks } from './drain.ts'

/** The decisions of one kind of work. When a call ends, the engine calls `channel.wake`. */
export interface Engine {
  readonly store: Store
  readonly calls: Calls
  /** Adds the entries that follow from what has arrived. */
  decide(): Promise<NextAction>
  /** Starts the calls of the last decision. */
  startCalls(): void
  /** Whether there is more to decide, apart from new signals. */
  readonly hasWork: boolean
  /** When the next timer is due, by the clock of the control plane. */
  readonly wakeAt: number
  /** A wait that is shorter than this costs no request. */
  readonly quietMs: number
}

/**
 * A checkpoint suspends or ends the firing. With `defer`, the entries may share a later save, and
 * the decision must have no calls.
 */
export type NextAction = Checkpoint | 'save' | 'defer'

/** One of the scheduler's two protocols for histories. Every request also fetches the new signals. */
export interface Store {
  /** The number of signals that the engine has been given. */
  readonly seenCount: number
  /** Whether the control plane may have further signals. */
  readonly isBehind: boolean
  /** Resolves when all entries are durable. */
  save(): Promise<void>
  /** Like `save`, and also stores a problem that has changed without a new entry. */
  flush(): Promise<void>
  /** Fetches the new signals, and so confirms the time. */
  refresh(): Promise<void>
}

/** The calls that are running. */
export interface Calls {
  /** The monotonic time at which the next one times out. */
  readonly dueMs: number
  readonly endTimedOut?: () => void
  /** For an attempt that can store nothing more. */
  abandon(reason: unknown): void
}

/** Returns the checkpoint that suspends or ends the firing. */
export async function runEngine(engine: Engine, channel: AttemptChannel): Promise<Checkpoint> {
  const { store, calls } = engine
  try {
    for (;;) {
      const action = await engine.decide()
      if (typeof action === 'object') return action
      const { seenCount } = store
      if (action === 'save') await store.save()
      engine.startCalls()
      // A step that ends without I/O needs no timer and no request for signals.
      await drainMicrotasks()
      if (!engine.hasWork && store.seenCount === seenCount) await waitForNews(engine, channel)
      calls.endTimedOut?.()
    }
  } catch (error) {
    calls.abandon(error)
    throw error
  }
}

/** Waits for an outcome, a signal or a timer. One timer also covers the timeouts of all calls. */
async function waitForNews(engine: Engine, channel: AttemptChannel): Promise<void> {
  const { store, calls, wakeAt, quietMs } = engine
  const { seenCount } = store
  const leftMs = (): number =>
    Math.min(wakeAt - channel.now, calls.dueMs - channel.clock.monotonic())
  const hasNews = (): boolean => engine.hasWork || store.isBehind || store.seenCount > seenCount
  let waitsLong = !hasNews()
  if (waitsLong && quietMs > 0) {
    await channel.wait(Math.min(leftMs(), quietMs))
    waitsLong = !hasNews() && leftMs() > 0
    if (waitsLong) await store.flush()
  }
  if (waitsLong && !hasNews()) await channel.waitAndListen(leftMs(), seenCount)
  if (channel.attempt.stopReason !== undefined) throw channel.attempt.stopReason
  // A timer fires only after the control plane has confirmed that no signal came before it.
  const isTimerDue = wakeAt <= channel.now && wakeAt > channel.confirmedAt
  if (isTimerDue || store.isBehind) await store.refresh()
}
