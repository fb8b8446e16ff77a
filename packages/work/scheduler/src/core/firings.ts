/** The state transitions of a firing and its runs. The diagram is in state.ts. */
import { hash53, MinHeap } from '@settee/kit/internal'
import { keepAttributes, readAttributes, withAttributes } from '../protocol/attributes.ts'
import type { AttributeUpdate } from '../protocol/attributes.ts'
import { maxShards } from '../protocol/worker-api.ts'
import { indexAttributes } from './attributes.ts'
import { callName } from './call-ids.ts'
import type { Content } from './commands.ts'
import { payloadLengthOf } from './eviction/stored-rows.ts'
import { addToEnded } from './ended-lists.ts'
import { buildFailureCall, buildFollowUp, buildScheduledEnqueue } from './follow-ups.ts'
import { failureOf, type FiringContent } from './follow-ups.ts'
import { retireWorkflow } from '../histories/core/ended.ts'
import {
  hasUnseenSignal,
  isWorkflow,
  historyStateOf,
  sizeOfWorkflow,
} from '../histories/core/history.ts'
import { indexDurable, isOver, lengthOf, createHistory } from './history.ts'
import { KeyTable } from './key-table.ts'
import { releaseKey } from './keys.ts'
import { settleClaims } from './permits/transitions.ts'
import { reportEnd } from './report-sources.ts'
import { Backlog, hasSucceeded } from './state.ts'
import type { Firing, FiringPhase, Job, ShardRun, State } from './state.ts'

/** How long a handler has to end after its signal is aborted. */
export const stopLimitMs = 30_000
/**
 * The maximum number of active shards per job; further firings stay queued. The limit is needed
 * because an enqueue is accepted before its shard count is known.
 */
const maxActiveShards = 100_000
const emptyList = [] as const

export function makeFiring(
  id: number,
  job: Job,
  cause: Firing['cause'],
  scheduledAt: number,
  content: FiringContent = {},
): Firing {
  const { key = '', priority = 0, payload = '', results = emptyList, trace = '' } = content
  // prettier-ignore
  return {
    id, job, cause, key, scheduledAt, priority, payload, results, trace, phase: 'deferred', stop: '',
    endedAt: 0, count: 1, runs: emptyList, history: createHistory(job.name),
  }
}

export function makeRun(
  offset: number,
  firing: Firing,
  shard: number,
  shardCount: number,
  home: string,
): ShardRun {
  // prettier-ignore
  return {
    offset, order: 0, sizeBytes: 0, at: 0, phase: 'ready', attempt: 0, token: 0, dueMs: 0, consumer: '',
    graceMs: 0, reason: '', next: undefined, firing, shard, shardCount, home, stop: '', result: '', attempts: emptyList,
  }
}

/** Adds a firing to the state, in its current phase. */
export function addOpenFiring(state: State, firing: Firing): Firing {
  const backlog = (firing.job.backlog ??= new Backlog())
  state.firings.set(firing.id, firing)
  backlog.firings.add(firing)
  backlog.byKey?.set(firing.key, firing)
  indexDurable(state, firing)
  indexAttributes(state, firing, 'add')
  adjustSize(state, firing, 1)
  adjustBacklogCounts(state, firing, 1)
  return firing
}

/** @param name the key under which the enqueue id is remembered. */
export function addCall(state: State, name: string, content: Content<'call'>): number {
  const { job, cause, at } = content
  const firing = makeFiring(++state.lastFiringId, state.jobOf(job), cause, at || state.at, content)
  state.recentCalls.set(name, firing.id)
  addOpenFiring(state, firing)
  if (firing.history !== undefined) state.notify('onDurableEnqueued', firing)
  if (at > state.at) state.notifyFiring(firing)
  else fire(state, firing)
  return firing.id
}

/** Gives a firing that has not started the payload and the trace of a later enqueue. */
export function replaceContent(state: State, firing: Firing, content: Content<'call'>): void {
  adjustSize(state, firing, -1)
  firing.payload = content.payload
  firing.trace = content.trace
  adjustSize(state, firing, 1)
}

