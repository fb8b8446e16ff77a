/**
 * The formats of commands, queries and replies. Their strings are byte strings (see keys.ts).
 *
 * A command in the log is the version, then 0 and a ServerCommand, or 1, a CallId and a Command.
 * A request's frame is the version, an id, the range and a Request; a reply's frame is the id, the
 * range's clock and a Reply.
 * Every change to what a command does needs a new version, or replicas would diverge.
 */
import {
  flag,
  list,
  long,
  optional,
  struct,
  text,
  uint,
  union,
  utf8,
  type Field,
} from './fields.ts'
import type { Interval } from './keys.ts'
import type { KvLimits } from '../types.ts'

export const formatVersion = 1
export const origins = { server: 0, client: 1 } as const

export interface RangeConfig {
  readonly range: number
  readonly splitKeys: readonly string[]
  readonly limits: KvLimits
}

export type ServerCommand =
  | { readonly type: 'configure'; readonly config: RangeConfig }
  /** Advances the range's clock. `author` identifies the process that has read the clock. */
  | { readonly type: 'tick'; readonly clockMs: number; readonly author: number }
  | { readonly type: 'openSession'; readonly nonce: number }

/** Identifies a write in all its attempts. */
export interface CallId {
  /** The index of the entry that has opened the session. */
  readonly session: number
  /** Tells the session from one with the same index in a store that was founded again. */
  readonly nonce: number
  readonly serial: number
  /** The client no longer waits for the calls before this one. */
  readonly firstPending: number
}

/** `ttlMs` is 0 and `lease` is empty if the key does not expire. */
export interface Put {
  readonly type: 'put'
  readonly key: string
  readonly value: string
  readonly ttlMs: number
  readonly lease: string
}

export type Condition =
  | { readonly type: 'exists'; readonly key: string; readonly exists: boolean }
  | { readonly type: 'modified'; readonly key: string; readonly revision: number }
  | { readonly type: 'created'; readonly key: string; readonly revision: number }
  | { readonly type: 'value'; readonly key: string; readonly value: string }
  | { readonly type: 'lock'; readonly key: string; readonly token: number }

export type Operation =
  | Put
  | { readonly type: 'get'; readonly key: string }
  | { readonly type: 'delete'; readonly key: string }
  | ({ readonly type: 'deleteRange' } & Interval)

export interface Transaction {
  readonly type: 'transaction'
  readonly conditions: readonly Condition[]
  readonly success: readonly Operation[]
  readonly failure: readonly Operation[]
}

/** With a `lock`, the lease takes that lock or, if `waits`, joins its queue. */
export interface Grant {
  readonly type: 'grant'
  readonly lease: string
  readonly ttlMs: number
  readonly lock: string
  readonly owner: string
  readonly waits: boolean
}

export type Command =
  | Put
  | Transaction
  /** Deletes as many keys as one transaction may. */
  | ({ readonly type: 'deleteSome' } & Interval)
  | Grant
  | { readonly type: 'renew'; readonly lease: string }
  | { readonly type: 'revoke'; readonly lease: string }
  /** A `ttlMs` of 0 releases the lock. */
  | {
      readonly type: 'setLockTtl'
      readonly lock: string
      readonly owner: string
      readonly ttlMs: number
    }
  | {
      readonly type: 'reserve'
      readonly name: string
      readonly count: number
      readonly above: bigint
    }
  | { readonly type: 'closeSession' }

export type Query =
  | { readonly type: 'get'; readonly keys: readonly string[] }
  | ({ readonly type: 'scan'; readonly limit: number; readonly reverse: boolean } & Interval)
  | ({ readonly type: 'locks'; readonly limit: number } & Interval)

export const consistencies = ['quorum', 'lease', 'stale'] as const

