/** Checks that a backup has the journal of each partition, and intact rows for all evicted work. */
import type { FileHandle } from 'node:fs/promises'
import { compareRowKeys, type StoredRow } from '@settee/journal/internal/tables'
import { isIntactPiece, type Piece } from '@settee/journal/internal/tables-backup'
import { several } from '@settee/kit/internal'
import { checkRows } from '@settee/scheduler/internal/backup'
import { readJournalCut, unreadableError } from './format.ts'
import { readPieces } from './rows.ts'

interface EvictedWork {
  readonly evictedCount: number
  /** Says which of it has a missing or damaged row; undefined if none has. */
  readonly lostWork: string | undefined
}

export async function checkEvictedWork(file: FileHandle): Promise<EvictedWork> {
  const check = async (partition: number) =>
    checkRows(
      await readJournalCut(file, { stream: 'job', partition }),
      readIntactRows(file, partition),
    )
  const main = await check(0)
  const results = [main]
  for (const [partition, journalId] of main.journalIds?.entries() ?? []) {
    // A journal whose id partition 0 has not stored yet has no work.
    if (journalId === '') continue
    const result = await check(partition)
    if (result.journalId !== journalId) {
      const remedy = 'check --partition.journals, and take another backup'
      throw unreadableError(`lacks the journal of partition ${partition}; ${remedy}`)
    }
    results.push(result)
  }
  const evictedCount = results.reduce((sum, one) => sum + one.evictedCount, 0)
  const lostCount = results.reduce((sum, one) => sum + one.lostCount, 0)
  const examples = results.flatMap((one) => one.examples)
  const list = examples.join(', ') + (lostCount > examples.length ? ', …' : '')
  const lostWork = `missing or damaged rows for ${several(lostCount, 'waiting firing')} (${list})`
  return { evictedCount, lostWork: lostCount === 0 ? undefined : lostWork }
}

/** The pieces of a row are consecutive. */
async function* readIntactRows(file: FileHandle, partition: number): AsyncGenerator<StoredRow> {
  let found: Piece[] = []
  for await (const pieces of readPieces(file, partition)) {
    for (const piece of pieces.filter(isIntactPiece)) {
      if (found.length > 0 && compareRowKeys(found[0]!, piece) !== 0) found = []
      if (found.push(piece) !== piece.pieceCount) continue
      yield found.length === 1
        ? piece
        : { ...piece, bytes: Buffer.concat(found.map(({ bytes }) => bytes)) }
    }
  }
}
