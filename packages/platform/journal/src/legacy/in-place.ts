/**
 * Migrates a journal of release 0157875 within its directory, for programs that open it themselves
 * with `createFileJournal`. Old and new files have the same names, so the new ones get a suffix first.
 *
 *   read ─► write *.new ─► fence ─► archive the originals ─► drop the suffix ─► remove the fence
 *                          the commit
 *
 * Without the fence a restart begins again; with it a restart does the steps that remain.
 */
import path from 'node:path'
import { journalError } from '../errors.ts'
import type { FileJournalOptions } from '../file-journal-options.ts'
import type { JournalFiles } from '../files.ts'
import type { ConvertLegacyLog, Journal, LegacyLog } from '../journal.ts'
import { createSegment } from '../segment.ts'
import { writeSnapshot } from '../snapshot-file.ts'
import {
  archiveFiles,
  chooseArchive,
  describeMigration,
  digestLogFiles,
  fencePath,
  listLogFiles,
  readReceipt,
  writeFence,
  type Receipt,
} from './directory.ts'
import { refuseLegacyHolder } from './lock.ts'
import { readLegacyLog } from './log-reader.ts'

type Options = Required<FileJournalOptions>
type CreateJournal = (options: Options) => Journal

const suffix = '.new'
/** Records are flushed in groups of this many bytes. */
const flushEveryBytes = 2 ** 20

/**
 * Runs the migration. The caller must have locked the directory.
 * @param convert if undefined, the snapshot and the records are copied unchanged.
 * @throws SETTEE_JOURNAL_LOCKED, SETTEE_JOURNAL_CORRUPT, SETTEE_JOURNAL_FORMAT.
 */
export async function migrateInPlace(
  options: Options,
  convert: ConvertLegacyLog | undefined,
  createJournal: CreateJournal,
): Promise<void> {
  const { files, dir } = options
  await refuseLegacyHolder(files, dir)
  const receipt =
    (await readReceipt(files, fencePath(dir))) ?? (await stage(options, convert, createJournal))
  if (receipt.target !== '') {
    const target = path.join(dir, receipt.target)
    throw journalError(
      'SETTEE_JOURNAL_FORMAT',
      `the journal in ${dir} was migrated into ${target}; open that with createFileJournalGroup, ` +
        'or start the control plane on its folder',
      { details: { dir, target } },
    )
  }
  const archivedNames = await listLogFiles(files, path.join(dir, receipt.archive))
  const remainingNames = Object.keys(receipt.digests).filter(
    (name) => !archivedNames.includes(name),
  )
  await archiveFiles(files, dir, receipt.archive, remainingNames)
  for (const name of await withSuffix(files).list(dir)) {
    await files.rename(path.join(dir, name + suffix), path.join(dir, name))
  }
  await files.syncDir(dir)
  await files.remove(fencePath(dir))
  await files.syncDir(dir)
  options.onWarning(describeMigration(dir, receipt))
}

/** Writes the new journal next to the old one, and commits by writing the fence. */
async function stage(
  options: Options,
  convert: ConvertLegacyLog | undefined,
  createJournal: CreateJournal,
): Promise<Receipt> {
  const { files, dir, segmentBytes, random } = options
  const digests = await digestLogFiles(files, dir)
  const log = await readLegacyLog(files, dir, Object.keys(digests))
  const { snapshot, records } =
    convert === undefined || log.lastIndex === 0
      ? log
      : { snapshot: { index: log.lastIndex, bytes: convert(log) }, records: [] }
  const stagedFiles = withSuffix(files)
  for (const name of await stagedFiles.list(dir)) await stagedFiles.remove(path.join(dir, name))
  if (snapshot !== undefined) {
    const header = { sequence: 1, follows: 0, salt: random.u32(), sizeBytes: segmentBytes }
    await (await createSegment(stagedFiles, dir, header, () => true)).file.close()
    const logStart = { segment: 1, salt: header.salt, firstIndex: snapshot.index + 1 }
    await writeSnapshot(stagedFiles, dir, { ...snapshot, logStart })
  }
  await appendAll(
    createJournal({ ...options, files: stagedFiles, maxQueuedBytes: 2 ** 30 }),
    records,
  )
  const receipt = { target: '', archive: await chooseArchive(files, dir), digests }
  await writeFence(files, dir, receipt)
  return receipt
}

async function appendAll(journal: Journal, records: LegacyLog['records']): Promise<void> {
  let flush = Promise.withResolvers<void>()
  let failure: Error | undefined
  const onFailed = (error: Error): void => {
    failure = error
    flush.resolve()
  }
  await journal.open({
    onSnapshot() {},
    onRecord() {},
    onDurable: (index) => {
      if (index === journal.stats().lastIndex) flush.resolve()
    },
    onFull: () => onFailed(Object.assign(new Error('no space for a segment'), { code: 'ENOSPC' })),
    onFailed,
  })
  try {
    let queuedBytes = 0
    for (const [position, record] of records.entries()) {
      journal.append(record)
      queuedBytes += record.length + 1
      if (queuedBytes < flushEveryBytes && position < records.length - 1) continue
      flush = Promise.withResolvers()
      await flush.promise
      if (failure !== undefined) throw failure
      queuedBytes = 0
    }
  } finally {
    await journal.close()
  }
}

/**
 * Returns a view of the file system that contains only the files with the suffix, and shows their
 * names without the suffix.
 */
function withSuffix(files: JournalFiles): JournalFiles {
  return {
    makeDir: (dir) => files.makeDir(dir),
    syncDir: (dir) => files.syncDir(dir),
    lockDir: async () => async () => {},
    list: async (dir) =>
      (await files.list(dir))
        .filter((name) => name.endsWith(suffix) && /^(segment|snapshot)-/.test(name))
        .map((name) => name.slice(0, -suffix.length)),
    create: (file) => files.create(file + suffix),
    open: (file) => files.open(file + suffix),
    rename: (from, to) => files.rename(from + suffix, to + suffix),
    remove: (file) => files.remove(file + suffix),
  }
}
