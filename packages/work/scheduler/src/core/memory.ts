/** Creates, indexes and reads the extra data of a durable firing; see protocol/durable.ts. */
import { hash53 } from '@settee/kit/internal'
import { endedPrefix } from '../protocol/durable.ts'
import { hasLongHistory } from '../protocol/long-history.ts'
import type { Firing, Memory, State, Stub } from './state.ts'

/** A shorter list is copied when it grows, which saves the spare capacity, and has no index. */
const minGrowingLength = 32
/** An index of each long list of signal ids. It is built on first use. */
const signalIdSets = new WeakMap<readonly number[], Set<number>>()

export function createMemory(job: string): Memory | undefined {
  if (!job.includes('@')) return undefined
  return {
    entries: [],
    signals: [],
    signalIds: [],
    entriesLength: 0,
    signalsLength: 0,
    seen: 0,
    wakeAt: 0,
    trouble: '',
  }
}

/** Whether the job runs a saga. Operators manage such jobs through `@settee/saga`. */
export function isSaga(job: string): boolean {
  return job.startsWith('saga:') && job.includes('@')
}

/** Returns the module through which operators manage the job, unless it is an ordinary job. */
export function managerOf(job: string): 'saga' | 'workflow' | undefined {
  if (isSaga(job)) return 'saga'
  return hasLongHistory(job) ? 'workflow' : undefined
}

/** Returns the global key of an enqueue id. All versions of a job share their ids. */
export function callName(job: string, key: string): string {
  const end = job.indexOf('@')
  return `${end < 0 ? job : job.slice(0, end + 1)}/${key}`
}

/** Returns the id of the firing that has this enqueue id, while the enqueue id is remembered. */
export function idOfCall(state: State, job: string, key: string): number | undefined {
  const name = callName(job, key)
  const id = state.recentCalls.find(name) ?? state.durables.get(name)?.id
  return id ?? findDurableStub(state, job, name)?.id
}

/** Spares an ordinary job the hash, because its stubs are not indexed. */
export function findDurableStub({ stubs }: State, job: string, name: string): Stub | undefined {
  return job.includes('@') ? stubs.find(name) : undefined
}

export function indexDurable({ durables }: State, firing: Firing): void {
  if (firing.memory !== undefined) durables.set(callName(firing.job.name, firing.key), firing)
}

export function unindexDurable({ durables, long }: State, firing: Firing): void {
  long?.largeResults.delete(firing)
  if (firing.memory !== undefined) durables.delete(callName(firing.job.name, firing.key))
}

export function hasSignal({ memory }: Firing, signalId: string): boolean {
  const { signalIds } = memory!
  if (signalIds.length <= minGrowingLength) return signalIds.includes(hash53(signalId))
  if (!signalIdSets.has(signalIds)) signalIdSets.set(signalIds, new Set(signalIds))
  return signalIdSets.get(signalIds)!.has(hash53(signalId))
}

export function addSignalId(memory: Memory, signalId: string): void {
  const hash = hash53(signalId)
  memory.signalIds = extend(memory.signalIds, [hash])
  signalIdSets.get(memory.signalIds)?.add(hash)
}

/** Returns the list with the items at its end, in a time that does not depend on its length. */
export function extend<Item>(list: readonly Item[], items: readonly Item[]): readonly Item[] {
  if (list.length < minGrowingLength) return list.concat(items)
  for (const item of items) (list as Item[]).push(item)
  return list
}

/** Whether the work of a durable firing has ended, and the firing remains only as an incident. */
export function isOver({ memory }: Firing): boolean {
  return memory!.trouble.startsWith(endedPrefix)
}

export function lengthOf({ memory }: Firing): number {
  return memory === undefined ? 0 : memory.entriesLength + memory.signalsLength
}

/** Returns when a deferred firing is due. */
export function dueAtOf({ memory, scheduledAt }: Firing): number {
  return memory?.wakeAt || scheduledAt
}
