/** The scheduler's only connection to the code of partitions. Its constructor takes one. */
import type { Visit } from '@settee/bolt/internal'
import type { Caller } from '@settee/kit/internal'
import type { WorkerApi } from '../protocol/worker-api.ts'
import type { PartitionPeers } from './partition-peers.ts'

/** The optional members matter only to partition 0, which has the main port. */
export interface Partitioning {
  /** The partition whose journal the scheduler writes to. */
  readonly index: number
  /** Returns undefined until the scheduler leads its partition. */
  findPeers(): PartitionPeers | undefined
  /** Called before the scheduler accepts clients. */
  prepare?(): Promise<void>
  onStarted?(): void
  onStopping?(): void
  /** Returns undefined while there is only one partition. */
  welcome?(worker: string, caller: Caller | undefined): Visit | undefined
  /** Like `welcome`, for a worker that the control plane itself represents. */
  connect?(worker: RepresentedWorker): WorkerSession | undefined
  /** Closes the connections that were accepted while there was only one partition. */
  disconnectClients?(): void
}

/** The members through which partition 0 is started and connected. A program may replace them. */
export type PartitionHooks = Required<
  Omit<Partitioning, 'index' | 'findPeers' | 'disconnectClients'>
>

export const noHooks: PartitionHooks = {
  async prepare() {},
  onStarted() {},
  onStopping() {},
  welcome: () => undefined,
  connect: () => undefined,
}

/** What the instance of the module `partition` supplies. */
export interface PartitionProvider {
  readonly partitioning: Omit<Partitioning, 'index' | 'disconnectClients'>
}

export interface RepresentedWorker {
  readonly worker: string
  readonly caller: Caller | undefined
  /** The worker is declared dead after this long without a request. */
  readonly silenceMs: number
}

/** All partitions as one scheduler. */
export interface WorkerSession {
  readonly api: WorkerApi
  partitionOf(token: number): number
  /** Asks the attempt's partition whether it still counts it as running on this worker. */
  holds(token: number): Promise<boolean>
  /** Stops polling. Unlike `leave`, it does not tell the partitions that the worker is gone. */
  detach(): void
  leave(): void
}

export const singlePartition: Partitioning = { index: 0, findPeers: () => undefined }
