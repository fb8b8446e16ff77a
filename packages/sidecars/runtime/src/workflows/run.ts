/**
 * One attempt of a Dapr workflow's firing. It lasts while a turn or an activity is running.
 *
 *     turn ─► save ─► activities ─► results ─► turn ─► …
 *
 * An activity is handed out only after its turn is durable. Its result shares the save of the next
 * turn, unless that turn is slow. Without a worker, the attempt suspends the firing and succeeds.
 */
import { isSetteeError, sleep } from '@settee/kit/internal'
import { never, type Attempt } from '@settee/scheduler/internal/durable'
import { maxSummaryLength, type LongCheckpoint } from '@settee/scheduler/internal/long-history'
import {
  emptyBatch,
  encodeResult,
  encodeSummary,
  HistoryChannel,
} from '@settee/workflow/internal/dapr'
import type { Batch, ChannelOptions, Problem } from '@settee/workflow/internal/dapr'
import { Activities } from './activities.ts'
import { admitInputs, findNextTimerAt, recordResult } from './inputs.ts'
import { Instance } from './instance.ts'
import { summarize } from './summary.ts'
import { stallPauseMs, Turns, type TurnOptions } from './turns.ts'

export interface RunOptions extends ChannelOptions, TurnOptions {
  readonly appId: string
  /** Whether the workers have gone, or the runtime is stopping. */
  readonly isLeaving: () => boolean
}

/** A shorter wait needs neither a save nor a request for signals. */
const shortWaitMs = 200
const maxWaitMs = 60_000
const fullPauseMs = 2000
/** Up to this length, the last entries go with the attempt's outcome, which cannot be repeated. */
const maxFinalLength = 16_384

/** Returns the checkpoint that suspends or ends the firing. */
export async function runAttempt(options: RunOptions, attempt: Attempt): Promise<LongCheckpoint> {
  const channel = new HistoryChannel(options, attempt)
  const { entries, signals } = await channel.load(0, 0)
  let instance: Instance
  try {
    instance = new Instance({ appId: options.appId, id: attempt.start.key }, attempt.start.payload)
    instance.load(entries, signals)
  } catch (error) {
    if (!isSetteeError(error, 'SETTEE_FORMAT_NEWER')) throw error
    const problem = encodeProblem({ key: '', kind: 'format', sentence: error.message })
    return {
      from: entries.length,
      entries: [],
      seen: signals.length,
      wakeAt: channel.now + stallPauseMs,
      trouble: problem,
    }
  }
  return new Run(options, channel, instance).run()
}

class Run {
  readonly #options: RunOptions
  readonly #channel: HistoryChannel
  readonly #instance: Instance
  readonly #turns: Turns
  readonly #activities: Activities
  #savedProblem = ''
  #hasNews = false
  #wake: (() => void) | undefined

  constructor(options: RunOptions, channel: HistoryChannel, instance: Instance) {
    this.#options = options
    this.#channel = channel
    this.#instance = instance
    this.#turns = new Turns(options, instance, channel, this.#notify)
    this.#activities = new Activities(options, instance, channel.attempt.context, this.#notify)
  }

  async run(): Promise<LongCheckpoint> {
    try {
      for (;;) {
        const checkpoint = await this.#advance()
        if (checkpoint !== undefined) return checkpoint
      }
    } finally {
      this.#turns.withdraw()
      this.#activities.withdrawAll()
    }
  }

