/** What the modules of one partition can ask of all partitions, their own included. */
import type { AddIncidents } from './shared-incidents.ts'

/** The service by which the job API of partition 0 reaches the others. */
export const adminService = 'job.admin'

export interface PartitionAnswers<Response> {
  /** By rising partition. */
  readonly answers: readonly { readonly partition: number; readonly response: Response }[]
  /** The partitions that are away or busy, or whose answer was lost. */
  readonly missing: readonly { readonly partition: number; readonly message: string }[]
}

export interface PartitionPeers {
  readonly index: number
  readonly count: number
  /** The partitions below this number may have work. The others are still being created. */
  readonly ownerCount: number
  /**
   * Calls a handler from `Scheduler.services` at the leader of a partition. The request and the
   * response may be copied as JSON. Rejects with the handler's error, with SETTEE_JOB_BUSY if the
   * request was not sent, or with SETTEE_JOB_UNCONFIRMED.
   */
  call<Response>(partition: number, service: string, request: unknown): Promise<Response>
  /**
   * Calls a handler in every partition that may have work, or in the given ones. Rejects with a
   * handler's error only if that is not retryable.
   */
  callEach<Response>(
    service: string,
    request: unknown,
    partitions?: readonly number[],
  ): Promise<PartitionAnswers<Response>>
  /** Like {@link callEach}, but rejects with SETTEE_JOB_BUSY and names the missing partitions. */
  callAll<Response>(
    service: string,
    request: unknown,
    partitions?: readonly number[],
  ): Promise<Response[]>
  /** The sum of a gauge in the further partitions. Modules use `shareGauges` instead. */
  sumGauge(name: string): number
  /** Modules use `shareIncidents` instead. */
  readonly addIncidents: AddIncidents
  /**
   * Returns the partition that holds an id or would take it. If that changes before the next
   * command, the command is refused with SETTEE_JOB_BUSY.
   */
  locate(job: string, id: string): Promise<number>
  /** Returns every partition whose archive may have the id, the present owner first. */
  listOwners(job: string, id: string): number[]
  /**
   * In partition 0: waits a few seconds for all partitions to get the current job definitions, and
   * returns those that have not.
   */
  waitForDefinitions(): Promise<number[]>
}
