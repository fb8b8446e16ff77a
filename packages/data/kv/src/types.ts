/** The API of the key-value client. */
import type { StandardSchema } from '@settee/kit/internal'
import type { CallOptions, Codec, GroupStatus, MemberChange } from '@settee/raft/internal'

/** The limits of one range. They are replicated, so all members apply the same ones. */
export interface KvLimits {
  /** Also limits the names of locks, owners and sequences. */
  readonly maxKeyBytes: number
  readonly maxValueBytes: number
  /** The limit for a transaction's conditions, for each of its branches, and for `getMany`. */
  readonly maxOperations: number
  /** The limit for one page of a scan, and for the keys that one transaction deletes by range. */
  readonly maxScanBytes: number
  /** Above this size, a range accepts only writes that do not make it larger. */
  readonly maxRangeBytes: number
  /** The size of the recent changes from which a watch can start or resume. */
  readonly historyBytes: number
}

/** A key with its value and revisions. */
export interface KvEntry<Value = Uint8Array> {
  readonly key: string
  readonly value: Value
  readonly createRevision: number
  /** The revision of the last write. A key never gets an earlier one, even after a delete. */
  readonly modifyRevision: number
  /** An estimate on the caller's clock, for a key with a lease or a time to live. */
  readonly expiresAtMs: number | undefined
}

/** One key, the keys with a prefix, or those from `start` to before `end`. `{}` is all keys. */
export type KeySelector =
  | { readonly key: string }
  | { readonly prefix: string }
  | { readonly start?: string; readonly end?: string }

/**
 * A revision for each range, by the range's number. Its further fields `store` and `history` say
 * where it comes from, so store it whole, for example as JSON.
 */
export type KvPosition = Readonly<Record<number, number>>

/** The time limit and the consistency of a read. */
export interface ReadOptions extends CallOptions {
  /** `quorum` (default) is linearizable; `lease` relies on clock rates; `stale` needs no leader. */
  readonly consistency?: 'quorum' | 'lease' | 'stale'
}

/** Without either field the key does not expire, even if its previous value would have. */
export interface Expiry {
  readonly ttlMs?: number | undefined
  readonly lease?: { readonly id: string } | undefined
}

/** The size, direction and start of one page of a scan. */
export interface ScanOptions extends ReadOptions {
  /** Default: 1,000. */
  readonly limit?: number
  readonly reverse?: boolean
  /** The previous page's cursor. Pass the same selector and direction. */
  readonly cursor?: string | undefined
}

/** One page of the entries that a scan has found. */
export interface KvPage<Value = Uint8Array> {
  readonly entries: readonly KvEntry<Value>[]
  /** Undefined on the last page. */
  readonly cursor: string | undefined
  /** A watch after the last page's position misses no change since the first page. */
  readonly position: KvPosition
}

/** A key that does not exist has the revisions 0, and equals no value. */
export type KvCondition<Value = Uint8Array | string> =
  | { readonly key: string; readonly exists: boolean }
  | { readonly key: string; readonly modifyRevision: number }
  | { readonly key: string; readonly createRevision: number }
  | { readonly key: string; readonly value: Value }
  /** The lock is still held with this fencing token. */
  | { readonly lock: string; readonly token: bigint }

/** One read, write or delete in a transaction. */
export type KvOperation<Value = Uint8Array | string> =
  | { readonly get: string }
  | ({ readonly put: string; readonly value: Value } & Expiry)
  | { readonly delete: string | KeySelector }

/** All keys and lock names must be in one range. Operations run in order, at one revision. */
export interface KvTransaction<Value = Uint8Array | string> {
  readonly if?: readonly KvCondition<Value>[]
  /** Runs if all conditions hold. The name `then` would make the object look like a promise. */
  readonly do?: readonly KvOperation<Value>[]
  readonly else?: readonly KvOperation<Value>[]
}