  readonly #notify = (): void => {
    this.#hasNews = true
    this.#wake?.()
  }

  async #advance(): Promise<LongCheckpoint | undefined> {
    const [instance, turns, activities] = [this.#instance, this.#turns, this.#activities]
    const { history, unstarted, unsaved } = instance
    const { stopReason } = this.#channel.attempt
    if (stopReason !== undefined) throw stopReason
    this.#hasNews = false
    const hasTurned = this.#collect()
    // Like Dapr, a workflow that returns still hands out the activities that it has not awaited.
    const hasUnsent = unstarted.size + activities.unsent.size > 0 && history.finish === undefined
    if (history.close !== undefined && (history.close.how === 'cancelled' || !hasUnsent))
      return this.#end()
    const isLeaving = this.#options.isLeaving()
    if (!isLeaving) turns.startIfDue()
    if (!isLeaving && unstarted.size > 0) await this.#startActivities()
    else if (!turns.isRunning && activities.isIdle) return this.#suspend()
    else if (!unsaved.isEmpty && (hasTurned || !turns.isRunning)) await this.#save()
    await this.#wait()
    return undefined
  }

  /** Records what has arrived. Returns whether that includes a turn. */
  #collect(): boolean {
    const [instance, { now, confirmedAt }] = [this.#instance, this.#channel]
    const hasTurned = this.#turns.collect()
    for (const [operation, response] of this.#activities.results.splice(0))
      recordResult(instance, operation, response, now)
    for (const operation of admitInputs(instance, confirmedAt)) this.#activities.abandon(operation)
    return hasTurned
  }

  async #startActivities(): Promise<void> {
    const instance = this.#instance
    const operations = [...instance.unstarted]
    for (const { key } of operations) instance.add({ is: 'attempt', key }, this.#channel.entryTime)
    await this.#save()
    if (this.#options.isLeaving()) return this.#notify()
    instance.unstarted.clear()
    for (const operation of operations) this.#activities.start(operation)
  }

  /** Waits for a response, a signal or a timer. */
  async #wait(): Promise<void> {
    const [instance, channel] = [this.#instance, this.#channel]
    const turnAt =
      this.#options.isLeaving() && !this.#turns.isRunning ? Infinity : this.#turns.dueAt
    const timerAt = findNextTimerAt(instance)
    const leftMs = (): number => Math.min(timerAt, turnAt) - channel.now
    await this.#waitForNews(Math.min(leftMs(), shortWaitMs))
    if (!this.#hasNews && leftMs() > 0) {
      if (!instance.unsaved.isEmpty) await this.#save()
      else if (encodeProblem(this.#problem) !== this.#savedProblem) await this.#append(emptyBatch)
      channel.listen(instance.signals.length, this.#notify)
      await this.#waitForNews(Math.min(leftMs(), maxWaitMs))
    }
    const isTimerDue = timerAt <= channel.now && timerAt > channel.confirmedAt
    if (isTimerDue || channel.signalCount > instance.signals.length)
      instance.addSignals(
        await channel.readSignals(instance.unsaved.savedCount, instance.signals.length),
      )
  }

  async #waitForNews(waitMs: number): Promise<void> {
    if (this.#hasNews) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#options.clock.after(Math.max(Math.ceil(waitMs), 1), resolve)
    this.#wake = resolve
    await promise
    timer.cancel()
  }

  /** While the control plane has no room, the workflow keeps its entries and raises an incident. */
  async #save(): Promise<void> {
    const { unsaved } = this.#instance
    while (!unsaved.isEmpty) {
      try {
        await this.#append(unsaved.nextBatch())
        unsaved.confirmBatch()
      } catch (error) {
        if (!isSetteeError(error, 'SETTEE_JOB_TOO_LARGE')) throw error
        await this.#append(emptyBatch, { key: '', kind: 'full', sentence: error.message })
        await sleep(fullPauseMs, this.#options.clock)
      }
    }
    this.#instance.unsavedLength = 0
  }

  async #append(batch: Batch, problem = this.#problem): Promise<void> {
    const checkpoint = this.#buildCheckpoint(batch, problem)
    const signals = await this.#channel.append(checkpoint, () => {})
    this.#savedProblem = checkpoint.trouble
    this.#instance.addSignals(signals)
    this.#hasNews ||= signals.length > 0
  }

  /** Returns undefined if the workflow has more to do, because a signal has arrived. */
  async #suspend(): Promise<LongCheckpoint | undefined> {
    const instance = this.#instance
    if (instance.unsavedLength > maxFinalLength) return this.#save().then(() => undefined)
    const workAt = instance.unstarted.size > 0 ? 0 : this.#turns.dueAt
    const wakeAt = Math.max(
      Math.min(workAt, findNextTimerAt(instance), never),
      this.#channel.confirmedAt,
    )
    return { ...this.#buildCheckpoint(instance.unsaved.nextBatch(), this.#problem), wakeAt }
  }

  async #end(): Promise<LongCheckpoint> {
    const instance = this.#instance
    const { history, result, unsaved, signals } = instance
    const { how, job, value, kept = [] } = history.close!
    if (instance.unsavedLength > maxFinalLength) await this.#save()
    // A checkpoint with an effect needs an entry.
    if (history.finish === undefined || how === 'continued')
      instance.add({ is: 'finish', status: result.status }, this.#channel.entryTime)
    const checkpoint = this.#buildCheckpoint(unsaved.nextBatch(), undefined)
    if (how !== 'continued') return { ...checkpoint, result: encodeResult(result) }
    const unseen = signals.keys().filter((index) => !history.processed.has(index))
    // A suspension that came during the last turn holds for the next generation.
    const suspension = instance.isSuspended
      ? [signals.findLastIndex(({ order }) => order === 'suspend')]
      : []
    const unread = [...kept, ...suspension, ...unseen]
    const next = { kind: 'continue', job: job!, payload: value!, unread } as const
    return { ...checkpoint, effects: [...checkpoint.effects!, next] }
  }

  get #problem(): Problem | undefined {
    return this.#turns.problem ?? this.#activities.problem
  }

  #buildCheckpoint(
    { entries, effects, needsRoom }: Batch,
    problem: Problem | undefined,
  ): LongCheckpoint {
    const { history, unsaved, signals } = this.#instance
    const isStalled = ['mismatch', 'full'].includes(this.#turns.problem?.kind ?? '')
    const summary = unsaved.isLastBatch
      ? encodeSummary(summarize(this.#instance, isStalled), maxSummaryLength)
      : undefined
    // prettier-ignore
    return {
      from: unsaved.savedCount, entries, effects, seen: signals.length, wakeAt: 0,
      trouble: encodeProblem(problem), summary, followsWork: this.#activities.hasStarted,
      // The end of a workflow frees its memory, so its result must not wait for others to end.
      usesReserve: !needsRoom || history.close !== undefined,
    }
  }
}

function encodeProblem(problem: Problem | undefined): string {
  return problem === undefined ? '' : JSON.stringify(problem)
}
