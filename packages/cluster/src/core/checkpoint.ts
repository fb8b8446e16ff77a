/**
 * A checkpoint is the state of all streams after one batch.
 *
 *     write the parts ─► a beat names it in the lease ─► drop what is older than the one before
 *
 * So what the lease names is whole, and a node that is reading the one before can end that.
 */
import { crc32c, refuseNewerVersion } from '@settee/kit'
import { newerFormatError, newerRelease } from '../errors.ts'
import type { Engine, Mark, SnapshotKey } from './engine.ts'
import { corrupt, outdated, type Testimony } from './reading.ts'

export interface Snapshot extends SnapshotKey {
  /** The last record of the stream that it holds. */
  readonly index: number
  readonly sizeBytes: number
  readonly sum: number
}

export interface Checkpoint extends Mark {
  /** Of the streams that have records; a quiet one keeps that of an earlier checkpoint. */
  readonly snapshots: readonly Snapshot[]
  /** The first batches of the last leaders, the oldest first. */
  readonly terms?: readonly Mark[]
}

const format = 1
const partBytes = 2 ** 20
/** Rows that one statement deletes. */
const sliceCount = 1000

export function encodeCheckpoint({ number, sum, snapshots, terms }: Checkpoint): string {
  return JSON.stringify({ format, number, sum, snapshots, terms })
}

/** @throws SETTEE_CLUSTER_NEWER_RELEASE. */
export function decodeCheckpoint(text: string): Checkpoint {
  if (text === '') return { number: 0, sum: 0, snapshots: [] }
  const { format: written, ...checkpoint } = JSON.parse(text) as Checkpoint & { format: number }
  refuseNewerVersion('the checkpoint in the table settee_lease', written, format, newerFormatError)
  if (written !== format) throw newerRelease(`the checkpoint has the format ${written}`)
  return checkpoint
}

/**
 * Whether the journal had another leader's batch in the place of the known one. So a loss is noticed
 * also by a node that comes back after the rows are gone: no leader writes one place in two ways.
 */
export function contradicts(checkpoint: string, known: Testimony): boolean {
  const term = decodeCheckpoint(checkpoint).terms?.findLast(({ number }) => number <= known.number)
  return term !== undefined && term.sum !== known.term
}

export async function writeSnapshot(
  engine: Engine,
  key: Omit<Snapshot, 'sizeBytes' | 'sum'>,
  bytes: Uint8Array,
): Promise<Snapshot> {
  let sum = 0
  for (let at = 0; at < bytes.length; at += partBytes) {
    const part = bytes.subarray(at, at + partBytes)
    sum = crc32c(part, 0, part.length, sum)
    await engine.writePart(key, at / partBytes, part)
  }
  return { ...key, sizeBytes: bytes.length, sum }
}

/** @throws SETTEE_CLUSTER_OUTDATED when it was dropped meanwhile, SETTEE_CLUSTER_CORRUPT. */
export async function readSnapshot(engine: Engine, snapshot: Snapshot): Promise<Uint8Array> {
  const { stream, number, sizeBytes } = snapshot
  const bytes = new Uint8Array(sizeBytes)
  for (let at = 0; at < sizeBytes; at += partBytes) {
    const part = await engine.readPart(snapshot, at / partBytes)
    bytes.set(part?.subarray(0, sizeBytes - at) ?? [], at)
  }
  if (crc32c(bytes, 0, sizeBytes) === snapshot.sum) return bytes
  const { snapshots } = decodeCheckpoint((await engine.look(number)).checkpoint)
  throw snapshots.some((one) => one.stream === stream && one.number === number)
    ? corrupt(`the snapshot of ${stream}`)
    : outdated(`the snapshot of ${stream} was dropped while this node read it`)
}

/**
 * Also what an earlier leader has left half written, or half dropped. Nothing unless this connection
 * finds `successor` in force: a database that has lost commits may need the old rows again.
 */
export async function dropBefore(
  engine: Engine,
  { number, snapshots }: Checkpoint,
  successor: string,
): Promise<void> {
  const sight = await engine.look(number)
  if (sight.checkpoint !== successor) return
  for (const snapshot of snapshots) await engine.dropSnapshots(snapshot)
  for (let { first } = sight; first < number; first += sliceCount) {
    await engine.dropBatches(Math.min(first + sliceCount, number))
  }
}