/** Whether the conditions of a transaction held, and the results of its operations. */
export interface KvTransactionResult<Value = Uint8Array> {
  readonly succeeded: boolean
  /** The index of the first condition that was false. */
  readonly failedCondition: number | undefined
  /** The range's revision after the transaction. */
  readonly revision: number
  /** The result of each `get` in the branch that ran. */
  readonly entries: readonly (KvEntry<Value> | undefined)[]
  readonly deleted: number
}

/** A write or a delete of one key, as a watch reports it. */
export type KvEvent<Value = Uint8Array> =
  | {
      readonly type: 'put'
      readonly key: string
      readonly value: Value
      readonly createRevision: number
    }
  | { readonly type: 'delete'; readonly key: string }

/** The selected events of one transaction. */
export interface KvChange<Value = Uint8Array> {
  readonly range: number
  readonly revision: number
  readonly events: readonly KvEvent<Value>[]
  /** A watch after this position continues with the next change. */
  readonly position: KvPosition
}

/** Where a watch starts, and what ends it. */
export interface WatchOptions extends CallOptions {
  /** Default: now. A plain revision is accepted if the keys are in one range. */
  readonly after?: KvPosition | number
  /** Ends the iteration without an error. */
  readonly signal?: AbortSignal
  /** The watch stops fetching while this much waits for the consumer. Default: 4 MiB. */
  readonly maxBufferedBytes?: number
}

/** The changes of the watched keys. `close` ends the iteration. */
export interface KvWatch<Value = Uint8Array> extends AsyncIterable<KvChange<Value>> {
  close(): void
}

/** The client renews a lease until it is revoked or lost. */
export interface KvLease extends AsyncDisposable {
  readonly id: string
  /** Aborts before the lease can have ended on the server, and on `revoke`. */
  readonly signal: AbortSignal
  /** Deletes the lease's keys. After a failure, you can call it again. */
  revoke(): Promise<void>
}

/** A lock that this client holds. Disposing of it releases the lock. */
export interface KvLock extends AsyncDisposable {
  readonly name: string
  readonly owner: string
  /** Greater than all earlier tokens of this lock. */
  readonly token: bigint
  /** Aborts before the lock can have passed to another owner, and on `release`. */
  readonly signal: AbortSignal
  /** For a transaction's `if`. */
  readonly condition: { readonly lock: string; readonly token: bigint }
  release(): Promise<void>
}

/** The owner of a lock, and how long the lock outlives that owner. */
export interface LockOptions {
  /** How long the lock outlives its holder. Default: 10,000. */
  readonly ttlMs?: number
  /** Shown by `listLocks`. Default: the host name and the process id. */
  readonly owner?: string
}

/** A held lock, as `listLocks` reports it. */
export interface KvLockStatus {
  readonly name: string
  readonly owner: string
  readonly token: bigint
  readonly expiresAtMs: number
  /** The number of owners that wait for the lock. */
  readonly waiting: number
}

/** A named sequence. `next` never returns the same number twice. */
export interface KvSequence {
  next(): Promise<bigint>
}

/** The bounds and the state of one range of keys. */
export interface KvRangeStatus {
  readonly range: number
  readonly start: string
  /** Undefined for the last range. */
  readonly end: string | undefined
  readonly revision: number
  /** A watch can start after this revision or a later one. */
  readonly oldestRevision: number
  readonly keys: number
  readonly leases: number
  readonly locks: number
  readonly sessions: number
  readonly sizeBytes: number
  readonly limits: KvLimits | undefined
  readonly group: GroupStatus
}

/** What one node reports. */
export interface KvNodeStatus {
  readonly address: string
  /** Undefined if the node has never been reached. */
  readonly name: string | undefined
  /** Why the node has not answered. */
  readonly problem: string | undefined
  readonly ranges: readonly KvRangeStatus[]
}

/** The ranges and the nodes of a key-value store. */
export interface KvStatus {
  /** Drawn when the store was founded. Undefined while only outdated nodes have answered. */
  readonly storeId?: string
  /** 0 at first, and higher after each recovery or restore. */
  readonly history?: number
  /** Each range as its leader reports it; without a leader, as the most advanced member does. */
  readonly ranges: readonly KvRangeStatus[]
  readonly nodes: readonly KvNodeStatus[]
}

