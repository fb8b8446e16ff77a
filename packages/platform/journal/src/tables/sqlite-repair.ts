/**
 * Repairs the SQLite file of a stopped server by copying what is readable into a new file.
 *
 *     copy into DIR/tables.rebuilt ─► move DIR/tables to the quarantine ─► rename the copy
 *
 * If it is interrupted, the next repair copies again, from the quarantine if the file is there.
 */
import { existsSync, statSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { messageOf } from '@settee/kit/internal'
import { nodeFiles } from '../files.ts'
import { hasProblem } from './database.ts'
import { insertPieces, isIntactPiece, pieceColumns, readPiece, rowSchema } from './pieces.ts'
import type { Piece } from './pieces.ts'
import { openSqlite } from './sqlite-database.ts'
import { sqliteFilesOf, tablesDirName } from './sqlite-files.ts'
import { Tables } from './tables.ts'

export interface TablesRepair {
  readonly file: string
  readonly problem: string
  /** The number of intact pieces of rows that the new file has, or would have. */
  readonly keptCount: number
}

interface TablesRepairOptions {
  readonly isDryRun: boolean
  /** Must be the same when an interrupted repair is repeated. */
  readonly quarantineDir: string
  /** Called when the copy is complete, before any file is moved. */
  readonly beforeChange: (repair: TablesRepair) => Promise<void>
}

const piecesPerRead = 64
/** SQLITE_CORRUPT and SQLITE_NOTADB. Other failures, such as missing rights, are no damage. */
const damageCodes = [11, 26]

/** Returns undefined if the file is intact, or was never created. @throws SETTEE_JOURNAL_LOCKED. */
export async function repairTables(
  dataDir: string,
  { isDryRun, quarantineDir, beforeChange }: TablesRepairOptions,
): Promise<TablesRepair | undefined> {
  const { database: file, mark } = sqliteFilesOf(dataDir)
  const [dir, rebuiltDir] = [dirname(file), join(dataDir, `${tablesDirName}.rebuilt`)]
  const movedDir = join(quarantineDir, tablesDirName)
  if (!existsSync(mark)) return undefined
  await using lock = new AsyncDisposableStack()
  lock.defer(await nodeFiles.lockDir(join(dataDir, 'journal')))
  const isMoved = !existsSync(dir) && existsSync(movedDir)
  const source = isMoved ? sqliteFilesOf(quarantineDir).database : file
  using database = openExisting(source)
  const problem = database === undefined ? 'is missing or empty' : findDamage(database)
  if (problem === undefined) return undefined
  const packs = database === undefined ? [] : salvage(database)
  let keptCount = 0
  if (isDryRun) {
    for (const pieces of packs) keptCount += pieces.length
    return { file, problem, keptCount }
  }
  await refuseNewerFormat(dataDir, isMoved)
  await rm(rebuiltDir, { recursive: true, force: true })
  const tables = new Tables(openSqlite(rebuiltDir))
  try {
    await tables.prepare(rowSchema)
    for (const pieces of packs) {
      await tables.transaction((query) => insertPieces(query, '', pieces))
      keptCount += pieces.length
    }
  } finally {
    await tables.close()
  }
  database?.close()
  await beforeChange({ file, problem, keptCount })
  await nodeFiles.makeDir(quarantineDir)
  if (existsSync(dir)) await rename(dir, movedDir)
  await nodeFiles.syncDir(quarantineDir)
  await rename(join(rebuiltDir, tablesDirName), dir)
  await nodeFiles.syncDir(dataDir)
  await rm(rebuiltDir, { recursive: true })
  return { file, problem, keptCount }
}

function openExisting(file: string): DatabaseSync | undefined {
  if (!statSync(file, { throwIfNoEntry: false })?.size) return undefined
  return new (process.getBuiltinModule('node:sqlite').DatabaseSync)(file, { defensive: false })
}

function findDamage(database: DatabaseSync): string | undefined {
  try {
    const result = String(database.prepare('PRAGMA integrity_check(1)').get()!['integrity_check'])
    return result === 'ok' ? undefined : `is damaged (${result.split('\n').at(-1)})`
  } catch (error) {
    if (!isDamage(error)) throw error
    return `is damaged (${messageOf(error)})`
  }
}

function isDamage(error: unknown): boolean {
  return damageCodes.includes(((error as { errcode?: number }).errcode ?? 0) & 0xff)
}

/** A newer release may have other columns, so that no piece would seem intact. */
async function refuseNewerFormat(dataDir: string, isMoved: boolean): Promise<void> {
  if (isMoved) return
  const tables = new Tables(openSqlite(dataDir))
  try {
    await tables.has(rowSchema)
  } catch (error) {
    if (!hasProblem(error, 'damaged')) throw error
  } finally {
    await tables.close()
  }
}

/** Reads by `rowid`, which needs no index, and skips the ranges whose pages are damaged. */
function* salvage(database: DatabaseSync): Generator<Piece[]> {
  // Without this, SQLite reads nothing from a file that is shorter than its header says.
  database.exec('PRAGMA writable_schema = ON')
  const read = (
    from: number,
    limit: number,
  ): { rows: Record<string, unknown>[]; isBroken: boolean } => {
    const rows = []
    try {
      const text = `SELECT rowid AS id, ${pieceColumns} FROM settee_row WHERE rowid >= ? ORDER BY rowid LIMIT ?`
      for (const row of database.prepare(text).iterate(from, limit)) rows.push(row)
      return { rows, isBroken: false }
    } catch (error) {
      // Damaged bytes may also read as an integer that is too large.
      if (!isDamage(error) && !(error instanceof RangeError)) throw error
      return { rows, isBroken: true }
    }
  }
  for (let from: number | undefined = 0; from !== undefined;) {
    const start: number = from
    const { rows, isBroken } = read(start, piecesPerRead)
    // A damaged page may repeat earlier rows.
    const newRows = rows.filter(({ id }) => Number(id) >= start)
    if (newRows.length > 0) yield newRows.map(readPiece).filter(isIntactPiece)
    if (newRows.length > 0) from = Math.max(...newRows.map(({ id }) => Number(id))) + 1
    else if (rows.length === 0 && !isBroken) return
    else from = findNextReadable(start, (id) => !read(id, 1).isBroken)
  }
}

/** Returns the first readable id after `broken`: with growing steps, and then by bisection. */
function findNextReadable(broken: number, isReadable: (id: number) => boolean): number | undefined {
  let [low, step] = [broken, 1]
  while (!isReadable(low + step)) {
    low += step
    // Slow growth keeps it from stepping over the intact pages between two damaged ones.
    step = Math.ceil(step * 1.05)
    if (!Number.isSafeInteger(low + step)) return undefined
  }
  let high = low + step
  while (high - low > 1) {
    const middle = low + Math.floor((high - low) / 2)
    if (isReadable(middle)) high = middle
    else low = middle
  }
  return high
}
