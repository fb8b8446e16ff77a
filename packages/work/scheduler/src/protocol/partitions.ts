/**
 * The requests of a client to a scheduler that has partitions. Any node accepts any request and
 * forwards it, so a client that knows the routes only saves a hop.
 *
 *     routes ─► a connection to each leader ─► joinShare ─► pollShare ─► pollShare ─► …
 */
import { exchange } from '@settee/bolt/internal'
import type { Isolation } from '@settee/kit/internal'
import { list, oneOf, struct, text, uint } from '@settee/kit/internal/fields'
import { assignments, heldRuns, profile, withTickets } from './frames.ts'
import type { PartitionMap } from './partition-map.ts'
import { maxHandlers, maxHeld } from './worker-api.ts'
import type { Assignments, HeldRuns, Profile } from './worker-api.ts'

export const routesWaitMs = 5000
/** The response to a hello, if the scheduler has partitions. */
export const partitionsGreeting = 'partitions'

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

export interface ShareJoin {
  readonly partition: number
  /** A random number that identifies this request. */
  readonly joinId: number
  readonly profile: Profile
}

export interface SharePoll {
  readonly partition: number
  /**
   * The join that the partition has confirmed. Requests take different routes, so an earlier join
   * may arrive after it. The partition then responds that the worker must join again.
   */
  readonly joinId: number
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
  join(request: ShareJoin): Promise<readonly string[]>
  poll(request: SharePoll): Promise<ShareAssignments>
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
  joinShare: exchange(
    'joinShare',
    struct<ShareJoin>({ partition: uint, joinId: uint, profile }),
    list(text, maxHandlers),
  ),
  pollShare: exchange(
    'pollShare',
    struct<SharePoll>({
      partition: uint,
      joinId: uint,
      held: heldRuns,
      foreign,
      unnamed: list(uint, maxHeld),
    }),
    withTickets(
      struct<ShareAssignments>({
        assignments,
        suspects: list(struct({ token: uint, isolation })),
        names: list(struct({ token: uint, handler: text })),
      }),
      (one) => one.assignments,
    ),
  ),
}
