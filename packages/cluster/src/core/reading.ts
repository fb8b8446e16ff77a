/** Reads a shared journal, and takes nothing on trust. */
import { crc32c, isSetteeError, type SetteeError } from '@settee/kit'
import { clusterError } from '../errors.ts'
import type { Batch, Engine, Mark, Sight } from './engine.ts'

/** What a node knows to have been durable. */
export interface Testimony extends Mark {
  readonly history: number
  /** The sum of the first batch of the leader that wrote this one. */
  readonly term?: number
}

/** The batch that follows `mark`. */
export function batchBehind(mark: Mark, bytes: Uint8Array): Batch {
  return { number: mark.number + 1, sum: crc32c(bytes, 0, bytes.length, mark.sum), bytes }
}

/**
 * Looks at the journal. If that lacks what was durable, all nodes are told through it: one that knows
 * less would else take over and go on.
 *
 * @param contradicts judges by the checkpoint, when the known batch was dropped.
 * @throws SETTEE_CLUSTER_COMMITS_LOST.
 */
export async function verify(
  engine: Engine,
  known: Testimony,
  contradicts?: (checkpoint: string, known: Testimony) => boolean,
): Promise<Sight> {
  const sight = await engine.look(known.number)
  const { history, first, last } = sight
  let { loss } = sight
  const differs =
    known.number >= first ? sight.sum !== known.sum : contradicts?.(sight.checkpoint, known)
  if (loss === '' && history <= known.history && differs) {
    const found = last < known.number ? `ends at ${last}` : 'has another one in its place'
    loss = `it had confirmed batch ${known.number}, and now ${found}`
    await engine.reportLoss(history, loss)
  }
  if (loss === '') return sight
  throw clusterError(
    'SETTEE_CLUSTER_COMMITS_LOST',
    `the journal's database has lost commits (${loss}), as when an asynchronous standby is ` +
      'promoted; bring the former primary back, or go on without these decisions with ' +
      `--cluster.accept-loss ${history + 1} and then look at "settee needs"`,
  )
}

/** Hands over the batches behind `from` up to `last`. @throws SETTEE_CLUSTER_OUTDATED, _CORRUPT. */
export async function readBatches(
  engine: Engine,
  from: Mark,
  last: number,
  take: (batch: Batch) => void,
): Promise<void> {
  let mark = from
  while (mark.number < last) {
    const batches = await engine.read(mark.number, last)
    if (batches.length === 0) throw await explainGap(engine, mark)
    for (const batch of batches) {
      if (batch.sum !== batchBehind(mark, batch.bytes).sum) throw await explainGap(engine, mark)
      take(batch)
      mark = batch
    }
  }
}

async function explainGap(engine: Engine, { number, sum }: Mark): Promise<Error> {
  const sight = await engine.look(number)
  return sight.sum === sum && sight.last > number
    ? corrupt(`batch ${number + 1}`)
    : outdated(`batch ${number + 1} was dropped before this node had read it`)
}

export function corrupt(what: string): Error {
  return clusterError(
    'SETTEE_CLUSTER_CORRUPT',
    `${what} of the journal is missing, or not as it was written; leave the nodes running that do, ` +
      'and restore a backup into an empty database',
  )
}

export function outdated(why: string): SetteeError {
  return clusterError('SETTEE_CLUSTER_OUTDATED', why)
}

export function isEngineAway(error: unknown): error is SetteeError {
  return isSetteeError(error, 'SETTEE_CLUSTER_ENGINE_AWAY')
}
