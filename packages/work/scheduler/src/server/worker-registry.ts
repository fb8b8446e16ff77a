/** The scheduler's side of protocol/worker-api.ts. It also decides when a worker is dead. */
import { backoffMs, maxRetryAfterMs } from '@settee/kit/internal'
import { createLruCache } from '@settee/kit/internal/lru-cache'
import { callName } from '../core/call-ids.ts'
import { appendLog, maxRunsWithLog, stripLog } from '../core/failure-log.ts'
import { stopLimitMs } from '../core/firings.ts'
import { isWorkflow } from '../histories/core/history.ts'
import { lengthOf } from '../core/history.ts'
import { retryPolicyOf } from '../core/retry-policy.ts'
import type { JobRights, Member } from '../core/roster.ts'
import type { Ending, Firing, ShardRun } from '../core/state.ts'
import { badOption, jobError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { unstoredMark } from '../protocol/job-client.ts'
import { managerOf } from '../protocol/job-name.ts'
import {
  batchLength,
  maxConcurrency,
  maxHandlers,
  maxLineLength,
  maxLingeringOutcomes,
  maxReasonLength,
  maxResultBytesOf,
  pollWaitMs,
  stoppingReason,
} from '../protocol/worker-api.ts'
import type {
  HeldRuns,
  Assignments,
  Outcome,
  Profile,
  Report,
  Start,
  Stop,
} from '../protocol/worker-api.ts'
import type { Catalog } from './catalog.ts'
import { fitsInRecord, type Durables } from './durables.ts'
import type { Eviction } from './eviction/eviction.ts'
import { maxShortHistoryLength } from '../histories/server/pages.ts'
import type { Inspections } from './inspections.ts'
import type { WorkflowAttempts } from '../histories/server/attempts.ts'
import { copyPrefix } from './attempt-logs.ts'
import type { JobReads } from './job-reads.ts'
import type { SchedulerCore } from './scheduler-core.ts'
import { addHistory, buildDetails, buildStart, needsNewWorker } from './starts.ts'

interface Dependencies extends Omit<SchedulerCore, 'limits' | 'now' | 'isWarming' | 'enqueue'> {
  readonly isHeld: () => boolean
  readonly hasFormatVersion: (version: number) => boolean
  readonly jobReads: Pick<JobReads, 'isWatched'>
  readonly catalog: Pick<Catalog, 'reconcile' | 'refusals'>
  readonly durables: Pick<Durables, 'settle' | 'isWatched'>
  readonly eviction: Pick<Eviction, 'isLoaded'>
  readonly histories: {
    readonly attempts: Pick<WorkflowAttempts, 'prepare' | 'conclude'>
    readonly inspections: Pick<Inspections, 'onTicket' | 'sweep'>
    readonly requests: { hasCallers(firing: Firing): boolean }
    isWatched(firing: Firing): boolean
  }
}

interface Poll {
  /**
   * The tokens that the worker holds. The value is true if the attempt is running, and false if it
   * is ending.
   */
  readonly held: Map<number, boolean>
  readonly untilMs: number
  readonly resolve: (assignments: Assignments) => void
}

/** How long a live worker has to reconnect. */
const graceMs = 5000
const maxMembers = 10_000
const maxFencedAttempts = 10_000
const maxTraceIdLength = 64
/**
 * The delay before a released run is assigned again. It prevents a busy loop with a worker that
 * releases every run.
 */
const releasePauseMs = 200
const noAssignments: Assignments = { isUnknown: false, starts: [], stops: [] }

export class WorkerRegistry {
  readonly #scheduler: Dependencies
  readonly #polls = new Map<Member, Poll>()
  /** Workers that may have new assignments. */
  readonly #workersToNotify = new Set<string>()
  /**
   * The job names of attempts that the scheduler ended without an outcome from their worker, by
   * token.
   */
  readonly #fencedAttempts = createLruCache<number, string>(maxFencedAttempts)

  /** Attempts up to this token may have been sent before the scheduler restarted. */
  #lastTokenBeforeRestart = Infinity

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /** Call this after the journal has been replayed. */
  start(): void {
    this.#lastTokenBeforeRestart = this.#scheduler.state.leases.lastToken
    this.#scheduler.histories.inspections.onTicket = (id) => {
      this.notify(id)
      this.#scheduler.wake()
    }
  }

  async join(
    id: string,
    silenceMs: number,
    profile: Profile,
    rights: JobRights,
  ): Promise<readonly string[]> {
    const { roster, catalog, steadyMs } = this.#scheduler
    if (profile.app === '' || profile.concurrency > maxConcurrency) {
      throw badOption(
        `a worker needs an application name, and a concurrency of at most ${maxConcurrency}`,
      )
    }
    if (roster.members.size >= maxMembers && !roster.members.has(id)) {
      throw jobError(
        'SETTEE_JOB_FULL',
        `the scheduler has ${maxMembers} workers, which is the limit`,
      )
    }
    const member = roster.memberOf(id, silenceMs)
    member.profile = profile
    member.rights = rights
    member.offers = new Map(profile.handlers.map((offer) => [offer.name, offer]))
    member.startedMs = steadyMs - profile.ageMs
    member.leftMs = member.silenceMs
    roster.version++
    await catalog.reconcile()
    return catalog.refusals
      .filter(({ app }) => app === profile.app)
      .slice(0, maxHandlers)
      .map(({ message }) => message.slice(0, maxLineLength))
  }

  poll(id: string, { running, ending, isDraining }: HeldRuns): Promise<Assignments> {
    const { roster, steadyMs } = this.#scheduler
    const member = roster.members.get(id)
    if (member !== undefined) member.leftMs = member.silenceMs
    if (member?.profile === undefined) return Promise.resolve({ ...noAssignments, isUnknown: true })
    this.#resolvePoll(member, noAssignments)
    if (!member.isConnected || member.isDraining !== isDraining) roster.version++
    member.isConnected = true
    // A worker that is stopping waits for the responses to its reports.
    if (isDraining && ending.length > 0) this.#scheduler.writer.expedite()
    member.isDraining = isDraining
    const stops = running
      .filter((token) => !member.runs.has(token))
      .map((token): Stop => ({ token, why: 'lost' }))
    if (stops.length > 0) return Promise.resolve({ ...noAssignments, stops })
    const held = new Map<number, boolean>()
    for (const token of running) held.set(token, true)
    for (const token of ending) held.set(token, false)
    return new Promise((resolve) => {
      this.#polls.set(member, { held, untilMs: steadyMs + pollWaitMs / 2, resolve })
      member.isPolling = true
      this.notify(id)
      this.#scheduler.wake()
    })
  }

  async report(
    id: string,
    { notes, outcomes }: Report,
    rights: JobRights,
  ): Promise<readonly number[]> {
    const { roster, writer, log } = this.#scheduler
    const member = roster.members.get(id)
    const runs = member?.runs
    const mayLinger = this.#mayLinger(runs, outcomes)
    this.#storeNotes(runs, notes)
    const lateTokens: number[] = []
    // An outcome that cannot be written yet does not hold back the others. The worker repeats the report.
    const errors: unknown[] = []
    for (const outcome of outcomes) {
      const { token, kind } = outcome
      const run = runs?.get(token)
      if (run?.token === token && isWorkflow(run.firing)) {
        const { attempts } = this.#scheduler.histories
        const { checkpoint } = outcome
        const preparing = checkpoint && attempts.prepare(run.firing, checkpoint)
        const prepared = preparing && (await preparing.catch((error) => void errors.push(error)))
        // The attempt may have ended during the wait.
        if (!runs!.has(token) || (preparing && !prepared)) continue
        this.#scheduler.dispatcher.decisionRuns.noteOutcome(run, member!, outcome)
        this.#end(run, {
          ...attempts.conclude(run, outcome, rights, prepared),
          checkpoint: undefined,
        })
      } else if (run?.token === token) this.#end(run, markLostResult(member!, run, outcome))
      else if (this.#fencedAttempts.has(token)) {
        lateTokens.push(token)
        log.warn(`refused the outcome "${kind}", because its attempt had already ended`, {
          job: this.#fencedAttempts.get(token),
          worker: id,
        })
      }
    }
    if (errors.length > 0) throw errors[0]
    // Also wait if this report is a repeat, because the outcomes of the original report may not be
    // durable yet.
    if (outcomes.length > 0) await writer.durable(mayLinger && canWait(member))
    return lateTokens
  }

  #storeNotes(runs: ReadonlyMap<number, ShardRun> | undefined, notes: Report['notes']): void {
    for (const note of notes) {
      const firing = runs?.get(note.token)?.firing
      if (firing === undefined) continue
      const { name, policy } = firing.job
      this.#scheduler.attemptLogs.append(
        `${policy.app}/${policy.handler}`,
        note,
        managerOf(name) && callName(name, firing.key),
      )
    }
  }

  /** Handles the loss of a worker's connection. */
  leave(id: string): void {
    const { roster } = this.#scheduler
    const member = roster.members.get(id)
    if (member === undefined) return
    this.#resolvePoll(member, noAssignments)
    member.isConnected = false
    this.#scheduler.histories.inspections.sweep(this.#scheduler.steadyMs)
    member.leftMs = Math.min(member.leftMs, graceMs)
    if (member.isDraining && member.runs.size === 0) roster.members.delete(id)
    roster.version++
    this.#scheduler.wake()
  }

  notify(id: string): void {
    this.#workersToNotify.add(id)
  }

  /** Notes that the worker gets the run in the response to its enqueue, and not from its poll. */
  markGranted({ consumer, token }: ShardRun): void {
    const member = this.#scheduler.roster.members.get(consumer)
    if (member === undefined) return
    for (const [earlier, run] of member.runs) {
      if (earlier > member.sentToken && earlier < token)
        (member.skippedTokens ??= new WeakMap()).set(run, earlier)
    }
    member.sentToken = Math.max(member.sentToken, token)
    this.#polls.get(member)?.held.set(token, true)
  }

  /** Responds to the pending polls of workers that have new assignments. */
  deliver(): void {
    for (const id of this.#workersToNotify) {
      const member = this.#scheduler.roster.members.get(id)
      const poll = member && this.#polls.get(member)
      if (poll === undefined) continue
      if (member!.profile?.readsDetails !== true) this.#takeBackUnreadable(member!)
      const assignments = computeAssignments(
        member!,
        poll,
        this.#scheduler,
        this.#lastTokenBeforeRestart,
      )
      if (assignments.starts.length > 0) member!.suppliedMs = this.#scheduler.steadyMs
      if (member!.tickets !== undefined) {
        this.#resolvePoll(member!, { ...assignments, tickets: [...member!.tickets] })
        member!.tickets = undefined
      } else if (assignments.starts.length + assignments.stops.length > 0)
        this.#resolvePoll(member!, assignments)
    }
    this.#workersToNotify.clear()
  }

  /**
   * @param elapsedMs how long the scheduler was able to receive requests since the last sweep.
   *   Pauses of the scheduler itself do not count towards a worker's timeout.
   */
  sweep(elapsedMs: number): void {
    const { roster, steadyMs, log } = this.#scheduler
    for (const [member, { untilMs }] of this.#polls)
      if (untilMs <= steadyMs) this.#resolvePoll(member, noAssignments)
    for (const member of roster.members.values()) {
      member.leftMs -= elapsedMs
      if (member.leftMs >= 0) continue
      const text = member.isConnected
        ? messageCatalog.format('job.workerSilent', { seconds: member.silenceMs / 1000 })
        : messageCatalog.format('job.workerGone')
      const { id: worker, runs } = member
      const jobs = [...new Set(runs.values().map(({ firing }) => firing.job.name))]
      if (runs.size > 0) log.warn(`a run was lost: ${text}`, { worker, runCount: runs.size, jobs })
      for (const [token, run] of runs) this.#fence(run, token, 'lost', text, member)
      this.#resolvePoll(member, noAssignments)
      roster.members.delete(worker)
      roster.version++
    }
  }

  abandon(run: ShardRun): void {
    const text = messageCatalog.format('job.abortIgnored', {
      seconds: stopLimitMs / 1000,
      why: run.stop,
    })
    this.#scheduler.log.warn(`a run was abandoned: ${text}`, {
      job: run.firing.job.name,
      worker: run.consumer,
    })
    this.#fence(run, run.token, 'abandoned', text, this.#scheduler.roster.members.get(run.consumer))
  }

  close(): void {
    for (const member of this.#polls.keys()) this.#resolvePoll(member, noAssignments)
  }

  #takeBackUnreadable({ runs }: Member): void {
    const text = 'the worker runs a release of Settee that cannot read this run'
    for (const [token, run] of runs) {
      if (run.token === token && needsNewWorker(run.firing))
        this.#end(run, { token, kind: 'released', text, traceId: '', isUnreadable: true })
    }
  }

  /** False if the report is large, or a client waits for a result that it brings. */
  #mayLinger(runs: Member['runs'] | undefined, outcomes: readonly Outcome[]): boolean {
    const { durables, histories, jobReads } = this.#scheduler
    if (outcomes.length > maxLingeringOutcomes) return false
    return !outcomes.some(({ token, checkpoint }) => {
      const firing = runs?.get(token)?.firing
      if (firing === undefined) return false
      if (jobReads.isWatched(firing) || histories.requests.hasCallers(firing)) return true
      if (checkpoint?.wakeAt !== 0) return false
      return (isWorkflow(firing) && histories.isWatched(firing)) || durables.isWatched(firing)
    })
  }

  #end(run: ShardRun, outcome: Outcome): void {
    const { token, kind, text, traceId, checkpoint } = outcome
    const isShutdown = kind === 'lost' && text.startsWith(stoppingReason)
    const ending = isShutdown && mayRestart(run.firing) ? 'released' : kind
    const { dispatcher, random, writer } = this.#scheduler
    if (checkpoint !== undefined && !fitsInRecord(checkpoint))
      return this.#end(run, {
        token,
        kind: 'hopeless',
        text: 'the checkpoint is too large',
        traceId,
      })
    if (checkpoint !== undefined) {
      const finalCheckpoint = this.#scheduler.durables.settle(run.firing, checkpoint)
      writer.decide('save', { run: run.offset, token, checkpoint: finalCheckpoint })
    }
    let pauseMs = ending === 'released' ? releasePauseMs : 0
    if (ending === 'failed')
      pauseMs = outcome.pauseMs ?? backoffMs(run.attempt, retryPolicyOf(run.firing).backoff, random)
    if (outcome.isUnreadable) dispatcher.stuckFirings.noteTried(run)
    const maxResultLength = maxResultBytesOf(run.shardCount, this.#scheduler.hasFormatVersion(6))
    dispatcher.end(run, {
      ending,
      pauseMs: Math.min(Math.ceil(pauseMs), maxRetryAfterMs),
      text:
        ending === 'succeeded'
          ? text.slice(0, maxResultLength)
          : this.#appendLogIfDead(run, ending, copyPrefix(text, maxReasonLength)),
      traceId: copyPrefix(traceId, maxTraceIdLength),
    })
  }

  #fence(
    run: ShardRun,
    token: number,
    ending: 'lost' | 'abandoned',
    text: string,
    member: Member | undefined,
  ): void {
    const { dispatcher, attemptLogs } = this.#scheduler
    const isUnsent =
      token > this.#lastTokenBeforeRestart &&
      member !== undefined &&
      (token > member.sentToken || member.skippedTokens?.get(run) === token)
    if (isUnsent) {
      const reason = messageCatalog.format('job.notSent', { error: text })
      return dispatcher.end(run, { ending: 'released', pauseMs: 0, text: reason, traceId: '' })
    }
    this.#fencedAttempts.set(token, run.firing.job.name)
    // A handler that ignores its signal ends with its process.
    const isShutdown = ending === 'lost' && member?.isDraining === true && !member.isConnected
    if (isShutdown && run.stop === '' && mayRestart(run.firing))
      return dispatcher.end(run, {
        ending: 'released',
        pauseMs: 0,
        text: stoppingReason,
        traceId: '',
      })
    dispatcher.end(run, {
      ending,
      pauseMs: 0,
      text: this.#appendLogIfDead(run, ending, text),
      traceId: attemptLogs.pageOf(token)?.traceId ?? '',
    })
  }

  /**
   * Appends the attempt's log to the failure reason if the run is now dead. No log is appended for
   * a saga, because its saga log already records what happened.
   */
  #appendLogIfDead(
    { firing, attempt, token }: ShardRun,
    ending: Ending,
    workerText: string,
  ): string {
    const { state, attemptLogs } = this.#scheduler
    // A worker's text must not be mistaken for a stored log.
    const reason = stripLog(workerText)
    const isFinalAttempt = ending !== 'released' && attempt >= retryPolicyOf(firing).maxAttempts
    const becomesDead =
      firing.stop === '' && (isFinalAttempt || ending === 'hopeless' || ending === 'abandoned')
    const shouldStoreLog =
      becomesDead && !managerOf(firing.job.name) && state.leases.dead.size < maxRunsWithLog
    return shouldStoreLog ? appendLog(reason, attemptLogs.pageOf(token)) : reason
  }

  #resolvePoll(member: Member, assignments: Assignments): void {
    this.#polls.get(member)?.resolve(assignments)
    this.#polls.delete(member)
    member.isPolling = false
  }
}

