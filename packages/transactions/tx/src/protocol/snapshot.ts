/**
 * How a reader of several shards gets a common snapshot (core/commit-pauses.ts). @format
 *
 *     GlobalStatus        extraData is `settee:snapshot JSON`, a {@link SnapshotRequest}
 *     GlobalStatusResult  Failed with `settee:snapshot JSON`, a {@link SnapshotResponse}
 *
 * Any other coordinator responds with a plain status.
 */
import { parseFields } from './json-fields.ts'

const prefix = 'settee:snapshot '
const [shardPrefix, holdPrefix] = ['dbproxy:', 'dbproxy-commit:']

export interface PauseRequest {
  readonly kind: 'pause'
  readonly ruleSet: string
  readonly shards: readonly string[]
  /** Longest wait for the pause, in ms. */
  readonly waitMs: number
  /** How long the reader may delay a commit, in ms. */
  readonly holdMs: number
}

export type SnapshotRequest =
  | PauseRequest
  | { readonly kind: 'resume'; readonly ruleSet: string; readonly pauseId: string }
  | { readonly kind: 'idle'; readonly ruleSet: string }

export interface SnapshotResponse {
  /** `pause`: the pause has begun. `resume`: it has lasted until now. */
  readonly pauseId?: string
  /** `pause`: the xid of a transaction that has not finished in time. */
  readonly blockingXid?: string
  /** `idle`: for how long no transaction has been visible in part, in ms. */
  readonly idleMs?: number
}

export function encodeSnapshotMessage(message: SnapshotRequest | SnapshotResponse): string {
  return prefix + JSON.stringify(message)
}

/** Returns undefined for any other text, and for a malformed request. */
export function decodeSnapshotRequest(extraData: string): SnapshotRequest | undefined {
  if (!extraData.startsWith(prefix)) return undefined
  const { kind, ruleSet, shards, waitMs, holdMs, pauseId } = parseFields(
    extraData.slice(prefix.length),
  )
  if (typeof ruleSet !== 'string') return undefined
  if (kind === 'idle') return { kind, ruleSet }
  if (kind === 'resume' && typeof pauseId === 'string') return { kind, ruleSet, pauseId }
  if (kind !== 'pause' || typeof waitMs !== 'number' || typeof holdMs !== 'number') return undefined
  if (!Array.isArray(shards) || shards.length === 0) return undefined
  return { kind, ruleSet, shards: shards.map(String), waitMs, holdMs }
}

export function decodeSnapshotResponse(message: string): SnapshotResponse | undefined {
  return message.startsWith(prefix) ? parseFields(message.slice(prefix.length)) : undefined
}

/** The resource of a shard's XA branches. */
export function shardResourceId(ruleSet: string, shard: string): string {
  return `${shardPrefix}${ruleSet}/${shard}`
}

/**
 * The resource of a commit hold: an empty TCC branch that registers before a local transaction
 * becomes branches on several shards, and reports its success afterwards.
 */
export function commitHoldResourceId(ruleSet: string): string {
  return holdPrefix + ruleSet
}

export function ruleSetOfShard(resourceId: string): string | undefined {
  if (!resourceId.startsWith(shardPrefix)) return undefined
  return resourceId.slice(shardPrefix.length, resourceId.indexOf('/'))
}

export function ruleSetOfCommitHold(resourceId: string): string | undefined {
  return resourceId.startsWith(holdPrefix) ? resourceId.slice(holdPrefix.length) : undefined
}
