/**
 * Remembers the latest run of an id, and which run each recent call has reached. Both are kept among
 * the recent ids. Once they are gone, the leader supplies the latest run from its history.
 */
import type { RunFacts, RunHead } from '../protocol/runs.ts'
import { callName, idOfCall } from '../../core/call-ids.ts'
import type { Content } from '../../core/commands.ts'
import { mayCreate } from '../../core/partitions/ownership.ts'
import type { State } from '../../core/state.ts'

/** The names of the remembered values. No job name starts with their prefix. @format */
const latestName = (job: string, key: string): string => `^${callName(job, key)}`
const requestName = (job: string, key: string, request: string | number): string =>
  `^${JSON.stringify(request)} ${callName(job, key)}`

export function findLatestRun(state: State, job: string, key: string): number | undefined {
  return state.recentCalls.find(latestName(job, key))
}

/** Whether {@link findLatestRun} will still know the run in some minutes. */
export function isLatestRunRecent(state: State, job: string, key: string): boolean {
  return state.recentCalls.get(latestName(job, key)) !== undefined
}

/** An id that was started without a head has had one run. */
export function countRuns(state: State, job: string, key: string): number {
  return findLatestRun(state, job, key) ?? (idOfCall(state, job, key) === undefined ? 0 : 1)
}

/** @param request the id of the call's signal, or else its `requestHash`. */
export function findRunOfRequest(
  state: State,
  job: string,
  key: string,
  request: string | number,
): number | undefined {
  return state.recentCalls.find(requestName(job, key, request))
}

/** The id is written last, so it stays used, and in this partition, as long as the rest is known. */
export function noteRun(
  state: State,
  { job, key }: { readonly job: string; readonly key: string },
  run: number,
  request?: string | number,
): void {
  const { recentCalls } = state
  const firingId = idOfCall(state, job, key) ?? 0
  if (request !== undefined) recentCalls.set(requestName(job, key, request), run)
  if (recentCalls.get(latestName(job, key)) !== run) recentCalls.set(latestName(job, key), run)
  recentCalls.set(callName(job, key), firingId)
}

export function prepareRun(state: State, content: Content<'prepareRun'>): number {
  const { job, key, wasUsed, latest } = content
  state.hasRuns = true
  if (latest === undefined || !mayCreate(state, job, key)) return 0
  // Another start has taken the id while the leader was reading.
  if (!wasUsed && idOfCall(state, job, key) !== undefined) return 0
  if (latest.number < (findLatestRun(state, job, key) ?? 0)) return 0
  noteRun(state, content, latest.number, latest.requestHash)
  return 1
}

/** Returns the facts of a firing that is about to be created. */
export function decideRun(
  state: State,
  { job, key, at }: Pick<Content<'launch'>, 'job' | 'key' | 'at'>,
  { number, requestHash, deadlineAt, timeoutMs, after = 0 }: RunHead,
): RunFacts {
  return {
    number: number ?? Math.max(countRuns(state, job, key), after) + 1,
    requestHash,
    deadlineAt: timeoutMs === undefined ? deadlineAt : Math.max(at, state.at) + timeoutMs,
  }
}
