/**
 * One attempt of a workflow's firing. It advances the workflow until it ends or has to wait.
 *
 *     decide ─► save ─► call the steps ─► outcome ─► decide ─► …
 *
 * A step is called only after its `attempt` entry is durable, and only the newest attempt of the
 * firing can save. An outcome and the operations that follow it share one save.
 */
import { isSetteeError, sleep, type Clock } from '@settee/kit/internal'
import { endedProblem, never, type Attempt } from '@settee/scheduler/internal/durable'
import { maxSummaryLength, type LongCheckpoint } from '@settee/scheduler/internal/long-history'
import { writeRecord, type Entry } from '../core/entries.ts'
import type { Limits } from '../core/limits.ts'
import { findUnread, findUnusedEvents, resultOf } from '../core/reports.ts'
import { encodeResult, encodeSummary, type Problem } from '../core/summary.ts'
import { workflowError } from '../errors.ts'
import { drainMicrotasks } from './drain.ts'
import type { HistoryChannel } from './history-channel.ts'
import type { Instance } from './instance.ts'
import { cancelledError } from './settlement.ts'
import type { Arrival, StepCalls } from './step-calls.ts'
import { emptyBatch, largeLength, type Batch } from './unsaved.ts'

export interface RunOptions {
  readonly clock: Clock
  readonly limits: Limits
  readonly isDraining: () => boolean
}

/** After this pause, another process may have code that fits. A long history is tried less often. */
export const faultPauseMs = 5000
const entriesPerFaultPause = 5000
const fullPauseMs = 2000
/** A value of this length is stored even in a full history, so that the workflow can clean up. */
const smallLength = 256

export class Run {
  readonly #options: RunOptions
  readonly #attempt: Attempt
  readonly #channel: HistoryChannel
  readonly #instance: Instance
  readonly #calls: StepCalls
  #afterSave: (() => void)[] = []

  constructor(options: RunOptions, channel: HistoryChannel, instance: Instance, calls: StepCalls) {
    this.#options = options
    this.#attempt = channel.attempt
    this.#channel = channel
    this.#instance = instance
    this.#calls = calls
  }

  /** Returns the checkpoint that suspends or ends the firing. */
  async run(): Promise<LongCheckpoint> {
    try {
      return await this.#advance()
    } catch (error) {
      this.#calls.abandon(error)
      throw error
    }
  }

  async #advance(): Promise<LongCheckpoint> {
    const instance = this.#instance
    const { history, signals, running } = instance
    const { arrivals } = this.#calls
    for (;;) {
      while (arrivals.length > 0) {
        const arrival = arrivals.shift()!
        if ((arrival.entry.value?.length ?? 0) > smallLength) await this.#recordValue(arrival)
        else this.#record(arrival)
      }
      await instance.advance(!this.#options.isDraining())
      const mayLeave = running.size === 0 && !instance.needsSave
      const checkpoint = mayLeave ? await this.#suspend() : undefined
      if (checkpoint !== undefined) return checkpoint
      const seen = signals.length
      await this.#save()
      for (const call of instance.calls.splice(0)) void this.#calls.run(call)
      if (history.cancellation !== undefined)
        this.#calls.abortCancelled(() => cancelledError(history.cancellation!))
      // A step that ends without I/O needs no timer and no request for signals.
      await drainMicrotasks()
      const hasNews = arrivals.length > 0 || signals.length > seen || running.size === 0
      if (!hasNews && instance.wakeAt > this.#channel.confirmedAt) await this.#wait()
      this.#calls.endTimedOut()
    }
  }

  #record({ entry, onSaved }: Arrival): void {
    this.#instance.add(entry)
    if (onSaved !== undefined) this.#afterSave.push(onSaved)
  }

  /** A large value is stored before the code gets it, so that a refusal can still fail its step. */
  async #recordValue(arrival: Arrival): Promise<void> {
    const instance = this.#instance
    const { length } = arrival.entry.value!
    const isError = arrival.entry.is === 'outcome' && arrival.entry.status !== 'succeeded'
    let refusal: string | undefined
    if (!isError && instance.unsaved.totalLength + length > this.#options.limits.maxLength)
      refusal = 'the history of the workflow is full; use flow.continueAsNew() or child workflows'
    else if (isError || length <= largeLength) return this.#record(arrival)
    else {
      await this.#save()
      const entry = { ...arrival.entry, at: this.#channel.entryTime } as Entry
      const text = writeRecord(entry)
      refusal = await this.#append({ entries: [text], effects: [], isLarge: true, needsRoom: true })
      if (refusal === undefined) instance.addSaved(entry, text)
    }
    if (refusal === undefined) return arrival.onSaved?.()
    const message = `the result cannot be stored: ${refusal}`
    const substitute = arrival.onRefused(workflowError('SETTEE_WORKFLOW_TOO_LARGE', message))
    if (substitute !== undefined) instance.add(substitute)
  }

  async #save(): Promise<void> {
    const { unsaved } = this.#instance
    while (!unsaved.isEmpty) await this.#saveBatch()
    this.#instance.onSaved()
    for (const notify of this.#afterSave.splice(0)) notify()
  }

  /** While the control plane has no room, the workflow keeps its entries and raises an incident. */
  async #saveBatch(): Promise<void> {
    const { unsaved } = this.#instance
    for (;;) {
      const message = await this.#append(unsaved.nextBatch())
      if (message === undefined) return unsaved.confirmBatch()
      await this.#append(emptyBatch, { key: '', kind: 'full', sentence: message })
      await sleep(fullPauseMs, this.#options.clock)
    }
  }

  /** Returns the reason if the control plane has no room. */
  async #append(batch: Batch, problem = this.#instance.problem): Promise<string | undefined> {
    try {
      const checkpoint = this.#buildCheckpoint(batch, problem)
      this.#instance.addSignals(await this.#channel.append(checkpoint, this.#calls.endTimedOut))
      return undefined
    } catch (error) {
      if (isSetteeError(error, 'SETTEE_JOB_TOO_LARGE')) return error.message
      throw error
    }
  }

