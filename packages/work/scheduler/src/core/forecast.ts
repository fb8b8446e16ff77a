/**
 * Foresees what the commands that wait for their flush will do, so that a decision need not wait for
 * them. The state itself never runs ahead of the journal.
 *
 * - A command that makes a firing due can be followed at once by the `start` of its run. That needs
 *   the run's id, which is certain only if it is known how many runs each waiting command creates.
 * - An `end` from which nothing follows needs no flush of its own.
 *
 * Only the everyday cases are recognised. After any other command the forecast is uncertain until
 * that command is applied.
 */
import { lengthOfEntries, maxEntriesLength } from '../protocol/durable.ts'
import { parseJobName } from '../protocol/job-name.ts'
import { isStaged } from '../protocol/marked-text.ts'
import { isRestart } from '../histories/protocol/runs.ts'
import { callName, idOfCall } from './call-ids.ts'
import type { Command, Content, Kind } from './commands.ts'
import { makeFiring, makeRun } from './firings.ts'
import { hasUnseenSignal, isWorkflow } from '../histories/core/history.ts'
import { judgeSignal } from '../histories/core/signals.ts'
import { judgeStart } from '../histories/core/starts.ts'
import { hasSignal } from './history.ts'
import { mayCreate } from './partitions/ownership.ts'
import type { Firing, Job, ShardRun, State } from './state.ts'

/** The commands that can make a firing due at once. */
export type Trigger = { [K in TriggerKind]: Command<K> }[TriggerKind]
export type TriggerKind = 'call' | 'callSibling' | 'launch' | 'signal' | 'post'

/** The commands of one journal record. */
export interface PendingRecord {
  isPending: boolean
  isUncertain: boolean
  /** The `callName` of each firing that gets a run. */
  readonly names: string[]
}

/** The checkpoint of an attempt that is not applied yet, and whether the attempt's end follows. */
interface Progress {
  readonly record: PendingRecord
  readonly token: number
  readonly wakeAt: number
  isEnding: boolean
}

/** An end lingers for about 50 ms, which must not delay a timer. */
const minLingeringSleepMs = 1000
const commandsWithoutRuns = new Set<Kind>([
  'start',
  'timeout',
  'claim',
  'setAttributes',
  'keepIds',
  'holdLimits',
  'useQuota',
  'pruneQuotas',
  'useBlocks',
  'pack',
  'expire',
])

export class Forecast {
  readonly #state: State
  readonly #now: () => number
  readonly #names = new Set<string>()
  readonly #progress = new Map<Firing, Progress>()
  #uncertainCount = 0
  #lastRunId = 0

  constructor(state: State, now: () => number) {
    this.#state = state
    this.#now = now
  }

  get isCertain(): boolean {
    return this.#uncertainCount === 0
  }

