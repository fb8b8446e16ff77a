/** Checks that a backup has intact rows for all evicted work in its journal. */
import type { FileHandle } from 'node:fs/promises'
import { compareRowKeys, type StoredRow } from '@settee/journal/internal/tables'
import { isIntactPiece, type Piece } from '@settee/journal/internal/tables-backup'
import { several } from '@settee/kit/internal'
import { checkRows } from '@settee/scheduler/internal/backup'
import { readJournalCut } from './format.ts'
import { readPieces } from './rows.ts'

interface EvictedWork {
  readonly evictedCount: number
  /** Says which of it has a missing or damaged row; undefined if none has. */
  readonly lostWork: string | undefined
}

export async function checkEvictedWork(file: FileHandle): Promise<EvictedWork> {
  const cut = await readJournalCut(file, 'job')
  const { evictedCount, lostCount, examples } = await checkRows(cut, readIntactRows(file))
  const list = examples.join(', ') + (lostCount > examples.length ? ', …' : '')
  const lostWork = `missing or damaged rows for ${several(lostCount, 'waiting firing')} (${list})`
  return { evictedCount, lostWork: lostCount === 0 ? undefined : lostWork }
}

/** The pieces of a row are consecutive. */
async function* readIntactRows(file: FileHandle): AsyncGenerator<StoredRow> {
  let found: Piece[] = []
  for await (const pieces of readPieces(file)) {
    for (const piece of pieces.filter(isIntactPiece)) {
      if (found.length > 0 && compareRowKeys(found[0]!, piece) !== 0) found = []
      if (found.push(piece) !== piece.pieceCount) continue
      yield found.length === 1
        ? piece
        : { ...piece, bytes: Buffer.concat(found.map(({ bytes }) => bytes)) }
    }
  }
}
