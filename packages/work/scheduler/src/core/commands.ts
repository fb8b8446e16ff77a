/**
 * The commands in the journal. They record decisions (which times, worker and pause), so a replay
 * needs no time zone data and gives the same state even in a release that would decide differently.
 *
 *     record   | at | steady ms | count | kind, its fields | kind, its fields | …
 */
import { remember } from '@settee/kit/internal'
import {
  flag,
  list,
  oneOf,
  struct,
  text,
  uint,
  type Field,
  type ValueOf,
} from '@settee/kit/internal/fields'
import { checkpoint } from '../protocol/durable.ts'
import { keying } from '../protocol/keys.ts'
import { payloadText } from '../protocol/payload-field.ts'
import { blockCommandFields } from './blocks/commands.ts'
import { evictionCommandFields } from './eviction/commands.ts'
import { eraseFields } from './erase.ts'
import { historyCommandFields, prepareRunFields } from '../histories/core/commands.ts'
import { newIds, type NewIds } from './kept-ids.ts'
import { defaultPolicy, defaultTiming, differenceOf } from './options.ts'
import { partitionCommandFields } from './partitions/commands.ts'
import { claimFields } from './permits/stored-claims.ts'
import { holderFields } from './permits/stored-holders.ts'
import { quotaUseFields } from './permits/stored-quotas.ts'
import { dismissFields } from './reports.ts'
import { causes, endings } from './state.ts'

/**
 * The maximum size of the timing cache and of the policy cache. Caching saves memory, because many
 * jobs have equal timings and policies.
 */
const maxCacheSize = 4096

/**
 * A field that is stored as JSON and contains only the values that differ from the defaults. New
 * options can therefore be added without a format change.
 */
function cachedJsonField<Value extends object>(
  defaults: Value,
  storedDefaults = defaults,
): Field<Value> & { share(value: Value): Value } {
  const cache = new Map<string, Value>()
  const textOf = (value: Value): string => JSON.stringify(differenceOf(value, storedDefaults))
  const valueOf = (json: string): Value => {
    if (cache.has(json)) return cache.get(json)!
    const value = { ...defaults, ...(JSON.parse(json) as Partial<Value>) }
    return remember(cache, maxCacheSize, json, value)
  }
  return {
    write: (writer, value) => text.write(writer, textOf(value)),
    read: (reader) => valueOf(text.read(reader)),
    share: (value) => valueOf(textOf(value)),
  }
}

export const timing = cachedJsonField(defaultTiming, { ...defaultTiming, window: undefined })
export const policy = cachedJsonField(defaultPolicy, {
  ...defaultPolicy,
  pastShards: undefined,
  heldAt: undefined,
  owner: undefined,
  hasHeaderKeys: undefined,
  limit: undefined as never,
  batch: undefined as never,
  hasOnFailure: undefined,
  schedule: undefined,
})
export const specFields = { timing, policy, payload: text, declared: text, edits: text }
const attempt = { run: uint, token: uint }
/** A `firing` of 0 means all firings of the job. */
const firings = { job: text, firing: uint }

/** An enqueue. An `at` of 0 means now. */
const callFields = {
  job: text,
  cause: oneOf(causes),
  key: text,
  payload: payloadText,
  trace: text,
  at: uint,
  priority: uint,
}
const call = struct(callFields)

/** New kinds are added at the end. */
const fields = {
  /** A command with a `version` applies only if the job has that version. */
  define: struct({ job: text, version: uint, ...specFields, cursor: uint, pauses: flag }),
  remove: struct({ job: text }),
  pause: struct({ job: text, isPaused: flag }),
  move: struct({ job: text, version: uint, cursor: uint, mayRewind: flag }),
  calendar: struct({ name: text, isRemoved: flag, except: list(text) }),
  fire: struct({
    job: text,
    version: uint,
    times: list(uint),
    mustQueue: flag,
    missedCount: uint,
    missedFrom: uint,
    missedTo: uint,
  }),
  call,
  due: struct({ firing: uint }),
  cancel: struct({ ...firings, isDeadOnly: flag }),
  retry: struct(firings),
  split: struct({ run: uint, homes: list(text) }),
  start: struct({ ...attempt, worker: text, silenceMs: uint }),
  timeout: struct(attempt),
  end: struct({
    ...attempt,
    ending: oneOf(endings),
    pauseMs: uint,
    text: payloadText,
    traceId: text,
  }),
  save: struct({ ...attempt, checkpoint }),
  signal: struct({ firing: uint, signalId: text, text, maxLength: uint }),
  /** Written only when a time fires again after the shard count of its job has changed. */
  reshard: struct({ firing: uint, shardCount: uint }),
  ...historyCommandFields,
  ...evictionCommandFields,
  erase: eraseFields,
  ...partitionCommandFields,
  /** Like `call`, but the other jobs of the family may use the id too; see call-ids.ts. */
  callSibling: call,
  dismiss: dismissFields,
  claim: claimFields,
  prepareRun: prepareRunFields,
  setAttributes: struct({ ...attempt, previous: uint, headers: text }),
  /** No command of its own: it precedes one that has `ids`. */
  withIds: newIds,
  /** Does nothing but store its `ids`. */
  keepIds: struct({}),
  useKeys: struct({ job: text }),
  callKeyed: struct({ ...callFields, keying }),
  /** Cancels the firings of a job that are deferred or waiting, but no call of `onFailure`. */
  cancelWaiting: struct({ job: text, isDeferred: flag }),
  holdLimits: holderFields,
  useQuota: quotaUseFields,
  pruneQuotas: struct({}),
  ...blockCommandFields,
}

export type Kind = Exclude<keyof typeof fields, 'withIds'>
type Contents = { [K in Kind]: ValueOf<(typeof fields)[K]> & { readonly ids?: NewIds } }
export type Content<K extends Kind> = Contents[K]

export interface Command<K extends Kind = Kind> {
  readonly kind: K
  readonly content: Content<K>
}

/** Writes a decision to the journal. */
export type Decide = <K extends Kind>(kind: K, content: Content<K>) => void

const kinds = oneOf(Object.keys(fields) as (keyof typeof fields)[])

const command: Field<Command> = {
  write(writer, { kind, content }) {
    const field: Field<unknown> = fields[kind]
    if (content.ids !== undefined) {
      kinds.write(writer, 'withIds')
      newIds.write(writer, content.ids)
    }
    kinds.write(writer, kind)
    field.write(writer, content)
  },
  read(reader) {
    const kind = kinds.read(reader)
    if (kind !== 'withIds') return { kind, content: fields[kind].read(reader) }
    const ids = newIds.read(reader)
    const next = command.read(reader)
    return { kind: next.kind, content: { ...next.content, ids } }
  },
}

export const journalRecord = struct({ at: uint, steadyMs: uint, commands: list(command) })
export type JournalRecord = ValueOf<typeof journalRecord>
