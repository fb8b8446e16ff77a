/** What the code of limits needs from the scheduler, and its calls between partitions. */
import type { Clock } from '@settee/kit/internal'
import type { ClaimReport } from '../../core/permits/arbiter.ts'
import { jobError } from '../../errors.ts'
import type { Eviction } from '../eviction/eviction.ts'
import type { PartitionPeers } from '../partition-peers.ts'
import type { SchedulerCore } from '../scheduler-core.ts'

export interface PermitHost extends SchedulerCore {
  readonly clock: Clock
  readonly eviction: Pick<Eviction, 'recallById'>
  readonly services: Map<string, (request: never) => unknown>
  readonly peers: PartitionPeers | undefined
  readonly isSecondary: boolean
  readonly isRunning: boolean
  readonly limits: SchedulerCore['limits'] & { readonly silenceMs: number }
  readonly hasFormatVersion: (version: number) => boolean
}

export interface SessionReport extends ClaimReport {
  readonly partition: number
  readonly session: string
  /** Counts the reports of the session from 1, because a call may be repeated. */
  readonly sequence: number
}

/** @format */
export interface PermitServices {
  /** Returns the id of a new session, which replaces the partition's earlier one. */
  'limit.open': (request: { readonly partition: number }) => Promise<string>
  /** Returns the ids of the claims that have a new offer. */
  'limit.report': (report: SessionReport) => Promise<number[]>
  /** Asks a partition for a report. */
  'limit.prompt': (request: object) => void
}

export async function callService<Name extends keyof PermitServices>(
  { peers }: PermitHost,
  partition: number,
  name: Name,
  request: Parameters<PermitServices[Name]>[0],
): Promise<Awaited<ReturnType<PermitServices[Name]>>> {
  if (peers === undefined) throw jobError('SETTEE_JOB_BUSY', 'the partitions have not started yet')
  return peers.call<never>(partition, name, request)
}
