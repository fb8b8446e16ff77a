/**
 * A checkpoint is the state of all streams after one batch.
 *
 *     write the parts ─► a beat stores it in the lease ─► drop rows before the previous one
 *
 * So the checkpoint in the lease is always complete, and a node that is reading the previous one
 * can finish.
 */
import { crc32c, refuseNewerVersion } from '@settee/kit/internal'
import { newerFormatError, newerRelease } from '../errors.ts'
import type { CheckpointEngine, Engine, Position, ReadingEngine, SnapshotKey } from './engine.ts'
import { corrupt, outdated, type DurablePosition } from './reading.ts'

export interface Snapshot extends SnapshotKey {
  /** The index of the stream's last record that the snapshot includes. */
  readonly index: number
  readonly sizeBytes: number
  readonly sum: number
}

export interface Checkpoint extends Position {
  /**
   * One snapshot for each stream that has records. An unchanged stream keeps its snapshot from an
   * earlier checkpoint.
   */
  readonly snapshots: readonly Snapshot[]
  /** The first batch of each recent leader, oldest first. */
  readonly terms?: readonly Position[]
}

const format = 1
const partBytes = 2 ** 20
/** The maximum number of rows that one statement deletes. */
const rowsPerDelete = 1000

export function encodeCheckpoint({ number, sum, snapshots, terms }: Checkpoint): string {
  return JSON.stringify({ format, number, sum, snapshots, terms })
}

/** @throws SETTEE_CLUSTER_NEWER_RELEASE. */
export function decodeCheckpoint(text: string): Checkpoint {
  if (text === '') return { number: 0, sum: 0, snapshots: [] }
  const { format: storedFormat, ...checkpoint } = JSON.parse(text) as Checkpoint & {
    format: number
  }
  refuseNewerVersion(
    'the checkpoint of the journal (table settee_lease or Raft log)',
    storedFormat,
    format,
    newerFormatError,
  )
  if (storedFormat !== format) throw newerRelease(`the checkpoint has the format ${storedFormat}`)
  return checkpoint
}

/**
 * Whether the checkpoint shows that a different leader wrote the batch at the watermark's position.
 * A leader never writes two different batches with the same number, so comparing the leaders
 * detects lost commits even after the batch rows were deleted.
 */
export function contradictsWatermark(checkpoint: string, watermark: DurablePosition): boolean {
  const term = decodeCheckpoint(checkpoint).terms?.findLast(
    ({ number }) => number <= watermark.number,
  )
  return term !== undefined && term.sum !== watermark.term
}

export async function writeSnapshot(
  engine: Pick<Engine, 'writePart'>,
  key: Omit<Snapshot, 'sizeBytes' | 'sum'>,
  bytes: Uint8Array,
): Promise<Snapshot> {
  let sum = 0
  for (let offset = 0; offset < bytes.length; offset += partBytes) {
    const part = bytes.subarray(offset, offset + partBytes)
    sum = crc32c(part, 0, part.length, sum)
    await engine.writePart(key, offset / partBytes, part)
  }
  return { ...key, sizeBytes: bytes.length, sum }
}

/**
 * @throws SETTEE_CLUSTER_OUTDATED if the snapshot was deleted during the read;
 *   SETTEE_CLUSTER_CORRUPT.
 */
export async function readSnapshot(engine: ReadingEngine, snapshot: Snapshot): Promise<Uint8Array> {
  const { stream, number, sizeBytes } = snapshot
  const bytes = new Uint8Array(sizeBytes)
  for (let offset = 0; offset < sizeBytes; offset += partBytes) {
    const part = await engine.readPart(snapshot, offset / partBytes)
    bytes.set(part?.subarray(0, sizeBytes - offset) ?? [], offset)
  }
  if (crc32c(bytes, 0, sizeBytes) === snapshot.sum) return bytes
  const { snapshots } = decodeCheckpoint((await engine.readLease(number)).checkpoint)
  throw snapshots.some((one) => one.stream === stream && one.number === number)
    ? corrupt(`the snapshot of ${stream}`)
    : outdated(`the snapshot of ${stream} was dropped while this node read it`)
}

/**
 * Deletes the rows that precede a checkpoint, including rows that an earlier leader left half
 * written or half deleted. Does nothing unless this connection sees `successor` as the current
 * checkpoint, because a database that has lost commits may need the old rows again.
 */
export async function dropBefore(
  engine: CheckpointEngine,
  { number, snapshots }: Checkpoint,
  successor: string,
): Promise<void> {
  const view = await engine.readLease(number)
  if (view.checkpoint !== successor) return
  for (const snapshot of snapshots) await engine.dropSnapshots(snapshot)
  for (let { first } = view; first < number; first += rowsPerDelete) {
    await engine.dropBatches(Math.min(first + rowsPerDelete, number))
  }
}
