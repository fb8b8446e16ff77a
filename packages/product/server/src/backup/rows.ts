/** Copies the rows of evicted work into a backup, and out of it. */
import type { FileHandle } from 'node:fs/promises'
import { openSqlite, Tables, type Query } from '@settee/journal/internal/tables'
import { decodePack, insertPieces, readPacks } from '@settee/journal/internal/tables-backup'
import { rowSchema, type Piece } from '@settee/journal/internal/tables-backup'
import { refuseNewerVersion } from '@settee/kit/internal'
import { damagedError, newerBackupError, readEntries, type Entry } from './format.ts'

/**
 * Returns the entries with all rows. It looks for the table at once, so that a failure comes before
 * the first byte of the backup.
 *
 * @param query must see every row that the journal's cut refers to.
 */
export async function openRowEntries(
  tables: Tables,
  query: Query = (text, values = []) => tables.queryAsLeader('search', text, values),
): Promise<AsyncIterable<Entry> | undefined> {
  if (!(await tables.has(rowSchema, 'search'))) return undefined
  const { name, version } = rowSchema
  async function* entries(): AsyncGenerator<Entry> {
    for await (const pack of readPacks(query, tables.cluster))
      yield [{ kind: 'rows', name, version }, pack]
  }
  return entries()
}

export async function* readPieces(file: FileHandle, partition = 0): AsyncGenerator<Piece[]> {
  for await (const [head, body] of readEntries(file, ['rows'], partition)) {
    if (head.kind !== 'rows') continue
    refuseNewerVersion('a row of the backup', head.version, rowSchema.version, newerBackupError)
    const pieces = decodePack(body)
    if (pieces === undefined) throw damagedError()
    yield pieces
  }
}

/** Creates the SQLite file of a single server, if the backup has rows. */
export async function restoreRowsToFolder(file: FileHandle, dir: string): Promise<void> {
  const tables = new Tables(openSqlite(dir))
  try {
    for await (const pieces of readPieces(file)) {
      await tables.prepare(rowSchema)
      await tables.transaction((query) => insertPieces(query, tables.cluster, pieces))
    }
  } finally {
    await tables.close()
  }
}

/**
 * Creates the table if the backup has rows. Returns the work for the transaction that creates the
 * journal: it replaces the rows that an earlier cluster of this name has left.
 */
export async function prepareRowsInDatabase(
  file: FileHandle,
  tables: Tables,
  partition: number,
): Promise<(query: Query) => Promise<void>> {
  if (!(await readPieces(file, partition).next()).done) await tables.prepare(rowSchema)
  const hasTable = await tables.has(rowSchema)
  return async (query) => {
    if (hasTable) await query('DELETE FROM settee_row WHERE cluster = ?', [tables.cluster])
    for await (const pieces of readPieces(file, partition))
      await insertPieces(query, tables.cluster, pieces)
  }
}