export type Request =
  /** The command's bytes follow, and go into the log as they are. */
  | { readonly type: 'write' }
  | { readonly type: 'openSession'; readonly nonce: number }
  | { readonly type: 'read'; readonly consistency: number; readonly query: Query }
  /** Answered when there are changes after the revision, or without `watchProgress` after `pollMs`. */
  | ({ readonly type: 'watch'; readonly after: number } & Interval)
  /** Answered with the token when the lease holds the lock, or with 0 after `pollMs`. */
  | { readonly type: 'awaitLock'; readonly lock: string; readonly lease: string }
  | { readonly type: 'admin'; readonly json: string }

export const pollMs = 5000
export const serviceName = 'kv'

/** @format The name of a range's Raft group. */
export function groupOf(range: number): string {
  return `kv-${range}`
}

/** The JSON of an `admin` request. */
export type AdminRequest =
  | { readonly call: 'describe' | 'status' | 'takeSnapshot' }
  /** Asks for the chunks of a range in order, from 0. The client draws `id` for each copy. */
  | { readonly call: 'backup'; readonly id: string; readonly number: number }
  /**
   * Any client with watches sends this. It drops the watch requests with the ids `ended`. The answer
   * comes within `pollMs`, and is a revision up to which no unanswered watch of the connection in
   * this range has events.
   */
  | { readonly call: 'watchProgress'; readonly ended: readonly number[] }
  | { readonly call: 'changeMembers'; readonly change: object; readonly timeoutMs: number }
  | { readonly call: 'transfer'; readonly to: string | undefined; readonly timeoutMs: number }

/** The result of `describe`. */
export interface StoreDescription {
  readonly splitKeys: readonly string[]
  readonly addresses: readonly string[]
}

/** The result of `backup`. */
export interface BackupChunk {
  /** In base64. Undefined after the last chunk. */
  readonly data: string | undefined
  readonly summary: {
    readonly revision: number
    readonly keyCount: number
    readonly lockCount: number
  }
}

/** A version of a key. In the history, a `createRevision` of 0 marks a delete. */
export interface Item {
  readonly key: string
  readonly value: string
  readonly createRevision: number
  readonly modifyRevision: number
  readonly lease: string
}

/** On the range's clock. `ttlMs` is 0 without a lease, and `deadlineMs` until the next tick. */
export interface Timing {
  readonly ttlMs: number
  readonly deadlineMs: number
}

export type FoundItem = Omit<Item, 'lease'> & Timing

export interface FoundLock extends Timing {
  readonly name: string
  readonly owner: string
  readonly token: number
  readonly waiting: number
}

export const lockOutcomes = { done: 0, notLocked: 1, otherOwner: 2 } as const

export type Reply =
  | { readonly type: 'number'; readonly value: number }
  | { readonly type: 'long'; readonly value: bigint }
  | {
      readonly type: 'items'
      readonly revision: number
      readonly items: readonly (FoundItem | undefined)[]
      readonly hasMore: boolean
      readonly failedCondition: number | undefined
      readonly deleted: number
    }
  | { readonly type: 'locks'; readonly locks: readonly FoundLock[] }
  /** All selected events up to `revision`. */
  | { readonly type: 'events'; readonly revision: number; readonly events: readonly Item[] }
  | { readonly type: 'json'; readonly json: string }
  /** The state machine's decision, which is the same for every attempt. */
  | { readonly type: 'refused'; readonly code: string; readonly message: string }
  /** This attempt has had no effect, but an earlier one may have. */
  | { readonly type: 'failed'; readonly code: string; readonly message: string }
  | { readonly type: 'unknownSession' }
  | {
      readonly type: 'retry'
      readonly leader: string
      readonly mayTakeEffect: boolean
      readonly message: string
    }

export type ReplyOf<Type extends Reply['type']> = Extract<Reply, { type: Type }>

export function jsonReply(value: unknown): ReplyOf<'json'> {
  return { type: 'json', json: JSON.stringify(value) }
}

export const configField: Field<RangeConfig> = struct<RangeConfig>({
  range: uint,
  splitKeys: list(text),
  limits: struct<KvLimits>({
    maxKeyBytes: uint,
    maxValueBytes: uint,
    maxOperations: uint,
    maxScanBytes: uint,
    maxRangeBytes: uint,
    historyBytes: uint,
  }),
})

