/** Runs a client's commands and queries on a range. Every check precedes the first change. */
import type { KvErrorCode } from '../errors.ts'
import { afterAllKeys, intervalOfRange, quoteKey, type Interval } from '../protocol/keys.ts'
import {
  lockOutcomes,
  sizeOf,
  type Command,
  type Condition,
  type FoundItem,
  type FoundLock,
  type Grant,
  type Operation,
  type Put,
  type Query,
  type RangeConfig,
  type Reply,
  type ReplyOf,
  type Transaction,
} from '../protocol/messages.ts'
import { sizeOfLease, sizeOfSequence, type Store } from './store.ts'
import type { KvLimits } from '../types.ts'

export const maxTtlMs: number = 100 * 365 * 86_400_000
export const maxInt64: bigint = 2n ** 63n - 1n
/** The limit for the entries that one transaction or `getMany` returns. */
const maxReadBytes = 24 * 2 ** 20

export type Refusal = ReplyOf<'refused'>

export function refuse(code: KvErrorCode, message: string): Refusal {
  return { type: 'refused', code, message }
}

function tooLarge(subject: string, size: number, name: string, limit: number): Refusal {
  return refuse('SETTEE_KV_TOO_LARGE', `${subject} (${size}) exceeds ${name} (${limit})`)
}

function number(value: number): Reply {
  return { type: 'number', value }
}

const leaseLost = refuse('SETTEE_KV_LEASE_LOST', 'the lease has expired or was revoked')

export class Commands {
  readonly config: RangeConfig
  readonly #store: Store
  readonly #limits: KvLimits
  readonly #bounds: Interval

  constructor(store: Store, config: RangeConfig) {
    this.config = config
    this.#store = store
    this.#limits = config.limits
    this.#bounds = intervalOfRange(config.splitKeys, config.range)
  }

  run(command: Exclude<Command, { type: 'closeSession' }>): Reply {
    switch (command.type) {
      case 'put':
        return this.#put(command)
      case 'transaction':
        return this.#transact(command)
      case 'deleteSome':
        return this.checkInterval(command) ?? this.#deleteSome(command)
      case 'grant':
        return this.#grant(command)
      case 'renew':
      case 'revoke': {
        const lease = this.#store.leases.get(command.lease)
        if (lease === undefined) return command.type === 'renew' ? leaseLost : number(0)
        if (command.type === 'renew') this.#store.setTiming(lease, lease.ttlMs, 0)
        else this.#store.revoke(lease)
        return number(0)
      }
      case 'setLockTtl':
        return this.#setLockTtl(command.lock, command.owner, command.ttlMs)
      case 'reserve':
        return this.#reserve(command.name, command.count, command.above)
    }
  }

  query(query: Query): Reply {
    if (query.type === 'get') {
      const success = query.keys.map((key) => ({ type: 'get', key }) as const)
      return this.#transact({ type: 'transaction', conditions: [], success, failure: [] })
    }
    const refusal = this.checkInterval(query)
    if (refusal !== undefined) return refusal
    if (query.type === 'locks') return { type: 'locks', locks: this.#listLocks(query, query.limit) }
    const items = []
    let sizeBytes = 0
    for (const item of this.#store.items.scan(query.start, query.end, query.reverse)) {
      sizeBytes += sizeOf(item)
      const isFull = items.length > 0 && sizeBytes > this.#limits.maxScanBytes
      if (isFull || items.length === query.limit) return this.#items({ items, hasMore: true })
      items.push(this.#store.describe(item))
    }
    return this.#items({ items })
  }

  checkInterval({ start, end }: Interval): Refusal | undefined {
    return start >= this.#bounds.start && end <= this.#bounds.end ? undefined : this.#outside(start)
  }

  #items(fields: Partial<ReplyOf<'items'>>): Reply {
    const { revision } = this.#store
    const empty = { items: [], hasMore: false, failedCondition: undefined, deleted: 0 }
    return { type: 'items', revision, ...empty, ...fields }
  }

  #put(put: Put): Reply {
    const store = this.#store
    const previous = store.items.get(put.key)
    const refusal =
      this.#checkPut(put) ??
      this.#checkLease(put) ??
      this.#checkRoom(sizeWithTtl(put) - (previous === undefined ? 0 : sizeWithTtl(previous)))
    if (refusal !== undefined) return refusal
    store.put(put, store.revision + 1, previous)
    return number(store.revision)
  }

  #transact(transaction: Transaction): Reply {
    const store = this.#store
    const invalid = this.#checkTransaction(transaction)
    if (invalid !== undefined) return invalid
    const failed = transaction.conditions.findIndex((condition) => !this.#holds(condition))
    const operations = failed === -1 ? transaction.success : transaction.failure
    const refusal = this.#checkEffects(operations)
    if (refusal !== undefined) return refusal
    const revision = store.revision + 1
    const items: (FoundItem | undefined)[] = []
    const sizeBefore = store.items.size
    let created = 0
    for (const operation of operations) {
      if (operation.type === 'deleteRange') {
        const found = [...store.items.scan(operation.start, operation.end)]
        for (const item of found) store.delete(item, revision)
        continue
      }
      const item = store.items.get(operation.key)
      if (operation.type === 'get') items.push(item && store.describe(item))
      else if (operation.type === 'put') {
        store.put(operation, revision, item)
        if (item === undefined) created++
      } else if (item !== undefined) store.delete(item, revision)
    }
    const deleted = sizeBefore + created - store.items.size
    return this.#items({ items, deleted, failedCondition: failed === -1 ? undefined : failed })
  }

