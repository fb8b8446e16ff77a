/** The scheduler's side of protocol/durable.ts. */
import { callName } from '../core/call-ids.ts'
import { isErased } from '../core/erase.ts'
import type { Forecast } from '../core/forecast.ts'
import { isWorkflow } from '../histories/core/history.ts'
import { isInProgress } from '../histories/core/signals.ts'
import { hasSignal, isOver } from '../core/history.ts'
import { withIds } from '../core/kept-ids.ts'
import type { Firing } from '../core/state.ts'
import { jobError } from '../errors.ts'
import { checkId, checkSmallPayload } from '../protocol/call.ts'
import {
  marksEnd,
  lengthOfEntries,
  maxEntriesLength,
  maxSignalsLength,
} from '../protocol/durable.ts'
import type { Checkpoint, Receipt, SignalCall, WatchResult } from '../protocol/durable.ts'
import { isWorkflowJob, parseJobName } from '../protocol/job-name.ts'
import { type WorkflowCheckpoint } from '../histories/protocol/history.ts'
import { createRefusal } from '../protocol/refusals.ts'
import { EndNotices } from './end-notices.ts'
import type { Eviction } from './eviction/eviction.ts'
import type { ImmediateStarts } from './immediate-starts.ts'
import type { HistoryCopy, WorkflowHistories, Signal } from '../histories/server/histories.ts'
import type { KnownIds } from './known-ids.ts'
import type { SchedulerCore } from './scheduler-core.ts'
import { Waits } from './waits.ts'

interface Dependencies extends Pick<
  SchedulerCore,
  'state' | 'roster' | 'writer' | 'now' | 'steadyMs'
> {
  readonly eviction: Pick<Eviction, 'recall' | 'load' | 'loadSignals'>
  readonly knownIds: Pick<KnownIds, 'hasSignal' | 'listForSignal'>
  readonly forecast: Pick<Forecast, 'isEnding'>
  readonly immediateStarts: Pick<ImmediateStarts, 'submit'>
  readonly histories: Pick<WorkflowHistories, 'signal' | 'reopen'>
}