/**
 * A worker of 0.4.0 sends a result only for a follow-up job, which must not look like `undefined`.
 * A new leader may get a report before it knows the worker's profile.
 */
function markLostResult({ profile }: Member, { firing }: ShardRun, outcome: Outcome): Outcome {
  if (profile === undefined || profile.readsDetails) return outcome
  if (outcome.kind !== 'succeeded' || firing.job.policy.next.length > 0) return outcome
  if (buildDetails(firing, false)?.keepsResult !== true) return outcome
  return { ...outcome, text: `${unstoredMark}its worker does not report results` }
}

/**
 * Whether a run that a clean shutdown has stopped starts again without using an attempt. One with a
 * single attempt must happen at most once, and sagas and workflows count their steps' attempts themselves.
 */
function mayRestart(firing: Firing): boolean {
  return managerOf(firing.job.name) === undefined && retryPolicyOf(firing).maxAttempts > 1
}

/** Whether a late response to a report delays nothing in the worker. */
function canWait(member: Member | undefined): boolean {
  return member !== undefined && !member.isDraining
}

/**
 * Returns the difference between the worker's runs and the durable state. A response contains at
 * most one final attempt (a run's last allowed attempt), and lists it first. The worker starts that
 * attempt before it polls again, so if the worker dies, the other final attempts have not started.
 */
