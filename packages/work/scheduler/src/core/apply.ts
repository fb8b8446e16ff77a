/**
 * Applies journal commands to the state. A command that became obsolete before it was durable
 * changes nothing and returns 0. `call` returns the id of its firing; the others return how many
 * items changed.
 */
import type { TaskOutcome } from '@settee/kit/internal'
import { lengthOfEntries, maxEntriesLength } from '../protocol/durable.ts'
import { expire } from './blocks/outcomes.ts'
import {
  cancelBlocks,
  dropBlock,
  pack,
  retryBlocks,
  unpack,
  useBlocks,
} from './blocks/transitions.ts'
import { callName, familyCallName, idOfCall, idOfFamilyCall } from './call-ids.ts'
import type { Content, Kind, JournalRecord } from './commands.ts'
import { cancelStubs, evict, refill, wake } from './eviction/transitions.ts'
import { erase } from './erase.ts'
import { stripLog } from './failure-log.ts'
import {
  activateQueued,
  addCall,
  cancelAll,
  endFiringIfDone,
  dropRun,
  fire,
  makeFiring,
  makeRuns,
  updateHistory,
  addOpenFiring,
  replaceAttributes,
  stopRun,
} from './firings.ts'
import { removeEndedOfJob, addToEnded } from './ended-lists.ts'
import { append } from '../histories/core/append.ts'
import { historyResults } from '../histories/core/commands.ts'
import { isWorkflow } from '../histories/core/history.ts'
import { post, replyToParents } from '../histories/core/signals.ts'
import { reopen } from '../histories/core/starts.ts'
import { launchOrRestart } from '../histories/core/restarts.ts'
import { prepareRun } from '../histories/core/run-numbers.ts'
import { addSignalId, extend, hasSignal } from './history.ts'
import { failureOf } from './follow-ups.ts'
import { jobStatusOf } from './job-status.ts'
import { callKeyed, useKeys } from './keyed-calls.ts'
import { holderOf } from './keys.ts'
import { forget, receive, settle, skip } from './partitions/messages.ts'
import { mayCreate } from './partitions/ownership.ts'
import { adoptLayout, identify } from './partitions/transitions.ts'
import { isUnstarted } from './past-shards.ts'
import { storeHolder } from './permits/stored-holders.ts'
import { pruneQuotas, useQuota } from './permits/stored-quotas.ts'
import { storeClaims } from './permits/transitions.ts'
import { reportMissedTimes, reportScheduledStart } from './report-sources.ts'
import { retryPolicyOf } from './retry-policy.ts'
import { stage, unstage } from '../histories/core/staging.ts'
import { keyOf, type Ending, type Firing, type Job, type ShardRun, type State } from './state.ts'

const maxStoredAttempts = 10
/**
 * The overhead that each signal adds to the counted size, in addition to the length of its text.
 */
const signalOverhead = 100

export function applyRecord(state: State, { at, steadyMs, commands }: JournalRecord): number[] {
  state.at = at
  state.steadyMs = steadyMs
  state.recentCalls.advance(steadyMs)
  state.keptIds.advance(steadyMs)
  return commands.map(({ kind, content }) => {
    const result = commandHandlers[kind](state, content as never)
    if (content.ids !== undefined) storeIds(state, kind, content, result)
    replyToParents(state)
    return result
  })
}

/** Keeps the ids of a command whose work is stored, by this command or by an earlier one. */
function storeIds({ keptIds }: State, kind: Kind, content: Content<Kind>, result: number): void {
  const isForWorkflow = kind === 'launch' || kind === 'post'
  const verdict = isForWorkflow ? historyResults[result] : result !== 0 && 'stored'
  if (verdict !== 'stored' && verdict !== 'duplicate' && verdict !== 'different') return
  // Such a start has lost a race, and its input is not stored.
  if (verdict === 'different' && (content as Content<'launch'>).signal === undefined) return
  for (const id of content.ids!) keptIds.add(id)
}