  #holds(condition: Condition): boolean {
    if (condition.type === 'lock') {
      return this.#store.locks.get(condition.key)?.token === condition.token
    }
    const item = this.#store.items.get(condition.key)
    if (condition.type === 'exists') return (item !== undefined) === condition.exists
    if (condition.type === 'value') return item?.value === condition.value
    const revision = condition.type === 'created' ? item?.createRevision : item?.modifyRevision
    return (revision ?? 0) === condition.revision
  }

  /** Checks both branches, so that a mistake shows before its branch is needed. */
  #checkTransaction({ conditions, success, failure }: Transaction): Refusal | undefined {
    const { maxOperations } = this.#limits
    const count = Math.max(conditions.length, success.length, failure.length)
    if (count > maxOperations) {
      return tooLarge('the number of operations', count, 'maxOperations', maxOperations)
    }
    for (const step of [...conditions, ...success, ...failure]) {
      let refusal
      if (step.type === 'put') refusal = this.#checkPut(step)
      else if (step.type === 'deleteRange') refusal = this.checkInterval(step)
      else refusal = this.#checkBounds(step.key)
      if (refusal !== undefined) return refusal
    }
    return undefined
  }

  /** Computes what the operations would read, delete and add, without changing anything. */
  #checkEffects(operations: readonly Operation[]): Refusal | undefined {
    const { items } = this.#store
    const { maxScanBytes } = this.#limits
    const written = new Map<string, Put | undefined>()
    let readBytes = 0
    let deletedBytes = 0
    for (const operation of operations) {
      if (operation.type === 'deleteRange') {
        for (const key of written.keys()) {
          if (key >= operation.start && key < operation.end) written.set(key, undefined)
        }
        for (const { key } of items.scan(operation.start, operation.end)) {
          written.set(key, undefined)
          deletedBytes += sizeOf({ key, value: '' })
          if (deletedBytes <= maxScanBytes) continue
          return tooLarge(
            'the size of the keys to delete',
            deletedBytes,
            'maxScanBytes',
            maxScanBytes,
          )
        }
      } else if (operation.type === 'get') {
        const { key } = operation
        const item = written.has(key) ? written.get(key) : items.get(key)
        readBytes += item === undefined ? 0 : sizeOf(item)
      } else if (operation.type === 'delete') written.set(operation.key, undefined)
      else if (this.#checkLease(operation) === undefined) written.set(operation.key, operation)
      else return leaseLost
    }
    if (readBytes > maxReadBytes) {
      return tooLarge('the size of the values to read', readBytes, 'the limit', maxReadBytes)
    }
    return this.#checkRoom(this.#measureGrowth(written))
  }

  #measureGrowth(written: ReadonlyMap<string, Put | undefined>): number {
    let growthBytes = 0
    for (const [key, put] of written) {
      const item = this.#store.items.get(key)
      if (put !== undefined) growthBytes += sizeWithTtl(put)
      if (item !== undefined) growthBytes -= sizeWithTtl(item)
    }
    return growthBytes
  }

  #deleteSome({ start, end }: Interval): Reply {
    const store = this.#store
    const found = []
    let sizeBytes = 0
    for (const item of store.items.scan(start, end)) {
      if (sizeBytes > this.#limits.maxScanBytes) break
      sizeBytes += sizeOf({ key: item.key, value: '' })
      found.push(item)
    }
    const revision = store.revision + 1
    for (const item of found) store.delete(item, revision)
    return this.#items({ deleted: found.length, hasMore: sizeBytes > this.#limits.maxScanBytes })
  }

  /** Replies with the lock's token, or with 0 if the lease does not hold a lock. */
  #grant({ lease: id, ttlMs, lock: name, owner, waits }: Grant): Reply {
    const store = this.#store
    if (id === '' || id >= afterAllKeys || ttlMs === 0 || store.leases.get(id) !== undefined) {
      return refuse('SETTEE_KV_BAD_REQUEST', 'a lease needs an unused id and a time to live')
    }
    const lease = { key: id, ttlMs, deadlineMs: 0, lock: name, owner }
    const lock = store.locks.get(name)
    if (lock !== undefined && !waits) return number(0)
    const refusal =
      (name === '' ? undefined : this.#checkKey(name)) ??
      this.#checkLength(owner) ??
      checkTtl(ttlMs) ??
      this.#checkRoom(sizeOfLease(lease))
    if (refusal !== undefined) return refusal
    store.addLease(lease)
    if (name === '') return number(0)
    const token = lock?.token ?? ++store.lastToken
    store.locks.set({ key: name, token, leases: lock?.leases.concat(id) ?? [id] })
    return number(lock === undefined ? token : 0)
  }

  #setLockTtl(name: string, owner: string, ttlMs: number): Reply {
    const store = this.#store
    const refusal = this.#checkBounds(name) ?? checkTtl(ttlMs)
    if (refusal !== undefined) return refusal
    const lock = store.locks.get(name)
    if (lock === undefined) return number(lockOutcomes.notLocked)
    const lease = store.leases.get(lock.leases[0]!)!
    if (lease.owner !== owner) return number(lockOutcomes.otherOwner)
    if (ttlMs === 0) store.revoke(lease)
    else store.setTiming(lease, ttlMs, 0)
    return number(lockOutcomes.done)
  }

  #listLocks({ start, end }: Interval, limit: number): FoundLock[] {
    const locks = []
    let sizeBytes = 0
    for (const { key: name, token, leases } of this.#store.locks.scan(start, end)) {
      if (locks.length === limit || sizeBytes > this.#limits.maxScanBytes) break
      const { owner, ttlMs, deadlineMs } = this.#store.leases.get(leases[0]!)!
      locks.push({ name, owner, token, waiting: leases.length - 1, ttlMs, deadlineMs })
      sizeBytes += sizeOf({ key: name, value: owner })
    }
    return locks
  }

  #reserve(name: string, count: number, above: bigint): Reply {
    const store = this.#store
    const previous = store.sequences.get(name)?.last
    const growthBytes = previous === undefined ? sizeOfSequence(name) : 0
    const refusal = this.#checkKey(name) ?? this.#checkRoom(growthBytes)
    if (refusal !== undefined) return refusal
    // An ended history may have counted from the same `above`, even for a name that is new here.
    const base =
      previous !== undefined && previous >= above ? previous : above + BigInt(store.floor)
    const last = base + BigInt(count)
    if (last > maxInt64) {
      return refuse('SETTEE_KV_TOO_LARGE', `the sequence ${quoteKey(name)} would exceed 2^63 - 1`)
    }
    store.sequences.set({ key: name, last })
    store.sizeBytes += growthBytes
    return { type: 'long', value: base + 1n }
  }

  #checkPut({ key, value, ttlMs }: Put): Refusal | undefined {
    const { maxValueBytes } = this.#limits
    if (value.length <= maxValueBytes) return this.#checkKey(key) ?? checkTtl(ttlMs)
    const subject = `the size of the value of ${quoteKey(key)}`
    return tooLarge(subject, value.length, 'maxValueBytes', maxValueBytes)
  }

  #checkLease({ lease }: Put): Refusal | undefined {
    if (lease === '') return undefined
    return lease < afterAllKeys && this.#store.leases.get(lease) ? undefined : leaseLost
  }

  /** Only for new data: a key stays readable and deletable after its limit was lowered. */
  #checkKey(key: string): Refusal | undefined {
    return this.#checkLength(key) ?? this.#checkBounds(key)
  }

  #checkLength(key: string): Refusal | undefined {
    const { maxKeyBytes } = this.#limits
    if (key.length <= maxKeyBytes) return undefined
    return tooLarge(`the size of ${quoteKey(key)}`, key.length, 'maxKeyBytes', maxKeyBytes)
  }

  #checkBounds(key: string): Refusal | undefined {
    const isInside = key !== '' && key >= this.#bounds.start && key < this.#bounds.end
    return isInside ? undefined : this.#outside(key)
  }

  #outside(key: string): Refusal {
    return refuse(
      'SETTEE_KV_SPLIT_MISMATCH',
      `${quoteKey(key)} is not in range ${this.config.range}; the store has other split keys ` +
        'than when this client connected, so connect again',
    )
  }

  #checkRoom(growthBytes: number): Refusal | undefined {
    const { sizeBytes } = this.#store
    const { maxRangeBytes } = this.#limits
    if (growthBytes <= 0 || sizeBytes + growthBytes <= maxRangeBytes) return undefined
    return refuse(
      'SETTEE_KV_FULL',
      `range ${this.config.range} holds ${sizeBytes} bytes, and ${growthBytes} more would exceed ` +
        `maxRangeBytes (${maxRangeBytes}); delete keys or raise the limit`,
    )
  }
}

function checkTtl(ttlMs: number): Refusal | undefined {
  return ttlMs <= maxTtlMs ? undefined : tooLarge('ttlMs', ttlMs, '100 years', maxTtlMs)
}

/** The size of a key, including the lease that carries its time to live. */
function sizeWithTtl(item: Pick<Put, 'key' | 'value' | 'lease'> & { ttlMs?: number }): number {
  if ((item.ttlMs ?? 0) === 0 && !item.lease.startsWith(afterAllKeys)) return sizeOf(item)
  const lease = { key: afterAllKeys + item.key, ttlMs: 0, deadlineMs: 0, lock: '', owner: '' }
  return sizeOf(item) + sizeOfLease(lease)
}