function computeAssignments(
  member: Member,
  { held }: Poll,
  { state: { at }, eviction, isHeld, hasFormatVersion }: Dependencies,
  lastTokenBeforeRestart: number,
): Assignments {
  const starts: Start[] = []
  const stops: Stop[] = []
  let length = 0
  let hasFinalAttempt = false
  // A restored state may have leased a run that the worker has finished since.
  const maxLength = isHeld() ? 0 : batchLength
  for (const [token, run] of member.runs) {
    if (run.token !== token) continue
    if (run.stop !== '') {
      if (held.get(token) !== false) stops.push({ token, why: run.stop })
    } else if (!held.has(token) && length < maxLength && eviction.isLoaded(run.firing)) {
      // A large payload needs a response of its own.
      const valuesLength = run.firing.results.reduce(addLength, run.firing.payload.length)
      if (length > 0 && valuesLength > batchLength) {
        length = batchLength
        continue
      }
      const isFinalAttempt = run.attempt >= retryPolicyOf(run.firing).maxAttempts
      if (isFinalAttempt && hasFinalAttempt) {
        if (token > member.sentToken) (member.skippedTokens ??= new WeakMap()).set(run, token)
        continue
      }
      hasFinalAttempt ||= isFinalAttempt
      member.skippedTokens?.delete(run)
      member.sentToken = Math.max(member.sentToken, token)
      const details = member.profile!.readsDetails && buildDetails(run.firing, hasFormatVersion(6))
      const start = addHistory(buildStart(run, details), run.firing, at)
      markDecision(start, member, lastTokenBeforeRestart)
      starts[isFinalAttempt ? 'unshift' : 'push'](start)
      length +=
        start.key.length +
        Math.min(lengthOf(run.firing), start.history ? maxShortHistoryLength : Infinity) +
        Math.max(valuesLength, start.payload.length) +
        start.trace.length
    }
  }
  return { isUnknown: false, starts, stops }
}

function addLength(sum: number, text: string): number {
  return sum + text.length
}

/** The journal does not record which runs have a slot, so one from before a restart calls no step. */
function markDecision(start: Start, member: Member, lastTokenBeforeRestart: number): void {
  const { token, handler } = start
  const isDecision =
    token <= lastTokenBeforeRestart
      ? member.profile?.deciders?.includes(handler)
      : member.decisionTokens.has(token)
  if (isDecision === true) Object.assign(start, { isDecision })
}
