/**
 * The steps that both migrations (in-place.ts and into-stream.ts) perform in a directory of release
 * 0157875.
 *
 * The receipt lists the original files with their digests, so that a restart can distinguish
 * migrated files from other files. The fence is a receipt that is stored as a snapshot of that
 * release, with the highest possible index. That release finds an unknown version in the fence and
 * refuses to start. It can therefore neither repeat work that was done after the migration nor
 * start with an empty journal.
 */
import { createHash } from 'node:crypto'
import path from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { refuseNewerMarker } from '@settee/kit/internal'
import { journalError } from '../errors.ts'
import { corrupt, legacySegmentMagic, legacySnapshotMagic, segmentMagic } from '../file-format.ts'
import { formatError } from '../unreadable.ts'
import { readFully, writeFully, type JournalFiles } from '../files.ts'
import { parseSegmentName } from '../segment.ts'
import { parseSnapshotName, snapshotPath } from '../snapshot-file.ts'
import { listIfExists } from '../stream-reader.ts'
import { refuseLegacyHolder } from './lock.ts'
import { decodeLegacySnapshot, encodeLegacySnapshot, readEntireFile } from './log-reader.ts'

/** SHA-256 of each file, by its name. */
export type Digests = Readonly<Record<string, string>>

export interface Receipt {
  /**
   * The directory of the new journal, relative to the old directory; empty if both are the same.
   */
  readonly target: string
  /** The subdirectory that keeps the original files. */
  readonly archive: string
  readonly digests: Digests
}

const fenceIndex = 2 ** 48 - 1

export function fencePath(dir: string): string {
  return snapshotPath(dir, fenceIndex)
}

/** The names of the segments and snapshots in `dir` without the fence, snapshots first. */
export async function listLogFiles(files: JournalFiles, dir: string): Promise<string[]> {
  const names = (await listIfExists(files, dir)).toSorted()
  return [
    ...names.filter((name) => (parseSnapshotName(name) ?? fenceIndex) !== fenceIndex),
    ...names.filter((name) => parseSegmentName(name) !== undefined),
  ]
}

/** Whether the files have the current format. A damaged file is not evidence for either format. */
export async function hasCurrentFormat(
  files: JournalFiles,
  dir: string,
  names: readonly string[],
): Promise<boolean> {
  const magics: number[] = []
  for (const name of names) {
    const file = await files.open(path.join(dir, name))
    const bytes = Buffer.alloc(4)
    await readFully(file, bytes, 0).finally(() => file.close())
    magics.push(bytes.readUint32BE())
  }
  const isLegacy = magics.includes(legacySegmentMagic) || magics.includes(legacySnapshotMagic)
  return !isLegacy && magics.includes(segmentMagic)
}

export async function digestLogFiles(files: JournalFiles, dir: string): Promise<Digests> {
  const digests: Record<string, string> = {}
  for (const name of await listLogFiles(files, dir)) {
    const bytes = await readEntireFile(files, path.join(dir, name))
    digests[name] = createHash('sha256').update(bytes).digest('hex')
  }
  return digests
}

/** Returns a name for the archive that no earlier migration has used. */
export async function chooseArchive(files: JournalFiles, dir: string): Promise<string> {
  for (let count = 1; ; count++) {
    const name = count === 1 ? 'original' : `original-${count}`
    if ((await listLogFiles(files, path.join(dir, name))).length === 0) return name
  }
}

/** Writes a receipt atomically. */
export async function writeReceipt(
  files: JournalFiles,
  file: string,
  receipt: Receipt,
): Promise<void> {
  // Release 0157875 quotes `version` in the message with which it refuses to start.
  const version = '"migrated by Settee 0.2.0 or later, see docs/reference/stored-formats.md"'
  const state = Buffer.from(JSON.stringify({ version, ...receipt }))
  const temporaryFile = await files.create(`${file}.tmp`)
  try {
    await writeFully(temporaryFile, encodeLegacySnapshot(fenceIndex, state), 0)
    await temporaryFile.sync()
  } finally {
    await temporaryFile.close()
  }
  await files.rename(`${file}.tmp`, file)
  await files.syncDir(path.dirname(file))
}

/**
 * Returns undefined if the file does not exist.
 * @throws SETTEE_JOURNAL_CORRUPT.
 */
export async function readReceipt(files: JournalFiles, file: string): Promise<Receipt | undefined> {
  const names = await listIfExists(files, path.dirname(file))
  if (!names.includes(path.basename(file))) return undefined
  const state = decodeLegacySnapshot(fenceIndex, await readEntireFile(files, file))
  if (state === undefined) throw corrupt(file, 0, 'its checksum is wrong')
  refuseNewerMarker(file, state, formatError)
  return JSON.parse(state.toString()) as Receipt
}

/**
 * Writes the fence, then verifies that release 0157875 has not started since `expectedDigests` were
 * computed. That release takes its lock before it searches for snapshots, so at least one of the
 * two processes detects the other.
 * @throws SETTEE_JOURNAL_LOCKED; a fence that this call has created is removed first.
 */
export async function writeFence(
  files: JournalFiles,
  dir: string,
  receipt: Receipt,
  expectedDigests: Digests = receipt.digests,
): Promise<void> {
  const wasFenced = (await files.list(dir)).includes(path.basename(fencePath(dir)))
  await writeReceipt(files, fencePath(dir), receipt)
  try {
    await refuseLegacyHolder(files, dir)
    if (isDeepStrictEqual(await digestLogFiles(files, dir), expectedDigests)) return
    throw journalError(
      'SETTEE_JOURNAL_LOCKED',
      `another process wrote to ${dir} while it was being migrated; stop the server of release ` +
        '0157875, also one in another container, and try again',
      { details: { dir } },
    )
  } catch (error) {
    if (!wasFenced) await files.remove(fencePath(dir))
    await files.syncDir(dir)
    throw error
  }
}

/** Moves files into the archive one by one, so that what remains is never a valid shorter log. */
export async function archiveFiles(
  files: JournalFiles,
  dir: string,
  archive: string,
  names: readonly string[],
): Promise<void> {
  const archiveDir = path.join(dir, archive)
  await files.makeDir(archiveDir)
  for (const name of names) {
    await files.rename(path.join(dir, name), path.join(archiveDir, name))
    await files.syncDir(archiveDir)
    await files.syncDir(dir)
  }
}

/** Formats the log line that reports a completed migration. */
export function describeMigration(dir: string, { target, archive }: Receipt): string {
  const destination = target === '' ? 'to the current format' : `into ${path.join(dir, target)}`
  return (
    `migrated the journal of release 0157875 in ${dir} ${destination}; ` +
    `the original files are kept in ${path.join(dir, archive)}`
  )
}
