/**
 * Turns the state of a range into the start of a new history of the store.
 *
 * Nobody knows what the ended history has issued after this state. So each history has a floor,
 * from which its revisions, tokens and sequences count, and which no earlier history has reached.
 */
import { afterAllKeys } from '../protocol/keys.ts'
import { maxInt64 } from './commands.ts'
import { sizeOfSequence, Store, type Lease } from './store.ts'

/** A history's number is the milliseconds from this moment, the start of 2024, to its own start. */
export const historyEpochMs: number = Date.UTC(2024, 0, 1)

/** On average over a history, a range must issue fewer numbers of one kind in a millisecond. */
export const numbersPerMs = 500

/** Keeps revisions below 10^15, so that an ETag has at most 15 digits. */
export const maxHistory: number = 10 ** 15 / numbersPerMs - 1

/** The lowest number of a history whose floor is not below what the range has issued. */
export function findLowestHistory({ revision, lastToken }: Store): number {
  return Math.ceil(Math.max(revision, lastToken) / numbersPerMs)
}

/**
 * Every key gets the floor as its revision, and no earlier change can be watched. Leases get ids
 * that no client knows, so they end one time to live later: until then, their holders may still
 * rely on their keys and locks. Held locks get new tokens, and their queues are dropped.
 */
export function startHistory(old: Store, history: number): Store {
  const floor = history * numbersPerMs
  const store = new Store()
  Object.assign(store, { floor, revision: floor, lastToken: floor, clockMs: old.clockMs })
  store.history.oldestRevision = floor
  const leaseIds = new Map<string, string>()
  for (const lease of old.leases.capture().flat()) {
    if (lease.key.startsWith(afterAllKeys)) store.addLease(lease)
    else leaseIds.set(lease.key, endLease(old, store, lease, `${history}/${leaseIds.size}`))
  }
  for (const item of old.items.capture().flat()) {
    store.addItem({ ...item, modifyRevision: floor, lease: leaseIds.get(item.lease) ?? item.lease })
  }
  for (const { key, last } of old.sequences.capture().flat()) {
    const raised = last + BigInt(floor - old.floor)
    store.sequences.set({ key, last: raised < maxInt64 ? raised : maxInt64 })
    store.sizeBytes += sizeOfSequence(key)
  }
  return store
}

function endLease(old: Store, store: Store, lease: Lease, id: string): string {
  const isHolder = old.locks.get(lease.lock)?.leases[0] === lease.key
  store.addLease({ ...lease, key: id, deadlineMs: 0, lock: isHolder ? lease.lock : '' })
  if (isHolder) store.locks.set({ key: lease.lock, token: ++store.lastToken, leases: [id] })
  return id
}