/** Makes a firing due. It becomes active as soon as the job's `overlap` option allows. */
export function fire(state: State, firing: Firing, mustQueue = false): void {
  const { policy, backlog } = firing.job
  if (policy.overlap === 'replace' && !mustQueue) {
    backlog!.live ??= new Set(backlog!.firings.values().filter(isLive))
    const liveFirings = [...backlog!.live]
      .filter((one) => failureOf(one) === undefined)
      .sort((one, other) => one.id - other.id)
    cancelAll(state, liveFirings, 'replaced')
  }
  if (backlog!.queued === undefined && canActivate(state, firing.job, firing.id))
    return activate(state, firing)
  setPhase(state, firing, 'queued')
  activateQueued(state, firing.job)
}

/** Activates as many queued firings of the job as its options allow. */
export function activateQueued(state: State, job: Job): void {
  const queued = job.backlog?.queued
  if (queued === undefined) return
  while (queued.length > 0 && canActivate(state, job, queued.minKey)) {
    const firing = queued.pop()!
    if (firing.phase === 'queued') activate(state, firing)
  }
}

/** Counts the dead firings of the job, in memory and in blocks. */
export function countDead({ blocks }: State, job: Job): number {
  return (job.backlog?.deadCount ?? 0) + (blocks.byJob.get(job)?.counts.dead ?? 0)
}

/** Whether the options of the job can make a due firing wait for earlier ones. */
export function activatesInOrder({ policy }: Job): boolean {
  return policy.overlap !== 'beside' || policy.shards !== 1
}

function canActivate({ blocks }: State, job: Job, id: number): boolean {
  const { version, policy, backlog } = job
  const shardCountLimit = policy.shards === 'all' ? maxShards : policy.shards
  if (shardCountLimit > 1 && shardCountLimit * backlog!.activeCount >= maxActiveShards) return false
  if (version === 0 || (policy.overlap !== 'beside' && backlog!.activeCount > 0)) return false
  return !activatesInOrder(job) || id < (blocks.byJob.get(job)?.firstWaitingId ?? Infinity)
}

function activate(state: State, firing: Firing): void {
  const { policy } = firing.job
  if (policy.schedule !== undefined) return enqueueForSchedule(state, firing)
  const shards = failureOf(firing) === undefined ? policy.shards : 1
  setPhase(state, firing, 'active')
  if (firing.runs.length > 0) reviveDeadRuns(state, firing)
  else makeRuns(state, firing, shards === 'all' ? 0 : shards, emptyList)
}

export function makeRuns(
  state: State,
  firing: Firing,
  shardCount: number,
  homes: readonly string[],
): void {
  const runs = new Array<ShardRun>(Math.max(shardCount, 1))
  for (let shard = 0; shard < runs.length; shard++) {
    runs[shard] = makeRun(++state.lastRunId, firing, shard, shardCount, homes[shard] ?? '')
    state.leases.restore(runs[shard]!)
  }
  firing.runs = runs
}

function reviveDeadRuns({ leases }: State, firing: Firing): void {
  firing.endedAt = 0
  for (const run of firing.runs) {
    if (run.phase !== 'dead') continue
    leases.remove(run)
    run.phase = 'ready'
    run.attempt = 0
    leases.restore(run)
  }
}

/**
 * Cancels the given firings. Active firings are cancelled last, because the end of an active firing
 * would otherwise activate a queued firing that is about to be cancelled.
 */
export function cancelAll(
  state: State,
  firings: readonly Firing[],
  why: 'cancelled' | 'replaced',
): void {
  const activeFirings = firings.filter(({ phase }) => phase === 'active')
  for (const firing of [...firings.filter(({ phase }) => phase !== 'active'), ...activeFirings]) {
    firing.stop ||= why
    releaseKey(state, firing.job, firing.id)
    for (const run of firing.runs) {
      if (run.phase === 'leased') stopRun(state, run, why)
      else if (run.phase !== 'done') dropRun(state, run)
    }
    endFiringIfDone(state, firing)
  }
}

