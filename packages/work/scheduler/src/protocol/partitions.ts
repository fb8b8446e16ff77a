/**
 * The requests of a client to a scheduler that has partitions. Any node accepts any request and
 * forwards it, so a client that knows the routes only saves a hop.
 *
 *     routes ─► a connection to each leader ─► joinShare ─► pollShare ─► pollShare ─► …
 */
import { exchange } from '@settee/bolt/internal'
import { hash32, type Isolation } from '@settee/kit/internal'
import { list, oneOf, struct, text, uint } from '@settee/kit/internal/fields'
import { assignments, heldRuns, profile } from './frames.ts'
import { maxHandlers, maxHeld } from './worker-api.ts'
import type { Assignments, HeldRuns, Profile } from './worker-api.ts'

export const maxPartitions = 64
export const slotCount = 1024
export const routesWaitMs = 5000
/** The response to a hello, if the scheduler has partitions. */
export const partitionsGreeting = 'partitions'

/** Where new work goes. */
export interface PartitionMap {
  readonly count: number
  /** Tokens up to this one were issued before there were partitions. */
  readonly lastEarlyToken: number
  /** The partition of each slot. Empty while partition 0 has all of them. */
  readonly slots: readonly number[]
  /** The families that are spread by id; see {@link familyOf}. Partition 0 has all others. */
  readonly spread: ReadonlySet<string>
}

export interface Routes extends Omit<PartitionMap, 'spread'> {
  /** Changes whenever another field does. */
  readonly stamp: string
  readonly spread: readonly string[]
  /** The address of each partition's leader. If it is empty, the client uses its first connection. */
  readonly addresses: readonly string[]
}

/** The runs that a worker has from other partitions. They count towards its limits. */
export interface ForeignLoad {
  readonly total: number
  readonly handlers: readonly { readonly name: string; readonly count: number }[]
}

export interface SharePoll {
  readonly partition: number
  readonly held: HeldRuns
  readonly foreign: ForeignLoad
  /** The tokens whose handlers the client does not know. */
  readonly unnamed: readonly number[]
}

export interface ShareAssignments {
  readonly assignments: Assignments
  /** The starts whose previous attempt was lost with its worker. */
  readonly suspects: readonly { readonly token: number; readonly isolation: Isolation }[]
  readonly names: readonly { readonly token: number; readonly handler: string }[]
}

/** A worker's join and poll at one partition. */
export interface ShareApi {
  join(partition: number, profile: Profile): Promise<readonly string[]>
  poll(request: SharePoll): Promise<ShareAssignments>
}

/** All versions of a saga or workflow are one family, because they share their ids. */
export function familyOf(job: string): string {
  return job.slice(0, job.indexOf('@') + 1) || job
}

/**
 * @param name the `callName` of a firing. The hash is the first word by which the scheduler
 *   remembers an id, so the slot of a remembered id is known without its name. @format
 */
export function slotOf(name: string): number {
  return slotOfWord(hash32(name, 5))
}

export function slotOfWord(word: number): number {
  return (word >>> 8) % slotCount
}

/** An id that is older than the map may be in another partition, to which this one forwards. */
export function partitionOfId({ slots, spread }: PartitionMap, job: string, id: string): number {
  const family = familyOf(job)
  return spread.has(family) ? (slots[slotOf(`${family}/${id}`)] ?? 0) : 0
}

export function partitionOfToken({ lastEarlyToken }: PartitionMap, token: number): number {
  return token <= lastEarlyToken ? 0 : token % maxPartitions
}

// prettier-ignore
const routes = struct<Routes>({
  stamp: text, count: uint, lastEarlyToken: uint, slots: list(uint), spread: list(text), addresses: list(text),
})
const foreign = struct<ForeignLoad>({
  total: uint,
  handlers: list(struct({ name: text, count: uint }), maxHandlers),
})
const isolation = oneOf<Isolation>(['none', 'apart', 'alone'])

export const partitionExchanges = {
  /** The request is the stamp that the client has. The response waits until it differs. */
  routes: exchange('routes', text, routes),
  joinShare: exchange('joinShare', struct({ partition: uint, profile }), list(text, maxHandlers)),
  pollShare: exchange(
    'pollShare',
    struct<SharePoll>({ partition: uint, held: heldRuns, foreign, unnamed: list(uint, maxHeld) }),
    struct<ShareAssignments>({
      assignments,
      suspects: list(struct({ token: uint, isolation })),
      names: list(struct({ token: uint, handler: text })),
    }),
  ),
}
