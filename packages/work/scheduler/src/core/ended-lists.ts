/**
 * The recently ended firings. Each job has its own list, so a job that fires every second does
 * not displace those of a nightly job. Beyond 1,000 jobs, the jobs that are not declared in code
 * share one list.
 */
import { keepSearchTerms } from '../protocol/search-terms.ts'
import { maxEntriesLength, maxSignalsLength } from '../protocol/durable.ts'
import { isWorkflowJob } from '../protocol/job-name.ts'
import { addOutcome, keepsOutcome, removeOutcomesOfJob } from './blocks/outcomes.ts'
import { payloadLengthOf } from './eviction/stored-rows.ts'
import { isWorkflow, overheadBytes } from '../histories/core/history.ts'
import { indexDurable, lengthOf, unindexDurable } from './history.ts'
import { keyOf, type Firing, type Job, type State } from './state.ts'

/** The maximum number of times of one job that wait for an operator. */
export const maxHeldTimes = 1000
const maxLists = 1000
const sharedList = ''
const sharedListLength = 2000
/**
 * `runBudget` is the approximate total number of runs in all lists. The other two constants limit
 * the length of one list.
 */
const runBudget = 10_000
const minListLength = 10
const maxListLength = 500
/**
 * The approximate size limit for the ended durable firings of one job, and the overhead that is
 * counted for each firing, both in characters.
 */
const durableBudget = 2 ** 23
const durableOverhead = 2000
const maxStoredPayloadLength = 500
/** The result of a workflow history counts up to this length here; histories/core/ended.ts limits larger ones. */
export const maxSmallResultLength = 2 ** 16

export function addToEnded(state: State, firing: Firing): void {
  const { ended } = state
  const { job, phase, runs } = firing
  const hasOwnList = ended.has(job.name) || ended.size < maxLists || job.declared !== ''
  const name = hasOwnList ? job.name : sharedList
  let entries = ended.get(name)
  if (entries === undefined) ended.set(name, (entries = []))
  const last = entries.at(-1)
  if (phase === 'skipped' && last?.phase === phase && last.job === job) {
    last.count++
    last.endedAt = firing.endedAt
    return
  }
  if (firing.history === undefined) firing.payload = toEndedPayload(firing.payload)
  if (firing.results.length > 0) firing.results = []
  firing.trace = keepSearchTerms(firing.trace)
  if (firing.cause === 'time' || firing.cause === 'step') for (const run of runs) run.result = ''
  const isOutcome = keepsOutcome(state, firing)
  if (isOutcome) addOutcome(state, firing)
  entries.push(isOutcome ? withoutResults(firing) : firing)
  if (hasOwnList && firing.history !== undefined) return trimBySize(state, entries)
  const maxRuns = hasOwnList ? Math.min(runBudget / ended.size, maxListLength) : sharedListLength
  const maxLength = maxRuns / Math.max(runs.length, 1)
  trimByLength(state, entries, Math.max(maxLength, minListLength))
}

function withoutResults(firing: Firing): Firing {
  if (firing.runs.every(({ result }) => result === '')) return firing
  const copy = { ...firing }
  copy.runs = firing.runs.map((run) => ({ ...run, firing: copy, result: '' }))
  return copy
}

/** Held times gather at the start of the list. Each stays until the firing that resolves it leaves. */
function trimByLength(state: State, entries: Firing[], maxLength: number): void {
  while (entries.length > maxLength) {
    const index = entries.findIndex((one) => !isHeldTime(one))
    const heldCount = index < 0 ? entries.length : index
    if (heldCount <= maxHeldTimes && entries.length - heldCount <= maxLength) return
    if (heldCount === 0 || heldCount > maxHeldTimes) {
      unindexDurable(state, entries.shift()!)
      continue
    }
    const [firing] = entries.splice(index, 1)
    unindexDurable(state, firing!)
    for (let i = heldCount - 1; i >= 0; i--)
      if (resolves(firing!, entries[i]!)) entries.splice(i, 1)
  }
}

/** Whether this is the record of a time that has not fired, and that an operator runs or dismisses. */
export function isHeldTime({ phase, count }: Firing): boolean {
  return phase === 'missed' && count === 0
}

/** Whether this is the record of the times that an operator has dropped when resuming the job. */
export function isDroppedTime({ phase, cause }: Firing): boolean {
  return phase === 'missed' && cause === 'person'
}