export function stopRun(state: State, run: ShardRun, why: ShardRun['stop']): void {
  if (run.stop !== '') return
  run.stop = why
  state.leases.settle(
    run,
    { kind: 'renew', afterMs: stopLimitMs, reason: '' },
    state.steadyMs,
    Infinity,
  )
  state.notifyRun(run)
}

export function dropRun(state: State, run: ShardRun): void {
  state.leases.remove(run)
  state.notifyRun(run)
}

/** Ends the firing or marks it dead, once all its runs are done or dead. */
export function endFiringIfDone(state: State, firing: Firing): void {
  const { job, runs, stop } = firing
  if (runs.some(({ phase }) => phase !== 'done' && phase !== 'dead')) return
  const startsDelay = firing.cause === 'time' && isLive(firing) && job.timing.fixedDelayMs > 0
  const isDone = runs.length > 0 && runs.every(hasSucceeded)
  const willResume =
    (firing.history?.wakeAt ?? 0) > 0 || (isWorkflow(firing) && hasUnseenSignal(firing.history))
  if (state.claims.size > 0) settleClaims(state, firing, isDone && willResume && stop === '')
  if (isDone && willResume && stop === '') return suspend(state, firing)
  firing.endedAt = state.at
  releaseKey(state, job, firing.id)
  if (isDone && !willResume) {
    fireNext(state, firing)
    reportEnd(state, firing)
    closeFiring(state, firing, 'succeeded')
  } else if (stop === '') markDead(state, firing)
  else closeFiring(state, firing, stop as FiringPhase)
  state.notifyFiring(firing)
  activateQueued(state, job)
  if (!startsDelay) return
  job.cursor = Math.max(job.cursor, state.at)
  state.notify('onCursor', job)
}

function suspend(state: State, firing: Firing): void {
  if (isOver(firing)) reportEnd(state, firing)
  firing.runs = emptyList
  setPhase(state, firing, 'deferred')
  if (hasUnseenSignal(firing.history!)) fire(state, firing)
  else state.notifyFiring(firing)
}

/** Updates the stored data of an open durable firing. */
export function updateHistory<One extends Firing>(
  state: State,
  firing: One,
  change: Partial<NonNullable<One['history']>>,
): void {
  adjustSize(state, firing, -1)
  Object.assign(firing.history!, change)
  adjustSize(state, firing, 1)
}

/** Returns 0 unless the open durable firing has the new attributes afterwards. */
export function replaceAttributes(
  state: State,
  firing: Firing | undefined,
  { previous, headers }: AttributeUpdate,
): number {
  if (firing?.history === undefined) return 0
  const current = keepAttributes(firing.trace)
  if (hash53(current) !== previous) return Number(current === headers)
  adjustSize(state, firing, -1)
  indexAttributes(state, firing, 'remove')
  firing.trace = withAttributes(firing.trace, readAttributes(headers))
  indexAttributes(state, firing, 'add')
  adjustSize(state, firing, 1)
  return 1
}

function fireNext(state: State, firing: Firing): void {
  if (failureOf(firing) !== undefined) return
  for (const name of firing.job.policy.next) {
    const job = state.jobOf(name)
    fireFollowUp(state, firing, job, buildFollowUp(firing, job))
  }
}

function markDead(state: State, firing: Firing): void {
  setPhase(state, firing, 'dead')
  if (firing.job.policy.hasOnFailure && failureOf(firing) === undefined)
    fireFollowUp(state, firing, firing.job, buildFailureCall(firing))
}

function fireFollowUp(state: State, previous: Firing, job: Job, content: FiringContent): void {
  const followUp = makeFiring(++state.lastFiringId, job, 'step', previous.scheduledAt, content)
  // Always queue: each follow-up has its own results, which a skip or a replacement would lose.
  fire(state, addOpenFiring(state, followUp), true)
}

