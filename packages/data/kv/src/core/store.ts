/** The keys, leases, locks and sequences of one range, and the changes that keep them consistent. */
import { History } from './history.ts'
import { afterAllKeys } from '../protocol/keys.ts'
import { sizeOf, type FoundItem, type Item, type Put, type Timing } from '../protocol/messages.ts'
import { SortedMap } from './sorted-map.ts'

export interface Lease extends Timing {
  /** The id. A key with a time to live has a lease of its own, with the id `\xFF` + key. */
  readonly key: string
  /** The lock that the lease holds or waits for, or empty. */
  readonly lock: string
  readonly owner: string
}

export interface Lock {
  readonly key: string
  readonly token: number
  /** The holder's lease, and then those that wait. */
  readonly leases: readonly string[]
}

export interface Sequence {
  readonly key: string
  readonly last: bigint
}

/** These bound the work of one command, and are part of the format. */
const maxLeasesPerTick = 2000
const maxExpiredKeysPerRevision = 1000

export function sizeOfLease({ key, lock, owner }: Lease): number {
  return 2 * key.length + lock.length + owner.length + 192
}

export function sizeOfSequence(name: string): number {
  return name.length + 96
}

/** Sorts by deadline. */
function deadlineKey(lease: Lease): string {
  return lease.deadlineMs.toString(36).padStart(11, '0') + lease.key
}

export class Store {
  revision = 0
  lastToken = 0
  /** From where this history of the store counts; 0 in the first. See new-history.ts. */
  floor = 0
  /** The time that has passed on the leaders' monotonic clocks. Only `tick` changes it. */
  clockMs = 0
  sizeBytes = 0
  /** Called with the lease of a lock's next holder. It must not change the state. */
  onLockPassed: ((lease: string) => void) | undefined
  readonly items: SortedMap<Item> = new SortedMap()
  readonly leases: SortedMap<Lease> = new SortedMap()
  readonly locks: SortedMap<Lock> = new SortedMap()
  readonly sequences: SortedMap<Sequence> = new SortedMap()
  readonly history: History = new History()
  readonly #deadlines = new SortedMap<{ readonly key: string; readonly lease: Lease }>()
  readonly #keysByLease = new Map<string, Set<string>>()

  /** 0 if a lease waits for the tick that starts it; undefined without leases. */
  get nextDeadlineMs(): number | undefined {
    return this.#deadlines.first?.lease.deadlineMs
  }

  describe({ key, value, createRevision, modifyRevision, lease }: Item): FoundItem {
    const { ttlMs = 0, deadlineMs = 0 } = lease === '' ? {} : this.leases.get(lease)!
    return { key, value, createRevision, modifyRevision, ttlMs, deadlineMs }
  }

  put({ key, value, ttlMs, lease }: Put, revision: number, previous: Item | undefined): void {
    if (previous !== undefined) this.#detach(previous)
    const item = {
      // All versions of a key share one string with the map's index.
      key: previous?.key ?? key,
      value,
      createRevision: previous?.createRevision ?? revision,
      modifyRevision: revision,
      lease: ttlMs === 0 ? lease : afterAllKeys + key,
    }
    if (ttlMs > 0) this.addLease({ key: item.lease, ttlMs, deadlineMs: 0, lock: '', owner: '' })
    this.addItem(item)
    this.history.add(item)
    this.revision = revision
  }

  addItem(item: Item): void {
    this.items.set(item)
    this.sizeBytes += sizeOf(item)
    if (item.lease === '' || item.lease.startsWith(afterAllKeys)) return
    const keys = this.#keysByLease.get(item.lease) ?? new Set()
    this.#keysByLease.set(item.lease, keys.add(item.key))
  }

  delete(item: Item, revision: number): void {
    const { key } = item
    this.#detach(item)
    this.items.delete(key)
    this.history.add({ key, value: '', createRevision: 0, modifyRevision: revision, lease: '' })
    this.revision = revision
  }

  addLease(lease: Lease): void {
    this.leases.set(lease)
    this.#deadlines.set({ key: deadlineKey(lease), lease })
    this.sizeBytes += sizeOfLease(lease)
  }

  setTiming(lease: Lease, ttlMs: number, deadlineMs: number): void {
    this.#removeLease(lease)
    this.addLease({ ...lease, ttlMs, deadlineMs })
  }

  /** Ends a lease, deletes its keys, and passes its lock to the next lease in the queue. */
  revoke(lease: Lease): void {
    if (lease.key.startsWith(afterAllKeys)) {
      return this.delete(this.items.get(lease.key.slice(1))!, this.revision + 1)
    }
    const first = this.revision + 1
    for (const [at, key] of [...(this.#keysByLease.get(lease.key) ?? [])].toSorted().entries()) {
      this.delete(this.items.get(key)!, first + Math.floor(at / maxExpiredKeysPerRevision))
    }
    this.#keysByLease.delete(lease.key)
    this.#removeLease(lease)
    const lock = this.locks.get(lease.lock)
    if (lock === undefined) return
    const leases = lock.leases.filter((id) => id !== lease.key)
    if (leases.length === 0) return this.locks.delete(lock.key)
    const token = leases[0] === lock.leases[0] ? lock.token : ++this.lastToken
    this.locks.set({ key: lock.key, token, leases })
    if (token !== lock.token) this.onLockPassed?.(leases[0]!)
  }

  /**
   * Starts the leases that were granted or renewed since the last tick, and ends those that are
   * due. The leader has read `clockMs` after those commands arrived, so no lease ends early.
   */
  tick(clockMs: number): void {
    this.clockMs = clockMs
    for (let count = 0; count < maxLeasesPerTick; count++) {
      const lease = this.#deadlines.first?.lease
      if (lease === undefined || lease.deadlineMs > clockMs) return
      // The clock is rounded down, hence the extra millisecond.
      if (lease.deadlineMs === 0) this.setTiming(lease, lease.ttlMs, clockMs + lease.ttlMs + 1)
      else this.revoke(lease)
    }
  }

  #detach(item: Item): void {
    this.sizeBytes -= sizeOf(item)
    if (item.lease === '') return
    if (item.lease.startsWith(afterAllKeys)) this.#removeLease(this.leases.get(item.lease)!)
    else this.#keysByLease.get(item.lease)!.delete(item.key)
  }

  #removeLease(lease: Lease): void {
    this.leases.delete(lease.key)
    this.#deadlines.delete(deadlineKey(lease))
    this.sizeBytes -= sizeOfLease(lease)
  }
}
