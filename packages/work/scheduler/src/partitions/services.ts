/** The calls between partitions. Requests and responses are copied as JSON, and may be repeated. */
import type { Caller } from '@settee/kit/internal'
import type { Content } from '../core/commands.ts'
import type { Envelope } from '../core/partitions/commands.ts'
import type { Layout } from '../core/partitions/layout.ts'
import type { Settled } from '../core/partitions/messages.ts'
import type { PartitionReport } from '../core/partitions/revise.ts'
import type { Reply } from '../histories/protocol/history.ts'
import type { ModuleIncident } from '../server/shared-incidents.ts'

/** The connection of a client to one node. */
export interface Session {
  readonly id: string
  /** The id from the client's hello, which is the same on all its connections. */
  readonly worker: string
  readonly caller: Caller | undefined
  /** Replaces `--job.worker-timeout` for this worker. */
  readonly silenceMs?: number
}

/** A job as partition 0 has defined it, without its schedule. */
export interface Definition extends Pick<
  Content<'define'>,
  'job' | 'policy' | 'payload' | 'declared' | 'edits'
> {
  readonly isPaused: boolean
}

export interface SyncRequest {
  /** Empty until partition 0 has stored the id of this partition's journal. */
  readonly journalId: string
  /** Omitted if the partition has reported this version. */
  readonly update?:
    | { readonly layout: Layout; readonly definitions: readonly Definition[] }
    | undefined
}

export interface PartitionStatus {
  /** By module. */
  readonly incidents: Readonly<Record<string, ModuleIncident[]>>
  readonly gauges: Readonly<Record<string, number>>
  readonly outboxSize: number
}

/** `hops` counts how often a request was forwarded to the partition of its id. */
export interface Services {
  client(request: { session: Session; name: string; request: unknown; hops: number }): unknown
  leave(session: Session): void
  holdsRun(request: { worker: string; token: number }): boolean
  /** Calls a handler from `Scheduler.services`. */
  module(request: { name: string; request: unknown }): unknown
  readStatus(request: object): PartitionStatus
  locate(request: { job: string; id: string; hops: number }): number
  /** This and the next one are refused as busy until the partition has layout `version`. */
  holds(request: { job: string; id: string; version: number }): {
    isHeld: boolean
    settled: Settled[]
  }
  /** Returns whether the partition has a firing of an ordinary job, and then holds its id again. */
  recallId(request: { job: string; id: string }): boolean
  /** Returns the base64 of the fingerprints of the ids in the slots of the partition `owner`. */
  listIds(request: { owner: number; version: number }): {
    version: number
    fingerprints: string
    settled: Settled[]
  }
  sync(request: SyncRequest): PartitionReport
  /** Returns the reply to each message, or null. All messages have the same target. */
  deliver(request: { from: number; envelopes: readonly Envelope[]; hops: number }): (Reply | null)[]
  listUnsettled(request: object): Omit<Settled, 'from'>
  /** Only partition 0 stages texts for clients. */
  readStaged(request: { job: string; text: string }): string | undefined
  unstage(request: { job: string; stageId: string }): void
}

export type ServiceHandlers<Offered = Services> = {
  readonly [Name in keyof Offered]: Offered[Name] extends (request: infer Request) => infer Response
    ? (request: Request) => Response | Promise<Response>
    : never
}

/**
 * Calls the leader of a partition. Rejects with the partition's error, with SETTEE_JOB_BUSY if the
 * request was not sent, or with SETTEE_JOB_UNCONFIRMED.
 */
export type CallPartition<Offered = Services> = <Name extends keyof Offered & string>(
  partition: number,
  name: Name,
  request: Offered[Name] extends (request: infer Request) => unknown ? Request : never,
) => Promise<Offered[Name] extends (request: never) => infer Response ? Response : never>
