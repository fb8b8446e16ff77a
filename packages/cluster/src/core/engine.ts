/**
 * What a journal needs of a database. Each call is atomic, and resolves when it is as durable as the
 * database can make it. One that rejects with SETTEE_CLUSTER_ENGINE_AWAY is in doubt: it may have had
 * its effect, or have it later. A connection that was lost fails at least one call.
 */

/** A place in the journal: a batch, and the checksum of all batches up to it. */
export interface Mark {
  readonly number: number
  readonly sum: number
}

/** Records of any streams that were written together. Batch 0 is empty, with the sum 0. */
export interface Batch extends Mark {
  readonly bytes: Uint8Array
}

/** Who may write. Epochs alone would not do: a database that loses commits gives one twice. */
export interface Fence {
  readonly epoch: number
  /** The id of a node; empty when nobody leads. */
  readonly leader: string
}

/** The lease and the extent of the log, at one instant. */
export interface Sight extends Fence {
  /** Of the leader. */
  readonly address: string
  readonly beat: number
  /** A batch that the leader knows to be durable. */
  readonly acknowledged: number
  /** See `Checkpoint`; empty before the first. */
  readonly checkpoint: string
  /** How many losses people have accepted. */
  readonly history: number
  /** What a node has found lost, until that is accepted; else empty. */
  readonly loss: string
  readonly first: number
  readonly last: number
  /** Of the batch that was asked for; undefined when it is not there. */
  readonly sum: number | undefined
}

/** Names one snapshot. */
export interface SnapshotKey {
  readonly stream: string
  /** The batch after which it was taken, and the epoch in which. */
  readonly number: number
  readonly epoch: number
}

export interface Engine {
  /** Makes tables, lease and batch 0 unless they are there, and gives the secret that holds. */
  prepare(secret: string): Promise<string>
  look(number: number): Promise<Sight>
  /** The batches behind `after` up to `last`, or the first of them. */
  read(after: number, last: number): Promise<readonly Batch[]>
  /** Takes the next epoch, if fence and beat are as seen. Waits for an append that is under way. */
  claim(seen: Sight, leader: string, address: string): Promise<boolean>
  /** False unless the fence holds and the batch before it is there. */
  append(fence: Fence, batch: Batch): Promise<boolean>
  /** False unless the fence holds and batch `acknowledged` is there. */
  beat(fence: Fence, acknowledged: number, checkpoint: string): Promise<boolean>
  /** If the fence holds, nobody leads any more. */
  resign(fence: Fence): Promise<void>
  /** Unless the history is another or has its loss: keeps the sentence, and nobody leads any more. */
  reportLoss(history: number, loss: string): Promise<void>
  /** If that history has a loss, begins the next. */
  acceptLoss(history: number): Promise<void>
  writePart(key: SnapshotKey, part: number, bytes: Uint8Array): Promise<void>
  readPart(key: SnapshotKey, part: number): Promise<Uint8Array | undefined>
  /** Deletes the snapshots of the stream that are of earlier batches. */
  dropSnapshots(before: SnapshotKey): Promise<void>
  dropBatches(before: number): Promise<void>
  /** Calls that are under way reject, and so do later ones. */
  close(): void
}