/** The schedule has no next time until the new firing has ended. */
function enqueueForSchedule(state: State, firing: Firing): void {
  const { job: schedule, scheduledAt } = firing
  const job = state.jobOf(schedule.policy.next[0]!)
  const content = buildScheduledEnqueue(firing)
  const enqueued = makeFiring(++state.lastFiringId, job, 'call', scheduledAt, content)
  const holder = { firing: enqueued.id, id: content.key, latestAt: 0, revision: 0 }
  job.keys ??= new KeyTable()
  job.keys.add({ ...holder, key: schedule.name, mode: 'unfinished', phase: 'waiting' })
  schedule.hasUnfinishedFiring = true
  state.recentCalls.set(callName(job.name, content.key), enqueued.id)
  fire(state, addOpenFiring(state, enqueued), true)
  firing.endedAt = state.at
  closeFiring(state, firing, 'succeeded')
  state.notifyFiring(firing)
}

/** Removes a firing that has ended or is evicted. */
export function removeOpenFiring(state: State, firing: Firing): void {
  const { job } = firing
  adjustSize(state, firing, -1)
  state.firings.delete(firing.id)
  job.backlog!.firings.delete(firing)
  if (job.backlog!.byKey?.get(firing.key) === firing) job.backlog!.byKey.delete(firing.key)
  if (job.backlog!.firings.size + job.backlog!.evictedCount === 0) job.backlog = undefined
}

/** Removes a firing that a block has taken. None of its runs is leased. */
export function removePackedFiring(state: State, firing: Firing): void {
  adjustBacklogCounts(state, firing, -1)
  removeOpenFiring(state, firing)
  for (const run of firing.runs) if (run.phase !== 'done') dropRun(state, run)
  // Stale entries of the dispatcher's heaps may keep the object for long.
  Object.assign(firing, { payload: '', trace: '', results: emptyList })
}

function closeFiring(state: State, firing: Firing, phase: FiringPhase): void {
  setPhase(state, firing, phase)
  removeOpenFiring(state, firing)
  indexAttributes(state, firing, 'remove')
  if (isWorkflow(firing)) retireWorkflow(state, firing)
  else addToEnded(state, firing)
  if (firing.history !== undefined) state.notify('onDurableEnded', firing)
}

function isLive({ phase }: Firing): boolean {
  return phase === 'queued' || phase === 'active'
}

function setPhase(state: State, firing: Firing, phase: FiringPhase): void {
  adjustBacklogCounts(state, firing, -1)
  firing.phase = phase
  adjustBacklogCounts(state, firing, 1)
}

function adjustBacklogCounts(state: State, firing: Firing, sign: 1 | -1): void {
  const backlog = firing.job.backlog!
  if (firing.phase === 'queued' && sign === 1)
    (backlog.queued ??= new MinHeap()).push(firing.id, firing)
  if (firing.phase === 'queued') backlog.queuedCount += sign
  if (firing.phase === 'active') backlog.activeCount += sign
  if (firing.phase === 'dead') {
    const sizeBytes = firing.history === undefined ? sign * sizeOf(firing) : 0
    backlog.deadCount += sign
    backlog.deadBytes += sizeBytes
    state.deadBytes += sizeBytes
  }
  if (isLive(firing)) backlog.live?.[sign === 1 ? 'add' : 'delete'](firing)
  if (firing.cause === 'time' && isLive(firing)) backlog.timedCount += sign
}

/** Adds or subtracts the size of a firing. */
function adjustSize(state: State, firing: Firing, sign: 1 | -1): void {
  const { job, history } = firing
  if (history !== undefined && history.problemJson !== '')
    state.blocked[sign === 1 ? 'add' : 'delete'](firing)
  if (isWorkflow(firing)) {
    historyStateOf(state).sizeBytes += sign * sizeOfWorkflow(firing)
    return
  }
  const sizeBytes = sign * sizeOf(firing)
  state.sizeBytes += sizeBytes
  job.backlog!.sizeBytes += sizeBytes
}

/** A character counts as one byte. */
export function sizeOf(firing: Firing): number {
  const { trace, results } = firing
  let sizeBytes = payloadLengthOf(firing) + trace.length + lengthOf(firing)
  for (const result of results) sizeBytes += result.length
  return sizeBytes
}
