/** Copies a whole journal out of an engine, or into an empty one. */
import { JournalCut, unpack } from '@settee/journal/internal'
import { decodeCheckpoint, encodeCheckpoint } from '../../core/checkpoint.ts'
import { readSnapshot, writeSnapshot } from '../../core/checkpoint.ts'
import type { Engine, Fence, LeaseView, Position } from '../../core/engine.ts'
import { nextBatch, readBatches, verify, type DurablePosition } from '../../core/reading.ts'
import { clusterError } from '../../errors.ts'
import { beginBatch, decodeRecords, encodeRecord } from '../../protocol/batch.ts'

const startPosition: Position = { number: 0, sum: 0 }
/** The fence of a journal that has never had a leader. */
const firstFence: Fence = { epoch: 0, leader: '' }

/**
 * Reads the whole journal, including the last batch: a leader may have acknowledged that batch to
 * its clients just before it was killed.
 *
 * @throws SETTEE_CLUSTER_OUTDATED if a checkpoint has deleted rows before they were read, and any
 *   error that a node can throw when it starts.
 */
export async function readCut(engine: Engine, watermark?: DurablePosition): Promise<JournalCut> {
  return readRows(engine, await verify(engine, watermark ?? { ...startPosition, history: -1 }))
}

/** Reads what remains of a journal whose database has lost commits. */
export async function readCutDespiteLoss(engine: Engine): Promise<JournalCut> {
  return readRows(engine, await engine.readLease(0))
}

async function readRows(engine: Engine, { checkpoint, last }: LeaseView): Promise<JournalCut> {
  const { snapshots, ...from } = decodeCheckpoint(checkpoint)
  const cut = new JournalCut()
  for (const storedSnapshot of snapshots)
    cut
      .of(storedSnapshot.stream)
      .onSnapshot(storedSnapshot.index, await readSnapshot(engine, storedSnapshot))
  await readBatches(engine, from, last, ({ bytes }) =>
    decodeRecords(bytes, (stream, record) => cut.of(stream).add(record)),
  )
  return cut
}

/** Writes the checkpoint last. @throws SETTEE_CLUSTER_OTHER_JOURNAL, SETTEE_CLUSTER_ENGINE_AWAY. */
export async function writeRows(
  engine: Engine,
  cut: JournalCut,
  fence = firstFence,
): Promise<void> {
  const snapshots = []
  let position = startPosition
  for (const [stream, { index, snapshot, packs }] of cut) {
    const key = { stream, index, number: 0, epoch: 0 }
    if (index > 0) snapshots.push(await writeSnapshot(engine, key, snapshot))
    for (const pack of packs) {
      const writer = beginBatch()
      for (const record of unpack(pack)) encodeRecord(writer, stream, record)
      const batch = nextBatch(position, writer.bytes())
      assertNoOtherJournal(await engine.append(fence, batch))
      position = batch
    }
  }
  assertNoOtherJournal(
    await engine.beat(fence, position.number, encodeCheckpoint({ ...startPosition, snapshots })),
  )
}

export function assertNoOtherJournal(isOnlyJournal: boolean): void {
  if (isOnlyJournal) return
  const message = 'the database of --journal has rows of another journal; restore into an empty one'
  throw clusterError('SETTEE_CLUSTER_OTHER_JOURNAL', message)
}
