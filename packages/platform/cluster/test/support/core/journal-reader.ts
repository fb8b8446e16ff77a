/** Journals in memory, as the comparison of servers reads them. */
import type { JournalReader } from '../../../src/core/primary.ts'
import { Tables } from './tables.ts'

/** Returns a journal with this number of batches, all acknowledged, and `beat` renewals. */
export function createJournal(batchCount: number, beat = 10): Tables {
  return new Tables().write(batchCount, { epoch: 1, beat, acknowledged: batchCount })
}

export function createReader(journals: Record<string, Tables>, secret = 'secret'): JournalReader {
  return {
    listJournals: async () => new Map(Object.keys(journals).map((name) => [name, secret])),
    readLease: async (journal, number) => journals[journal]!.readLease(number),
  }
}