/** The operations on keys. `Input` is what can be written, and `Value` is what is read. */
export interface KvView<Value, Input = Value> {
  get(key: string, options?: ReadOptions): Promise<KvEntry<Value> | undefined>
  /** Reads keys of one range at one revision. */
  getMany(keys: readonly string[], options?: ReadOptions): Promise<(KvEntry<Value> | undefined)[]>
  /** Resolves with the key's new `modifyRevision`. */
  put(key: string, value: Input, options?: Expiry & CallOptions): Promise<number>
  /** Resolves with the number of deleted keys. Many keys or ranges take several transactions. */
  delete(keys: string | KeySelector, options?: CallOptions): Promise<number>
  scan(keys: KeySelector, options?: ScanOptions): Promise<KvPage<Value>>
  transaction(
    transaction: KvTransaction<Input>,
    options?: CallOptions,
  ): Promise<KvTransactionResult<Value>>
  /** Resolves when the start is fixed, so that the watch includes every later write. */
  watch(keys: KeySelector, options?: WatchOptions): Promise<KvWatch<Value>>
}

/**
 * A write takes effect once if it resolves, at most once after SETTEE_KV_OUTCOME_UNKNOWN, and not
 * at all after any other error. A string value is stored as UTF-8.
 */
export interface KvClient extends KvView<Uint8Array, Uint8Array | string>, AsyncDisposable {
  readonly splitKeys: readonly string[]
  /** The number of the range that holds a key, a lock or a sequence. */
  rangeOf(key: string): number
  /** Typed keys under a prefix, which the view adds and removes. The default format is JSON. */
  view<Value>(prefix: string, format?: Codec<Value> | StandardSchema<Value>): KvView<Value>
  grantLease(options: { readonly ttlMs: number }): Promise<KvLease>
  /** Waits for the lock, in the order of arrival, and keeps renewing it. It is not reentrant. */
  lock(
    name: string,
    options?: LockOptions & { readonly waitMs?: number; readonly signal?: AbortSignal },
  ): Promise<KvLock>
  /** Like `lock`, but resolves with undefined if the lock is held. */
  tryLock(name: string, options?: LockOptions): Promise<KvLock | undefined>
  /** Takes a free lock without renewing it. Resolves with the token, or undefined if it is held. */
  acquireLock(name: string, owner: string, ttlMs: number): Promise<bigint | undefined>
  /** Lets the lock end `ttlMs` from now. */
  renewLock(
    name: string,
    owner: string,
    ttlMs: number,
  ): Promise<'renewed' | 'not-locked' | 'other-owner'>
  releaseLock(name: string, owner: string): Promise<'released' | 'not-locked' | 'other-owner'>
  /**
   * Reserves `count` consecutive numbers up to 2^63 - 1, and resolves with the first. It is greater
   * than `above` (default 0) and than all earlier numbers of the sequence.
   */
  reserve(name: string, count: number, above?: bigint): Promise<bigint>
  /** Hands out unique numbers from blocks of `blockSize` (default 1). */
  sequence(name: string, options?: { blockSize?: number; above?: bigint }): KvSequence
  status(options?: CallOptions): Promise<KvStatus>
  /** Lists held locks by name. The default limit is 1,000. */
  listLocks(options?: { prefix?: string; limit?: number } & ReadOptions): Promise<KvLockStatus[]>
  /** Changes one range after the other. After a failure, repeat the call. */
  changeMembers(
    change: { readonly set?: readonly MemberChange[]; readonly remove?: readonly string[] },
    options?: CallOptions,
  ): Promise<void>
  /** Without `range`, it transfers every range. */
  transferLeadership(options?: { to?: string; range?: number } & CallOptions): Promise<void>
  /** Takes a snapshot of one range or all, on each range's leader or on the named node. */
  takeSnapshot(
    options?: { node?: string; range?: number } & CallOptions,
  ): Promise<{ readonly range: number; readonly index: number }[]>
  /** Ends the watches, and gives up the locks and leases that this client renews. */
  close(): Promise<void>
}
