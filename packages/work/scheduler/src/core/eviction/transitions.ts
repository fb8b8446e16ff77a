/**
 * Applies the commands of eviction.
 *
 *     in memory ─ evict ─► stub ─ wake ─► in memory, with placeholders ─ refill ─► whole
 *                           ▲──────── evict ───────┘
 */
import { isWorkflowJob } from '../../protocol/job-name.ts'
import { callName, familyCallName } from '../call-ids.ts'
import type { Content } from '../commands.ts'
import { addOpenFiring, cancelAll, makeFiring, removeOpenFiring } from '../firings.ts'
import { findFiring } from '../ended-lists.ts'
import { makeWorkflow, overheadBytes, type WorkflowFiring } from '../../histories/core/history.ts'
import { addSignal, sendSignal } from '../../histories/core/signals.ts'
import { dueAtOf, unindexDurable } from '../history.ts'
import { holderOf } from '../keys.ts'
import type { Firing, Job, State, Stub } from '../state.ts'
import { maxHeadSignalIds, type Head } from './head.ts'
import { takeInbox } from './inbox.ts'
import { addRows } from './stored-rows.ts'

/** A follow-up job inherits the payload, which `apply` would not have after a wake. Keys need blocks. */
export function canEvict(firing: Firing): boolean {
  const { phase, history, job } = firing
  if (phase !== 'deferred' || holderOf(firing) !== undefined) return false
  return history === undefined || (history.problemJson === '' && job.policy.next.length === 0)
}

export function evict(state: State, content: Content<'evict'>): number {
  const { firing: id, dueAt, entryCount, signalCount, write, checksum } = content
  const firing = state.firings.get(id)
  if (firing === undefined || !canEvict(firing) || dueAtOf(firing) !== dueAt) return 0
  const { job, key, history } = firing
  if ((history?.rows?.write ?? 0) !== content.previousWrite) return 0
  const { entries = [], signals = [], signalIds = [] } = history ?? {}
  if (entries.length !== entryCount || signals.length !== signalCount) return 0
  state.stubs.add({ job, id, dueAt, write, checksum }, familyCallName(job.name, key))
  if (signalIds.length > maxHeadSignalIds) keepSignalIds(state, id, [...signalIds])
  job.backlog!.evictedCount++
  removeOpenFiring(state, firing)
  unindexDurable(state, firing)
  return 1
}

export function keepSignalIds(state: State, id: number, signalIds: readonly number[]): void {
  state.stubs.signalIds.set(id, signalIds)
  state.sizeBytes += signalIds.length * overheadBytes.signalId
}

export function wake(state: State, content: Content<'wake'>): number {
  const { stubs } = state
  const { firing: id, write, head, payload } = content
  const job = state.jobs.get(content.job)
  const stub = job && stubs.get(job, id)
  if (stub?.write !== write) return 0
  const isCancelled = head === undefined || id <= stubs.tables.get(stub.job)!.cancelledUpTo
  const firing = head ? rebuildFiring(state, stub, head) : makeLostFiring(state, stub)
  firing.payload = payload
  state.sizeBytes -= (stubs.signalIds.get(id)?.length ?? 0) * overheadBytes.signalId
  stubs.signalIds.delete(id)
  stubs.remove(stub)
  addOpenFiring(state, firing).job.backlog!.evictedCount--
  if (isCancelled) cancelAll(state, [firing], 'cancelled')
  else state.notifyFiring(firing)
  for (const one of takeInbox(state, id)) {
    if (one.kind === 'signal') sendSignal(state, callName(stub.job.name, firing.key), one)
    else if (!isCancelled) addSignal(state, firing as WorkflowFiring, one.text, one.at)
  }
  return 1
}

/** Returns the firing of a stub, outside the state. Its history consists of placeholders. */
export function rebuildFiring(state: State, stub: Stub, head: Head): Firing {
  const { id, job, write, checksum } = stub
  const firing = makeFiring(id, job, head.cause, head.scheduledAt, head)
  if (head.history === undefined) return firing
  const signalIds = [...(state.stubs.signalIds.get(id) ?? head.history.signalIds)]
  Object.assign(firing.history!, head.history, { signalIds })
  if (head.workflow !== undefined) makeWorkflow(firing, head.workflow)
  const { entryCount, signalCount, payloadLength } = head
  addRows(firing, { write, checksum, entryCount, signalCount, payloadLength })
  return firing
}

/** Only the row had the enqueue id. */
function makeLostFiring({ at }: State, { id, job }: Stub): Firing {
  const firing = makeFiring(id, job, 'call', at, { key: `(lost firing ${id})` })
  return isWorkflowJob(job.name) ? makeWorkflow(firing, {}) : firing
}

/** Cancels the stubs of a job, and returns how many were not cancelled before. */
export function cancelStubs(state: State, job: Job | undefined): number {
  const table = job && state.stubs.tables.get(job)
  if (table === undefined) return 0
  const count = table.countAfter(table.cancelledUpTo)
  table.cancelledUpTo = state.lastFiringId
  table.resetTimers()
  state.notify('onStub', table.job)
  return count
}

export function refill(state: State, content: Content<'refill'>): number {
  const { firing: id, write, entryEnd, entries, signalEnd, signals, payload } = content
  const job = state.jobs.get(content.job)
  const firing = state.firings.get(id) ?? (job && findFiring(state, job, id))
  const rows = firing?.history?.rows
  if (rows?.write !== write || rows.entryCount !== entryEnd || rows.signalCount !== signalEnd)
    return 0
  const history = firing!.history!
  rows.entryCount -= entries.length
  rows.signalCount -= signals.length
  const replace = <Item>(items: readonly Item[], end: number, last: readonly Item[]) =>
    items.slice(0, end - last.length).concat(last, items.slice(end))
  history.entries = replace(history.entries, entryEnd, entries)
  history.signals = replace(history.signals, signalEnd, signals)
  if (payload === undefined) return 1
  firing!.payload = payload
  delete history.rows
  return 1
}
