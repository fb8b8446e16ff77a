/** The scheduler's side of protocol/durable.ts. */
import { callName, hasSignal, isOver } from '../core/memory.ts'
import type { Firing } from '../core/state.ts'
import { jobError } from '../errors.ts'
import { checkId, checkPayload } from '../protocol/call.ts'
import {
  endedPrefix,
  lengthOfEntries,
  maxEntriesLength,
  maxSignalsLength,
  watchWaitMs,
} from '../protocol/durable.ts'
import type { Checkpoint, Receipt, SignalCall, WatchResult } from '../protocol/durable.ts'
import type { SchedulerCore } from './scheduler-core.ts'

type Dependencies = Pick<SchedulerCore, 'state' | 'roster' | 'writer' | 'now' | 'steadyMs'>

interface Watch extends PromiseWithResolvers<void> {
  readonly untilMs: number
}

export class Durables {
  /** The handlers of queries, by the prefix of the job names that they serve, such as `saga:`. */
  readonly queryHandlers = new Map<string, (job: string, text: string) => Promise<string>>()
  readonly #scheduler: Dependencies
  readonly #watches = new Map<Firing, Watch>()
  /** Signals that are being written to the journal. */
  readonly #pendingSignals = new Set<{ readonly firing: Firing }>()
  /**
   * Firings whose final checkpoint, which leaves only an incident, is being written. Whether they
   * still accept signals is known only after the next flush.
   */
  readonly #endingFirings = new WeakSet<Firing>()

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /** Finds an open or ended firing in any version of `job`. Throws SETTEE_JOB_NOT_FOUND. */
  firingOf(job: string, id: string): Firing {
    const { durables, recentCalls } = this.#scheduler.state
    const name = callName(job, id)
    const firing = durables.get(name)
    if (firing !== undefined) return firing
    const detail =
      recentCalls.get(name) === undefined
        ? 'was not started, or ended long ago'
        : 'has ended and is no longer stored'
    throw jobError('SETTEE_JOB_NOT_FOUND', `"${job.split('@')[0]}" with id "${id}" ${detail}`)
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
    return { at: now, signals: run.firing.memory!.signals.slice(checkpoint.seen) }
  }

  /**
   * @param isAction marks an operator action, which is accepted even when events have reached the
   *   size limit for signals.
   */
  async signal({ job, id, signalId, text }: SignalCall, isAction = false): Promise<boolean> {
    const { writer } = this.#scheduler
    checkId(signalId)
    checkPayload(job, text)
    const firing = this.firingOf(job, id)
    const maxLength = (isAction ? 2 : 1) * maxSignalsLength
    if (this.#endingFirings.has(firing) && !isOver(firing)) await writer.durable()
    let count = 0
    if (!hasSignal(firing, signalId) && !isOver(firing)) {
      const pendingSignal = { firing }
      this.#pendingSignals.add(pendingSignal)
      try {
        count = await writer.submit('signal', { firing: firing.id, signalId, text, maxLength })
      } finally {
        this.#pendingSignals.delete(pendingSignal)
      }
    }
    if (hasSignal(firing, signalId)) return count > 0
    throw this.#isInProgress(firing)
      ? jobError(
          'SETTEE_JOB_FULL',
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
    const staysAsIncident = checkpoint.trouble.startsWith(endedPrefix)
    if ((checkpoint.wakeAt > 0 && !staysAsIncident) || firing.memory === undefined)
      return checkpoint
    const hasUnseen =
      firing.memory.signals.length > checkpoint.seen ||
      this.#pendingSignals.values().some((one) => one.firing === firing)
    if (staysAsIncident && !hasUnseen) this.#endingFirings.add(firing)
    return hasUnseen ? { ...checkpoint, wakeAt: 1, trouble: '' } : checkpoint
  }

  async watch(job: string, id: string): Promise<WatchResult> {
    const { steadyMs } = this.#scheduler
    const firing = this.firingOf(job, id)
    if (this.#isInProgress(firing)) {
      if (!this.#watches.has(firing))
        this.#watches.set(firing, { ...Promise.withResolvers(), untilMs: steadyMs + watchWaitMs })
      await this.#watches.get(firing)!.promise
    }
    const hasEnded = !this.#isInProgress(firing)
    return { hasEnded, entries: hasEnded ? firing.memory!.entries : [] }
  }

  async query(job: string, text: string): Promise<string> {
    const handler = this.queryHandlers.get(job.slice(0, job.indexOf(':') + 1))
    if (handler !== undefined) return handler(job, text)
    throw jobError('SETTEE_JOB_REFUSED', `no module of this server answers queries about "${job}"`)
  }

  /** Resolves the pending `watch` requests for this firing. */
  notify(firing: Firing): void {
    this.#watches.get(firing)?.resolve()
    this.#watches.delete(firing)
  }

  /** @deprecated Use {@link notify}. */
  tell(firing: Firing): void {
    this.notify(firing)
  }

  sweep(nowMs: number): void {
    for (const [firing, { untilMs }] of this.#watches) if (untilMs <= nowMs) this.notify(firing)
  }

  #isInProgress(firing: Firing): boolean {
    return this.#scheduler.state.firings.has(firing.id) && !isOver(firing)
  }
}

/** Whether a checkpoint fits into a journal record. */
export function fitsInRecord({ entries }: Checkpoint): boolean {
  return lengthOfEntries(entries) <= maxEntriesLength
}