  /** Waits for an outcome, a signal or a timer. One timer also covers the timeouts of all steps. */
  async #wait(): Promise<void> {
    const { clock } = this.#options
    const [instance, channel] = [this.#instance, this.#channel]
    const waitMs = Math.min(instance.wakeAt - channel.now, this.#calls.dueMs - clock.monotonic())
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = clock.after(Math.max(Math.ceil(waitMs), 1), resolve)
    this.#calls.onArrival = resolve
    channel.listen(instance.signals.length, resolve)
    await promise
    timer.cancel()
    if (this.#attempt.stopReason !== undefined) throw this.#attempt.stopReason
    if (channel.signalCount > instance.signals.length || instance.wakeAt <= channel.now)
      instance.addSignals(await channel.readSignals(instance.savedCount, instance.signals.length))
  }

  /**
   * The last entries go with the attempt's outcome, unless the control plane might refuse them.
   * Returns undefined if a signal has arrived in the meantime.
   */
  async #suspend(): Promise<LongCheckpoint | undefined> {
    const instance = this.#instance
    const { history, unsaved, signals } = instance
    const seen = signals.length
    const continues = history.finish !== undefined && history.close!.how === 'continued'
    while ((unsaved.nextBatch().isLarge && !continues) || !unsaved.isLastBatch)
      await this.#saveBatch()
    if (signals.length > seen && !continues) return undefined
    const checkpoint = this.#buildCheckpoint(unsaved.nextBatch(), undefined)
    if (continues) return this.#continue(checkpoint)
    if (history.finish !== undefined) return this.#finish(checkpoint)
    return { ...checkpoint, wakeAt: this.#findWakeAt(), trouble: encodeProblem(instance.problem) }
  }

  #continue(checkpoint: LongCheckpoint): LongCheckpoint {
    const { job, value } = this.#instance.history.close!
    const next = { job: job!, payload: value!, unread: findUnread(this.#instance) }
    return { ...checkpoint, effects: [...checkpoint.effects!, { kind: 'continue', ...next }] }
  }

  #findWakeAt(): number {
    const { wakeAt, hasWork, fault, savedCount } = this.#instance
    if (hasWork) return this.#channel.confirmedAt
    const pauseMs = faultPauseMs * Math.ceil((savedCount + 1) / entriesPerFaultPause)
    const retryAt = fault === undefined ? never : this.#channel.now + pauseMs
    return Math.max(Math.min(Math.ceil(wakeAt), retryAt), 1)
  }

  /** A workflow with unused events remains as an incident until an operator dismisses them. */
  #finish(checkpoint: LongCheckpoint): LongCheckpoint {
    const result = encodeResult(resultOf(this.#instance.history))
    const problem = findUnusedEvents(this.#instance)
    if (problem === undefined) return { ...checkpoint, result }
    this.#channel.log('warn', `the workflow has ended, but ${problem.sentence}`)
    return { ...checkpoint, result, wakeAt: never, trouble: endedProblem(problem) }
  }

  #buildCheckpoint(batch: Batch, problem: Problem | undefined): LongCheckpoint {
    const instance = this.#instance
    const summary = instance.unsaved.isLastBatch ? instance.summarize() : undefined
    return {
      from: instance.savedCount,
      entries: batch.entries,
      effects: batch.effects,
      seen: instance.signals.length,
      wakeAt: 0,
      trouble: encodeProblem(problem),
      summary: summary && encodeSummary(summary, maxSummaryLength),
      // The end of a workflow frees its memory, so its result must not wait for others to end.
      usesReserve: !batch.needsRoom || instance.history.finish !== undefined,
      followsWork: this.#calls.hasCalled,
    }
  }
}

function encodeProblem(problem: Problem | undefined): string {
  return problem === undefined ? '' : JSON.stringify(problem)
}
