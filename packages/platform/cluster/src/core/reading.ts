/** Reads a shared journal and verifies its checksums. */
import { crc32c, isSetteeError, type SetteeError } from '@settee/kit/internal'
import { clusterError } from '../errors.ts'
import type { Batch, Engine, Position, LeaseView, ReadingEngine } from './engine.ts'

/** The newest position that a node knows to be durable. */
export interface DurablePosition extends Position {
  readonly history: number
  /** The checksum of the first batch of the leader that wrote this batch. */
  readonly term?: number
}

/** In place of the checkpoint while a restore writes the journals of further partitions. @format */
export const reservedCheckpoint = '{"format":0}'

/** The batch that follows `position`. */
export function nextBatch(position: Position, bytes: Uint8Array): Batch {
  return { number: position.number + 1, sum: crc32c(bytes, 0, bytes.length, position.sum), bytes }
}

/**
 * Reads the lease and checks that the journal still has the batch at `watermark`. If not, records
 * the loss in the database, so that a node with an older watermark cannot take over and continue
 * unaware of the loss.
 *
 * @param contradictsWatermark detects a loss from the checkpoint, in case the row of that batch has
 *   already been deleted.
 * @throws SETTEE_CLUSTER_COMMITS_LOST, or SETTEE_CLUSTER_OTHER_JOURNAL during a restore.
 */
export async function verify(
  engine: Engine,
  watermark: DurablePosition,
  contradictsWatermark?: (checkpoint: string, watermark: DurablePosition) => boolean,
): Promise<LeaseView> {
  const view = await engine.readLease(watermark.number)
  if (view.checkpoint === reservedCheckpoint) {
    throw clusterError(
      'SETTEE_CLUSTER_OTHER_JOURNAL',
      'a restore into this journal did not finish; run the same settee restore command again',
    )
  }
  const { history } = view
  const loss = view.loss || findLoss(view, watermark, contradictsWatermark)
  if (loss !== view.loss) {
    await engine.reportLoss(history, loss).catch((error: unknown) => {
      // An old primary waits for its former standby.
      if (isEngineUnavailable(error))
        error.message += `; it lacks commits (${loss}), which cannot be recorded there`
      throw error
    })
  }
  if (loss === '') return view
  throw clusterError(
    'SETTEE_CLUSTER_COMMITS_LOST',
    `the journal's database has lost commits (${loss}), as when an asynchronous standby is ` +
      'promoted or an older copy is restored; bring the former primary back, or continue ' +
      'without these decisions with ' +
      `--cluster.accept-loss ${history + 1} and then check "settee incidents"`,
  )
}

/**
 * Describes the commits that the journal lacks; returns an empty string if it has the watermark.
 * @param view was read with the watermark's batch number.
 */
export function findLoss(
  view: LeaseView,
  watermark: DurablePosition,
  contradictsWatermark?: (checkpoint: string, watermark: DurablePosition) => boolean,
): string {
  const { history, first, last } = view
  const hasDiverged =
    watermark.number >= first
      ? view.sum !== watermark.sum
      : contradictsWatermark?.(view.checkpoint, watermark)
  if (history > watermark.history || !hasDiverged) return ''
  const currentState = last < watermark.number ? `ends at ${last}` : 'has another one in its place'
  return `it had confirmed batch ${watermark.number}, and now ${currentState}`
}

/**
 * Passes the batches after `from` up to `last` to `onBatch`.
 * @throws SETTEE_CLUSTER_OUTDATED, SETTEE_CLUSTER_CORRUPT.
 */
export async function readBatches(
  engine: ReadingEngine,
  from: Position,
  last: number,
  onBatch: (batch: Batch) => void,
): Promise<void> {
  let position = from
  while (position.number < last) {
    const batches = await engine.read(position.number, last)
    if (batches.length === 0) throw await explainGap(engine, position)
    for (const batch of batches) {
      if (batch.sum !== nextBatch(position, batch.bytes).sum)
        throw await explainGap(engine, position)
      onBatch(batch)
      position = batch
    }
  }
}

async function explainGap(engine: ReadingEngine, { number, sum }: Position): Promise<Error> {
  const view = await engine.readLease(number)
  return view.sum === sum && view.last > number
    ? corrupt(`batch ${number + 1}`)
    : outdated(`batch ${number + 1} was dropped before this node had read it`)
}

export function corrupt(subject: string): Error {
  return clusterError(
    'SETTEE_CLUSTER_CORRUPT',
    `${subject} of the journal is missing or was altered; do not stop the nodes that are still running, ` +
      'and restore a backup into an empty database or new folders',
  )
}

export function outdated(message: string): SetteeError {
  return clusterError('SETTEE_CLUSTER_OUTDATED', message)
}

export function isEngineUnavailable(error: unknown): error is SetteeError {
  return isSetteeError(error, 'SETTEE_CLUSTER_ENGINE_AWAY')
}