const commandHandlers: { readonly [K in Kind]: (state: State, content: Content<K>) => number } = {
  define(state, { job: name, version, cursor, pauses, ...spec }) {
    if ((state.jobs.get(name)?.version ?? 0) !== version) return 0
    const job = Object.assign(state.jobOf(name), spec)
    if (pauses) job.isPaused = true
    if (job.policy.schedule !== undefined)
      job.hasUnfinishedFiring = state.jobs.get(job.policy.next[0]!)?.keys?.byKey.has(name) === true
    if (cursor > 0) job.cursor = Math.max(cursor, job.firedAt)
    return markJobChanged(state, job)
  },

  erase,
  keepIds: () => 1,
  useKeys,
  callKeyed,
  claim: storeClaims,
  holdLimits: storeHolder,
  useQuota,
  pruneQuotas,
  dismiss: (state, content) => state.reports.dismiss(content),

  remove(state, { job: name }) {
    const job = state.jobs.get(name)
    if (job === undefined || job.backlog !== undefined) return 0
    state.removeJob(name)
    removeEndedOfJob(state, job)
    job.isPaused = true
    return markJobChanged(state, job)
  },

  pause(state, { job: name, isPaused }) {
    const job = state.jobs.get(name)
    if (job === undefined || job.version === 0) return 0
    job.isPaused = isPaused
    return markJobChanged(state, job)
  },

  move(state, { job: name, version, cursor, mayRewind }) {
    const job = state.jobs.get(name)
    if (job?.version !== version) return 0
    job.cursor = mayRewind ? cursor : Math.max(cursor, job.cursor)
    job.firedAt = Math.min(job.firedAt, job.cursor)
    return markJobChanged(state, job)
  },

  calendar(state, { name, isRemoved, except }) {
    if (isRemoved) state.calendars.delete(name)
    else state.calendars.set(name, except)
    for (const job of state.jobs.values())
      if (job.timing.calendar === name) markJobChanged(state, job)
    return 1
  },

  fire(state, content) {
    const { job: name, version, times, mustQueue, missedCount, missedFrom, missedTo } = content
    const job = state.jobs.get(name)
    if (job?.version !== version) return 0
    const missed = { phase: 'missed', count: missedCount, endedAt: missedTo } as const
    // The time 0 marks times that an operator drops; see `dropTimes`.
    if (missedTo > job.cursor && times[0] === 0) {
      job.cursor = missedTo
      recordUnfiredTime(state, job, missedFrom, missed, 'person')
    } else if (missedTo > job.cursor) {
      job.cursor = job.firedAt = missedTo
      reportMissedTimes(state, job, content)
      recordUnfiredTime(state, job, missedFrom, missed)
    }
    for (const at of times) {
      if (at <= job.cursor) continue
      job.cursor = job.firedAt = at
      if (job.policy.overlap === 'skip' && !mustQueue && (job.backlog?.activeCount ?? 0) > 0) {
        recordUnfiredTime(state, job, at, { phase: 'skipped', count: 1, endedAt: at })
      } else
        fire(
          state,
          addOpenFiring(state, makeFiring(++state.lastFiringId, job, 'time', at)),
          mustQueue,
        )
    }
    state.notify('onCursor', job)
    return 1
  },

  call(state, content) {
    const { job, key } = content
    const name = familyCallName(job, key)
    return idOfFamilyCall(state, job, name, key) ?? enqueue(state, name, content)
  },

  callSibling(state, content) {
    const { job, key } = content
    return idOfCall(state, job, key) ?? enqueue(state, callName(job, key), content)
  },

  due(state, { firing: id }) {
    const firing = state.firings.get(id)
    if (firing?.phase !== 'deferred') return 0
    if (firing.scheduledAt > state.at && holderOf(firing)?.mode === 'debounce') {
      // It was postponed after this command had been decided.
      state.notifyFiring(firing)
      return 0
    }
    fire(state, firing)
    return 1
  },

  cancel(state, content) {
    const firings = firingsOf(state, content).filter(
      ({ phase }) => phase === 'dead' || !content.isDeadOnly,
    )
    const isForAll = content.firing === 0 && !content.isDeadOnly
    const statuses = isForAll ? (['deferred', 'waiting', 'dead'] as const) : (['dead'] as const)
    const packedCount = content.firing === 0 ? cancelBlocks(state, content.job, statuses) : 0
    cancelAll(state, firings, 'cancelled')
    return (
      firings.length +
      packedCount +
      (isForAll ? cancelStubs(state, state.jobs.get(content.job)) : 0)
    )
  },

  cancelWaiting(state, { job, isDeferred }) {
    const status = isDeferred ? 'deferred' : 'waiting'
    const firings = firingsOf(state, { job, firing: 0 }).filter(
      (one) => jobStatusOf(one) === status && failureOf(one) === undefined,
    )
    const packedCount = cancelBlocks(state, job, [status])
    cancelAll(state, firings, 'cancelled')
    return firings.length + packedCount + (isDeferred ? cancelStubs(state, state.jobs.get(job)) : 0)
  },

  retry(state, content) {
    const firings = firingsOf(state, content).filter(({ phase }) => phase === 'dead')
    for (const firing of firings) fire(state, firing, true)
    const packedCount = content.firing === 0 ? retryBlocks(state, content.job) : 0
    cancelFailureCalls(state, content.job, firings, packedCount > 0)
    return firings.length + packedCount
  },

  split(state, { run: id, homes }) {
    const run = state.leases.open.get(id)
    if (run === undefined) return 0
    dropRun(state, run)
    makeRuns(state, run.firing, homes.length, homes)
    return 1
  },

  reshard(state, { firing: id, shardCount }) {
    const firing = state.firings.get(id)
    if (firing?.phase !== 'active' || !isUnstarted(firing)) return 0
    for (const run of firing.runs) dropRun(state, run)
    makeRuns(state, firing, shardCount, [])
    return 1
  },

  start(state, { run: id, token, worker, silenceMs }) {
    const { leases } = state
    const run = leases.open.get(id)
    if (run === undefined || run.phase === 'leased' || token <= leases.lastToken) return 0
    const holder = holderOf(run.firing)
    if (holder?.phase === 'superseded') {
      // Another attempt could overwrite what the newer payload has written.
      cancelAll(state, [run.firing], 'replaced')
      return 0
    }
    if (holder !== undefined) holder.phase = 'started'
    leases.lastToken = token - 1
    const dueMs = state.steadyMs + retryPolicyOf(run.firing).timeoutMs
    leases.lease(run, { consumer: worker, dueMs, graceMs: silenceMs })
    // prettier-ignore
    const attempt: ShardRun['attempts'][number] = { token, worker, startedAt: state.at, endedAt: 0, ending: 'running', reason: '', traceId: '' }
    const earlier = run.attempts
    run.attempts =
      earlier.length === 0 ? [attempt] : earlier.slice(1 - maxStoredAttempts).concat([attempt])
    state.notifyRun(run)
    return 1
  },

  timeout(state, content) {
    const run = findLeasedRun(state, content)
    if (run === undefined) return 0
    stopRun(state, run, 'timeout')
    return 1
  },

  end(state, content) {
    const run = findLeasedRun(state, content)
    if (run === undefined) return 0
    const { ending, pauseMs: afterMs, text, traceId } = content
    const { firing } = run
    const attempt = run.attempts.at(-1)!
    attempt.endedAt = state.at
    attempt.ending = ending
    attempt.traceId = traceId
    if (ending === 'succeeded') run.result = text
    else attempt.reason = text
    run.stop = ''
    const kind = firing.stop === '' ? leaseOutcomes[ending] : 'ack'
    state.leases.settle(
      run,
      { kind, afterMs, reason: kind === 'ack' ? '' : stripLog(text) },
      state.steadyMs,
      retryPolicyOf(firing).maxAttempts,
    )
    state.notifyRun(run)
    endFiringIfDone(state, firing)
    return 1
  },

  save(state, content) {
    const { from, entries, seen, wakeAt, problemJson } = content.checkpoint
    const firing = findLeasedRun(state, content)?.firing
    const history = firing?.history
    if (firing !== undefined && history === undefined)
      reportScheduledStart(state, firing, content.checkpoint)
    if (history === undefined || isWorkflow(firing) || from > history.entries.length) return 0
    const newEntries = entries.slice(history.entries.length - from)
    const entriesLength = history.entriesLength + lengthOfEntries(newEntries)
    if (entriesLength > maxEntriesLength) return 0
    updateHistory(state, firing!, {
      entries: extend(history.entries, newEntries),
      entriesLength,
      seen,
      wakeAt,
      problemJson,
    })
    return 1
  },

  signal(state, { firing: id, signalId, text, maxLength }) {
    const firing = state.firings.get(id)
    if (firing?.history === undefined || firing.history.signalsLength >= maxLength) return 0
    if (hasSignal(firing, signalId)) return 0
    const { signals, signalsLength, wakeAt } = firing.history
    addSignalId(firing.history, signalId)
    updateHistory(state, firing, {
      signals: extend(signals, [{ at: state.at, text }]),
      signalsLength: signalsLength + text.length + signalOverhead,
    })
    if (firing.phase === 'dead' || (firing.phase === 'deferred' && wakeAt > 0)) fire(state, firing)
    state.notify('onSignal', firing)
    return 1
  },

  launch: (state, content) => historyResults.indexOf(launchOrRestart(state, content)),
  post: (state, content) => historyResults.indexOf(post(state, content)),
  append: (state, content) => append(state, findLeasedRun(state, content), content),
  setAttributes: (state, content) =>
    replaceAttributes(state, findLeasedRun(state, content)?.firing, content),
  stage,
  unstage,
  reopen,
  prepareRun,
  evict,
  wake,
  refill,
  useBlocks,
  pack,
  unpack,
  dropBlock,
  expire,
  identify,
  layout: adoptLayout,
  receive,
  settle,
  forget,
  skip,
}

