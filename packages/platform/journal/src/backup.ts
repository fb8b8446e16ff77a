/** Access to file journals for backup and restore. */
import { open, readdir, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { ByteWriter } from '@settee/wire/internal'
import { unpack, type JournalCut } from './cut.ts'
import { journalError } from './errors.ts'
import { createFileJournal } from './file-journal.ts'
import { nodeFiles } from './files.ts'
import type { RetainingJournal } from './retaining-journal.ts'
import { parseSegmentName } from './segment.ts'
import { noLogStart, parseSnapshotName, writeSnapshot } from './snapshot-file.ts'
import { encodeStreamRecord, encodeStreamSnapshots, groupHead } from './stream-format.ts'
import { streamDir } from './stream-reader.ts'

export { readLegacyState } from './legacy/into-stream.ts'

/** Writes the files of a journal group into a new directory. Rejects with the journal's errors. */
export async function writeFileJournalGroup(dir: string, cut: JournalCut): Promise<void> {
  // The queue limit is high because record headers can make a pack of tiny records many times
  // larger in the log.
  const log = createFileJournal({ dir, maxQueuedBytes: 2 ** 30 })
  let flush = Promise.withResolvers<void>()
  const onFailed = (error: Error): void => flush.reject(error)
  const waitForFlush = (): Promise<void> => (flush = Promise.withResolvers()).promise
  await log.open({
    onSnapshot() {},
    onRecord() {},
    onDurable: (index) => {
      if (index === log.stats().lastIndex) flush.resolve()
    },
    onFull: () => onFailed(journalError('SETTEE_JOURNAL_FULL', `the disk of ${dir} is full`)),
    onFailed,
  })
  try {
    log.append(groupHead)
    await waitForFlush()
    const [writer, snapshots] = [new ByteWriter(), new Map<string, number>()]
    for (const [stream, { index, snapshot: bytes, packs }] of cut) {
      let lastIndex = index
      for (const pack of packs) {
        for (const record of unpack(pack))
          log.append(encodeStreamRecord(writer, stream, ++lastIndex, record))
        await waitForFlush()
      }
      if (index === 0) continue
      await nodeFiles.makeDir(streamDir(dir, stream))
      await writeSnapshot(nodeFiles, streamDir(dir, stream), { index, bytes, logStart: noLogStart })
      snapshots.set(stream, index)
    }
    await log.saveSnapshot(1, encodeStreamSnapshots([...snapshots]))
  } finally {
    await log.close()
  }
}

/** An open file, which stays readable even if retention removes it. */
export interface HeldFile {
  readonly name: string
  readonly handle: FileHandle
  /**
   * Readers must treat the bytes from this offset on as zeros, even if the journal writes to them
   * later.
   */
  readonly endsAt: number
}

/**
 * Opens the files of a retaining journal in the state that a crash right after its last flush would
 * leave. Rejects if files were being created or removed at that moment; the caller should then
 * retry.
 *
 * @param runningJournal the open journal; undefined if the caller has locked `dir`.
 * @param disposables closes the files.
 */
export async function holdLogFiles(
  dir: string,
  runningJournal: RetainingJournal | undefined,
  disposables: AsyncDisposableStack,
): Promise<readonly HeldFile[]> {
  // Snapshots sort after segments, so they are opened last. If a snapshot still exists then, the
  // segments that it needs have not been removed.
  const names = (await readdir(dir)).toSorted()
  const end = runningJournal?.flushedEnd
  const isComplete =
    names.some((name) => parseSegmentName(name) === end?.segment) &&
    names.some((name) => parseSnapshotName(name) !== undefined)
  if (runningJournal !== undefined && (end === undefined || !isComplete)) {
    throw journalError('SETTEE_JOURNAL_BUSY', `the log in ${dir} is not ready; try again`)
  }
  const files: HeldFile[] = []
  for (const name of names) {
    const segment = parseSnapshotName(name) === undefined ? parseSegmentName(name) : 0
    if (segment === undefined || segment > (end?.segment ?? Infinity)) continue
    const endsAt = segment === end?.segment ? end.position : Infinity
    files.push({ name, handle: disposables.use(await open(join(dir, name))), endsAt })
  }
  return files
}