export class Durables {
  /** The handlers of queries, by the prefix of the job names that they serve, such as `saga:`. */
  readonly queryHandlers = new Map<string, (job: string, text: string) => Promise<string>>()
  readonly endNotices: EndNotices
  readonly #scheduler: Dependencies
  readonly #watches = new Waits<Firing>()
  /** Signals that are being written to the journal. */
  readonly #pendingSignals = new Set<{ readonly firing: Firing }>()
  /**
   * Firings whose final checkpoint, which leaves only an incident, is being written. Whether they
   * still accept signals is known only after the next flush.
   */
  readonly #endingFirings = new WeakSet<Firing>()

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
    this.endNotices = new EndNotices(scheduler)
  }

  /** Like {@link find}, among the firings that are in memory. */
  firingOf(job: string, id: string): Firing {
    const { durables, recentCalls } = this.#scheduler.state
    const name = callName(job, id)
    const firing = durables.get(name)
    if (firing !== undefined) return firing
    const detail =
      recentCalls.find(name) === undefined
        ? 'was not started, or ended long ago'
        : 'has ended and is no longer stored'
    throw jobError(
      'SETTEE_JOB_NOT_FOUND',
      `"${parseJobName(job).resource}" with id "${id}" ${detail}`,
    )
  }

  /**
   * Finds an open or ended firing in any version of `job`. An evicted one is woken, and stays in
   * memory for some seconds. Throws SETTEE_JOB_NOT_FOUND, and _BUSY if its rows cannot be read.
   */
  async find(job: string, id: string): Promise<Firing> {
    await this.#scheduler.eviction.recall(job, id)
    return this.firingOf(job, id)
  }

  /** Returns a copy of the history as it is now. It is empty if `history.isTrimmed`. */
  async readHistory(firing: Firing): Promise<HistoryCopy> {
    await this.#scheduler.eviction.load(firing)
    const { payload, history } = firing
    return { payload, entries: history!.entries.slice(), signals: history!.signals.slice() }
  }

  /**
   * Creates a firing with the id, generation and history of an ended one, which may come from
   * the archive, and adds the signal. The parent gets no second reply. Throws SETTEE_JOB_CONFLICT
   * and _FULL.
   *
   * @param replies the encoded replies that the firing has missed. They precede the signal.
   */
  reopen(ended: Firing, signal: Signal, replies: readonly string[] = []): Promise<Firing> {
    return this.#scheduler.histories.reopen(ended, signal, replies)
  }

  async save(worker: string, token: number, checkpoint: Checkpoint): Promise<Receipt | undefined> {
    const { roster, writer, now } = this.#scheduler
    const run = roster.members.get(worker)?.runs.get(token)
    if (!fitsInRecord(checkpoint))
      throw jobError('SETTEE_JOB_TOO_LARGE', `a checkpoint exceeds ${maxEntriesLength} characters`)
    if (
      run === undefined ||
      (await writer.submit('save', { run: run.offset, token, checkpoint })) === 0
    )
      return undefined
    const loading = this.#scheduler.eviction.loadSignals(run.firing, checkpoint.seen)
    if (loading !== undefined) await loading
    return { at: now, signals: run.firing.history!.signals.slice(checkpoint.seen) }
  }

  /**
   * @param isAction marks an operator action, which is accepted even when events have reached the
   *   size limit for signals.
   */
  async signal(call: SignalCall, isAction = false): Promise<boolean> {
    const { writer, histories, immediateStarts, knownIds } = this.#scheduler
    const { job, id, signalId, text } = call
    if (isWorkflowJob(job)) return histories.signal(call, isAction)
    checkId(signalId)
    checkSmallPayload(job, text)
    if (knownIds.hasSignal(call)) return false
    const recalling = this.#scheduler.eviction.recall(job, id, 0)
    if (recalling !== undefined) await recalling
    const firing = this.firingOf(job, id)
    const maxLength = (isAction ? 2 : 1) * maxSignalsLength
    if (this.#endingFirings.has(firing) && !isOver(firing)) await writer.durable()
    let count = 0
    if (!hasSignal(firing, signalId) && !isOver(firing)) {
      const pendingSignal = { firing }
      this.#pendingSignals.add(pendingSignal)
      try {
        const content = { firing: firing.id, signalId, text, maxLength }
        count = await immediateStarts.submit(
          'signal',
          withIds(content, knownIds.listForSignal(call)),
        )
      } finally {
        this.#pendingSignals.delete(pendingSignal)
      }
    }
    if (count > 0) return true
    if (knownIds.hasSignal(call) || hasSignal(firing, signalId)) return false
    throw this.#isInProgress(firing)
      ? createRefusal(
          'signalLimit',
          `the signals of "${id}" have reached the limit of ${maxLength} characters`,
        )
      : jobError(
          'SETTEE_JOB_CONFLICT',
          `"${firing.job.name}" with id "${id}" has ended, so the signal was not stored`,
        )
  }

  /**
   * Adjusts the last checkpoint of an attempt: a firing with an unseen signal must run again.
   */
  settle(firing: Firing, checkpoint: Checkpoint): Checkpoint {
    const staysAsIncident = marksEnd(checkpoint)
    if ((checkpoint.wakeAt > 0 && !staysAsIncident) || firing.history === undefined)
      return checkpoint
    const hasUnseen =
      firing.history.signals.length > checkpoint.seen ||
      this.#pendingSignals.values().some((one) => one.firing === firing)
    if (staysAsIncident && !hasUnseen) this.#endingFirings.add(firing)
    return hasUnseen ? { ...checkpoint, wakeAt: 1, problemJson: '' } : checkpoint
  }

  async watch(job: string, id: string): Promise<WatchResult> {
    const recalling = this.#scheduler.eviction.recall(job, id)
    if (recalling !== undefined) await recalling
    const { steadyMs } = this.#scheduler
    const firing = this.firingOf(job, id)
    if (isWorkflow(firing)) throw jobError('SETTEE_JOB_REFUSED', `job "${job}" is a workflow`)
    if (this.#scheduler.forecast.isEnding(firing)) this.#scheduler.writer.expedite()
    if (this.#isInProgress(firing)) await this.#watches.wait(firing, steadyMs)
    const hasEnded = !this.#isInProgress(firing)
    this.refuseErased(firing)
    return { hasEnded, entries: hasEnded ? firing.history!.entries : [] }
  }

  /** Throws SETTEE_JOB_NOT_FOUND for an erased firing, whose result would otherwise look empty. */
  refuseErased(firing: Firing): void {
    if (!isErased(firing)) return
    const subject = `"${parseJobName(firing.job.name).resource}" with id "${firing.key}"`
    throw jobError(
      'SETTEE_JOB_NOT_FOUND',
      `${subject} has ended, and an operator has erased its result`,
    )
  }

  async query(job: string, text: string): Promise<string> {
    const handler = this.queryHandlers.get(`${parseJobName(job).kind}:`)
    if (handler !== undefined) return handler(job, text)
    throw createRefusal('noModule', `no module of this server answers queries about "${job}"`)
  }

  isWatched(firing: Firing): boolean {
    return this.#watches.has(firing) || this.endNotices.isWatched(firing)
  }

  /** Resolves the pending `watch` requests for this firing. */
  notify(firing: Firing): void {
    this.#watches.resolve(firing)
    this.endNotices.notify(firing)
  }

  sweep(nowMs: number): void {
    this.#watches.sweep(nowMs)
    this.endNotices.sweep(nowMs)
  }

  #isInProgress(firing: Firing): boolean {
    return isInProgress(this.#scheduler.state, firing)
  }
}

/** Whether a checkpoint fits into a journal record. */
export function fitsInRecord(checkpoint: WorkflowCheckpoint): boolean {
  // The checkpoint of a workflow can have texts that the command `save` cannot encode.
  return !('effects' in checkpoint) && lengthOfEntries(checkpoint.entries) <= maxEntriesLength
}