  /**
   * Returns a placeholder for the run that the command will create, or undefined unless exactly one
   * ready run is certain. The command must be the next one in the journal.
   */
  findRun(trigger: Trigger): ShardRun | undefined {
    if (!this.isCertain) return undefined
    const firing = this.#findDueFiring(trigger)
    if (firing === undefined || this.#names.has(callName(firing.job.name, firing.key)))
      return undefined
    return makeRun(Math.max(this.#lastRunId, this.#state.lastRunId) + 1, firing, 0, 1, '')
  }

  /** Call this in place of {@link add} for a trigger with the result of {@link findRun}. */
  addRun(record: PendingRecord, { offset, firing }: ShardRun): void {
    const name = callName(firing.job.name, firing.key)
    this.#lastRunId = offset
    this.#names.add(name)
    record.names.push(name)
  }

  /** Returns whether the command may wait for the flush of a later one. */
  add(record: PendingRecord, { kind, content }: Command): boolean {
    if (commandsWithoutRuns.has(kind)) return false
    if (this.isCertain) {
      if (kind === 'end') {
        const run = this.#findQuietEnd(record, content as Content<'end'>)
        if (run !== undefined) return this.#addEnd(run.firing)
      } else if (kind === 'save') {
        const save = content as Content<'save'>
        if (this.#addCheckpoint(record, save, save.checkpoint, false)) return true
      } else if (kind === 'append') {
        const append = content as Content<'append'>
        if (append.effects.length === 0 && this.#addCheckpoint(record, append, append, true))
          return true
      }
    }
    this.#markUncertain(record)
    return false
  }

  /** Call this when the record has been applied, or will not be proposed. */
  remove(record: PendingRecord): void {
    record.isPending = false
    if (record.isUncertain) this.#uncertainCount--
    for (const name of record.names) this.#names.delete(name)
    for (const [firing, progress] of this.#progress) {
      if (progress.record.isPending) break
      this.#progress.delete(firing)
    }
  }

  /** Call this when commands were dropped. `record` must follow all that are still pending. */
  reset(record: PendingRecord): void {
    this.#lastRunId = 0
    this.#markUncertain(record)
  }

  /** Whether the last checkpoint and the end of an attempt wait for their flush. */
  isEnding(firing: Firing): boolean {
    return this.#progress.get(firing)?.isEnding === true
  }

  #markUncertain(record: PendingRecord): void {
    if (!record.isUncertain) this.#uncertainCount++
    record.isUncertain = true
  }

  #findDueFiring({ kind, content }: Trigger): Firing | undefined {
    const state = this.#state
    if (kind === 'signal') {
      const firing = state.firings.get(content.firing)
      if (firing?.history === undefined || !this.#isSuspended(firing)) return undefined
      const isStored =
        firing.history.signalsLength < content.maxLength && !hasSignal(firing, content.signalId)
      return isStored ? firing : undefined
    }
    if ((kind === 'launch' || kind === 'post') && isStaged(content.signal?.text)) return undefined
    const name = callName(content.job, content.key)
    if (kind === 'post') {
      const firing = state.durables.get(name)
      if (firing === undefined || !this.#isSuspended(firing)) return undefined
      return judgeSignal(state, name, content.signal) === 'stored' ? firing : undefined
    }
    return this.#findNewFiring(kind, content)
  }

  #findNewFiring(kind: TriggerKind, content: Content<'call'>): Firing | undefined {
    const state = this.#state
    const { key, payload, cause, at } = content
    const job = state.jobs.get(content.job)
    if (job === undefined || at !== 0 || !activatesAtOnce(job)) return undefined
    // Another job of the family may have the id, or be about to take it.
    if (kind === 'call' && parseJobName(job.name).isSibling) return undefined
    const isNew =
      kind !== 'launch'
        ? idOfCall(state, job.name, key) === undefined
        : !isStaged(payload) &&
          !isRestart(payload) &&
          judgeStart(state, job.name, key, payload) === 'stored'
    if (!mayCreate(state, job.name, key)) return undefined
    return isNew ? makeFiring(0, job, cause, state.at, content) : undefined
  }

  /** Whether a signal will wake the firing. */
  #isSuspended(firing: Firing): boolean {
    if (!activatesAtOnce(firing.job)) return false
    const progress = this.#progress.get(firing)
    if (progress !== undefined) return progress.isEnding && progress.wakeAt > 0
    return firing.phase === 'deferred' && firing.history!.wakeAt > 0
  }

  #findLeasedRun({ run: id, token }: Content<'timeout'>): ShardRun | undefined {
    const run = this.#state.leases.open.get(id)
    return run?.phase === 'leased' && run.token === token ? run : undefined
  }

  /** Returns false unless the checkpoint will be stored as it is, and has seen every signal. */
  #addCheckpoint(
    record: PendingRecord,
    attempt: Content<'timeout'>,
    { from, entries, seen, wakeAt, problemJson }: Content<'save'>['checkpoint'],
    isAppend: boolean,
  ): boolean {
    const firing = this.#findLeasedRun(attempt)?.firing
    const history = firing?.history
    if (firing === undefined || history === undefined || this.#progress.has(firing)) return false
    const fits = isAppend || history.entriesLength + lengthOfEntries(entries) <= maxEntriesLength
    if (isAppend !== isWorkflow(firing) || from !== history.entries.length || !fits) return false
    if (seen < history.signals.length || problemJson !== '' || history.problemJson !== '')
      return false
    this.#progress.set(firing, { record, token: attempt.token, wakeAt, isEnding: false })
    return true
  }

  /** Returns the run if its end creates no other run. */
  #findQuietEnd(record: PendingRecord, end: Content<'end'>): ShardRun | undefined {
    const run = this.#findLeasedRun(end)
    if (run === undefined || end.ending !== 'succeeded') return undefined
    const { firing } = run
    const { job, history, stop } = firing
    if (stop !== '' || job.policy.next.length > 0 || hasQueued(job)) return undefined
    if (history === undefined) return run
    const progress = this.#progress.get(firing)
    // The forecast forgets a checkpoint with its record, so the end must be in the same one.
    if (progress?.token !== end.token || progress.record !== record) return undefined
    const repliesToParent =
      isWorkflow(firing) && firing.history.replyTag !== '' && progress.wakeAt === 0
    return repliesToParent ? undefined : run
  }

  #addEnd(firing: Firing): boolean {
    const { job, history } = firing
    // The end of such a firing sets the next time of its job.
    if (history === undefined) return job.timing.fixedDelayMs === 0
    const progress = this.#progress.get(firing)!
    progress.isEnding = true
    // The sender of a cancellation waits for the checkpoint that answers it.
    if (hasUnseenSignal(history)) return false
    // The offer of a permit can wake only a firing that is suspended.
    if (this.#state.claims.has(firing.id)) return false
    return progress.wakeAt === 0 || progress.wakeAt >= this.#now() + minLingeringSleepMs
  }
}

function activatesAtOnce(job: Job): boolean {
  const { overlap, shards, pastShards } = job.policy
  const hasOneRun = shards === 1 && pastShards === undefined
  return job.version > 0 && overlap === 'beside' && hasOneRun && !hasQueued(job)
}

function hasQueued({ backlog }: Job): boolean {
  return (backlog?.queued?.length ?? 0) > 0
}
