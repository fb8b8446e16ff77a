/** Checks the rows of evicted work in a backup. */
import type { FileHandle } from 'node:fs/promises'
import { isIntactPiece } from '@settee/journal/internal/tables-backup'
import { readPieces } from './rows.ts'

interface EvictedWork {
  readonly evictedCount: number
  readonly lostWork: string | undefined
}

export async function checkEvictedWork(file: FileHandle): Promise<EvictedWork> {
  let [evictedCount, isIntact] = [0, true]
  for await (const pieces of readPieces(file)) {
    evictedCount += pieces.filter(({ piece }) => piece === 0).length
    isIntact &&= pieces.every(isIntactPiece)
  }
  return { evictedCount, lostWork: isIntact ? undefined : 'damaged rows' }
}