/** Whether a later firing has run, replayed or dismissed a held time. */
export function resolves(firing: Firing, held: Firing): boolean {
  if (firing.job !== held.job || firing.id <= held.id || firing.phase === 'missed') return false
  if (firing.cause === 'time') return firing.scheduledAt === held.scheduledAt
  return firing.key.endsWith('Z') && firing.key === keyOf(held)
}

/** Returns the form in which a list stores a payload. */
export function toEndedPayload(payload: string): string {
  return payload.length > maxStoredPayloadLength ? `(${payload.length} characters)` : payload
}

/** The total size of each list of durable firings. It is recomputed after a restart. */
const listSizes = new WeakMap<Firing[], number>()

function sizeOf(firing: Firing): number {
  const size = durableOverhead + payloadLengthOf(firing) + lengthOf(firing) + firing.trace.length
  if (!isWorkflow(firing)) return size
  const { summary, result, signalIds } = firing.history
  const resultLength = Math.min(result.length, maxSmallResultLength)
  return size + summary.length + resultLength + signalIds.length * overheadBytes.signalId
}

function trimBySize(state: State, entries: Firing[]): void {
  const previousSize =
    listSizes.get(entries) ?? entries.slice(0, -1).reduce((sum, one) => sum + sizeOf(one), 0)
  let totalSize = previousSize + sizeOf(entries.at(-1)!)
  for (; totalSize > durableBudget; unindexDurable(state, entries.shift()!))
    totalSize -= sizeOf(entries[0]!)
  listSizes.set(entries, totalSize)
}

/** Returns the ended firings of a job, in the order in which they ended. */
export function endedFiringsOf({ ended }: State, job: Job): readonly Firing[] {
  return ended.get(job.name) ?? ended.get(sharedList)?.filter((one) => one.job === job) ?? []
}

/**
 * The list has all durable firings of the job that ended after the returned time. That is 0 if
 * the list is so small that even the largest firing would not have been dropped from it.
 */
export function endedCompleteSince({ ended, histories }: State, job: Job): number {
  const ownList = ended.get(job.name)
  const entries = ownList ?? ended.get(sharedList) ?? []
  const maxFiringSize = 2 * (maxEntriesLength + maxSignalsLength)
  const mayBeFull =
    ownList === undefined
      ? entries.length >= minListLength
      : entries.reduce((sum, one) => sum + sizeOf(one), 0) > durableBudget - maxFiringSize
  const omittedAt = isWorkflowJob(job.name) ? (histories?.omittedAt ?? 0) : 0
  return Math.max(mayBeFull ? entries[0]!.endedAt : 0, omittedAt)
}

/** Finds an ended firing of the job. */
export function findFiring(state: State, job: Job, id: number): Firing | undefined {
  return endedFiringsOf(state, job).findLast((one) => one.id === id)
}

/** Whether firings of the job may have been dropped from its list. */
export function mayHaveDroppedEnded({ ended }: State, job: Job): boolean {
  const entries = ended.get(job.name) ?? ended.get(sharedList) ?? []
  return entries.length >= minListLength
}

/** Puts a smaller copy of an ended durable firing in its place. */
export function replaceInEnded(state: State, firing: Firing, copy: Firing): void {
  for (const name of [firing.job.name, sharedList]) {
    const entries = state.ended.get(name) ?? []
    const index = entries.lastIndexOf(firing)
    if (index < 0) continue
    entries[index] = copy
    listSizes.delete(entries)
  }
  unindexDurable(state, firing)
  indexDurable(state, copy)
}

/** Removes one ended firing. */
export function dropFromEnded(state: State, firing: Firing): void {
  for (const name of [firing.job.name, sharedList]) {
    const entries = state.ended.get(name) ?? []
    const index = entries.lastIndexOf(firing)
    if (index < 0) continue
    entries.splice(index, 1)
    listSizes.delete(entries)
  }
  unindexDurable(state, firing)
}

export function removeEndedOfJob(state: State, job: Job): void {
  const { ended } = state
  for (const firing of endedFiringsOf(state, job)) unindexDurable(state, firing)
  ended.delete(job.name)
  removeOutcomesOfJob(state, job)
  const remainingFirings = ended.get(sharedList)?.filter((one) => one.job !== job)
  if (remainingFirings !== undefined) ended.set(sharedList, remainingFirings)
}
