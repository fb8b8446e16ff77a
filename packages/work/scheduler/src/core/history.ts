/** Creates, indexes and reads the history of a durable firing; see protocol/durable.ts. */
import { hash53 } from '@settee/kit/internal'
import { marksEnd } from '../protocol/durable.ts'
import { parseJobName } from '../protocol/job-name.ts'
import { callName } from './call-ids.ts'
import type { Firing, History, State } from './state.ts'

/** A shorter list is copied when it grows, which saves the spare capacity, and has no index. */
const minGrowingLength = 32
/** An index of each long list of signal ids. It is built on first use. */
const signalIdSets = new WeakMap<readonly number[], Set<number>>()

export function createHistory(job: string): History | undefined {
  if (!parseJobName(job).isDurable) return undefined
  return {
    entries: [],
    signals: [],
    signalIds: [],
    entriesLength: 0,
    signalsLength: 0,
    seen: 0,
    wakeAt: 0,
    problemJson: '',
  }
}

export function indexDurable({ durables }: State, firing: Firing): void {
  if (firing.history !== undefined) durables.set(callName(firing.job.name, firing.key), firing)
}

export function unindexDurable({ durables, histories }: State, firing: Firing): void {
  histories?.largeResults.delete(firing)
  if (firing.history !== undefined) durables.delete(callName(firing.job.name, firing.key))
}

export function hasSignal({ history }: Firing, signalId: string): boolean {
  const { signalIds } = history!
  if (signalIds.length <= minGrowingLength) return signalIds.includes(hash53(signalId))
  if (!signalIdSets.has(signalIds)) signalIdSets.set(signalIds, new Set(signalIds))
  return signalIdSets.get(signalIds)!.has(hash53(signalId))
}

export function addSignalId(history: History, signalId: string): void {
  const hash = hash53(signalId)
  history.signalIds = extend(history.signalIds, [hash])
  signalIdSets.get(history.signalIds)?.add(hash)
}

/** Returns the list with the items at its end, in a time that does not depend on its length. */
export function extend<Item>(list: readonly Item[], items: readonly Item[]): readonly Item[] {
  if (list.length < minGrowingLength) return list.concat(items)
  for (const item of items) (list as Item[]).push(item)
  return list
}

/** Whether the work of a durable firing has ended, and the firing remains only as an incident. */
export function isOver({ history }: Firing): boolean {
  return marksEnd(history!)
}

export function lengthOf({ history }: Firing): number {
  return history === undefined ? 0 : history.entriesLength + history.signalsLength
}

/** Returns when a deferred firing is due. */
export function dueAtOf({ history, scheduledAt }: Firing): number {
  return history?.wakeAt || scheduledAt
}