export const serverCommandField: Field<ServerCommand> = union<ServerCommand>({
  configure: { config: configField },
  tick: { clockMs: uint, author: uint },
  openSession: { nonce: uint },
})

export const callIdField: Field<CallId> = {
  write(output, id) {
    uint.write(output, id.session)
    uint.write(output, id.nonce)
    uint.write(output, id.serial)
    uint.write(output, id.firstPending)
  },
  read: (input) => ({
    session: uint.read(input),
    nonce: uint.read(input),
    serial: uint.read(input),
    firstPending: uint.read(input),
  }),
}

const put = { key: text, value: text, ttlMs: uint, lease: text }
const interval = { start: text, end: text }
const operations = list(
  union<Operation>({ put, get: { key: text }, delete: { key: text }, deleteRange: interval }),
)
const conditions = list(
  union<Condition>({
    exists: { key: text, exists: flag },
    modified: { key: text, revision: uint },
    created: { key: text, revision: uint },
    value: { key: text, value: text },
    lock: { key: text, token: uint },
  }),
)

const anyCommand = union<Command>({
  put,
  transaction: { conditions, success: operations, failure: operations },
  deleteSome: interval,
  grant: { lease: text, ttlMs: uint, lock: text, owner: text, waits: flag },
  renew: { lease: text },
  revoke: { lease: text },
  setLockTtl: { lock: text, owner: text, ttlMs: uint },
  reserve: { name: text, count: uint, above: long },
  closeSession: {},
})

/** A put has the tag 0. Its own code is faster than a struct, which looks up fields by name. */
export const commandField: Field<Command> = {
  write(output, command) {
    if (command.type !== 'put') return anyCommand.write(output, command)
    uint.write(output, 0)
    text.write(output, command.key)
    text.write(output, command.value)
    uint.write(output, command.ttlMs)
    text.write(output, command.lease)
  },
  read(input) {
    if (input.offset === input.end || input.bytes[input.offset] !== 0) return anyCommand.read(input)
    input.offset++
    const key = text.read(input)
    const value = text.read(input)
    return { type: 'put', key, value, ttlMs: uint.read(input), lease: text.read(input) }
  },
}

export const requestField: Field<Request> = union<Request>({
  write: {},
  openSession: { nonce: uint },
  read: {
    consistency: uint,
    query: union<Query>({
      get: { keys: list(text) },
      scan: { ...interval, limit: uint, reverse: flag },
      locks: { ...interval, limit: uint },
    }),
  },
  watch: { ...interval, after: uint },
  awaitLock: { lock: text, lease: text },
  admin: { json: utf8 },
})

const version = { key: text, value: text, createRevision: uint, modifyRevision: uint }
const timing = { ttlMs: uint, deadlineMs: uint }

/** An object literal takes less memory than the object that a struct builds field by field. */
export const itemField: Field<Item> = {
  ...struct<Item>({ ...version, lease: text }),
  read: (input) => ({
    key: text.read(input),
    value: text.read(input),
    createRevision: uint.read(input),
    modifyRevision: uint.read(input),
    lease: text.read(input),
  }),
}

export const replyField: Field<Reply> = union<Reply>({
  number: { value: uint },
  long: { value: long },
  items: {
    revision: uint,
    items: list(optional(struct<FoundItem>({ ...version, ...timing }))),
    hasMore: flag,
    failedCondition: optional(uint),
    deleted: uint,
  },
  locks: {
    locks: list(
      struct<FoundLock>({ name: text, owner: text, token: uint, waiting: uint, ...timing }),
    ),
  },
  events: { revision: uint, events: list(itemField) },
  json: { json: utf8 },
  refused: { code: text, message: utf8 },
  failed: { code: text, message: utf8 },
  unknownSession: {},
  retry: { leader: utf8, mayTakeEffect: flag, message: utf8 },
})

/** The size with which a key counts towards the limits. */
export function sizeOf(item: { readonly key: string; readonly value: string }): number {
  return item.key.length + item.value.length + 96
}
