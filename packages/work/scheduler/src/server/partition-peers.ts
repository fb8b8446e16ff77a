/** What the modules of one partition can ask of all partitions, their own included. */
export interface PartitionPeers {
  readonly index: number
  readonly count: number
  /**
   * Calls a handler from `Scheduler.services` at the leader of a partition. The request and the
   * response may be copied as JSON. Rejects with the handler's error, with SETTEE_JOB_BUSY if the
   * request was not sent, or with SETTEE_JOB_UNCONFIRMED.
   */
  call<Response>(partition: number, service: string, request: unknown): Promise<Response>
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