const leaseOutcomes: Readonly<Record<Ending, TaskOutcome['kind']>> = {
  running: 'release',
  released: 'release',
  succeeded: 'ack',
  failed: 'retry',
  lost: 'retry',
  hopeless: 'dead',
  // The handler may still be running, so a retry could run concurrently with it.
  abandoned: 'dead',
}

/** @param name the key under which the enqueue id is remembered. */
function enqueue(state: State, name: string, content: Content<'call'>): number {
  return mayCreate(state, content.job, content.key) ? addCall(state, name, content) : 0
}

/**
 * Cancels the waiting calls of `onFailure` for retried firings, which may succeed before the call.
 *
 * @param isForAll is true if firings in blocks were retried, whose ids are not in memory.
 */
function cancelFailureCalls(
  state: State,
  job: string,
  retried: readonly Firing[],
  isForAll: boolean,
): void {
  if (state.jobs.get(job)?.policy.hasOnFailure !== true) return
  const ids = new Set(retried.map(keyOf))
  const calls = firingsOf(state, { job, firing: 0 }).filter((one) => {
    const failure = failureOf(one)
    if (failure === undefined || jobStatusOf(one) !== 'waiting') return false
    return isForAll || ids.has(failure.id)
  })
  cancelAll(state, calls, 'cancelled')
}

function markJobChanged(state: State, job: Job): number {
  job.version++
  activateQueued(state, job)
  state.notify('onJob', job)
  return 1
}

function recordUnfiredTime(
  state: State,
  job: Job,
  at: number,
  outcome: Pick<Firing, 'phase' | 'count' | 'endedAt'>,
  cause: Firing['cause'] = 'time',
): void {
  const firing = Object.assign(makeFiring(++state.lastFiringId, job, cause, at), outcome)
  addToEnded(state, firing)
  state.notifyFiring(firing)
}

function firingsOf(state: State, { job, firing }: Content<'retry'>): Firing[] {
  if (firing === 0) return [...(state.jobs.get(job)?.backlog?.firings ?? [])]
  const one = state.firings.get(firing)
  return one?.job.name === job ? [one] : []
}

/** The fencing check: returns the run only if this token is its current attempt. */
function findLeasedRun(
  { leases }: State,
  { run: id, token }: Content<'timeout'>,
): ShardRun | undefined {
  const run = leases.open.get(id)
  return run?.phase === 'leased' && run.token === token ? run : undefined
}
