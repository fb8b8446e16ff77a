/**
 * Repairs the journal of a stopped process. Damage that loses no record is rewritten in place.
 * Otherwise the journal is rebuilt from the intact data, and the old journal is moved to
 * quarantine.
 */
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import path from 'node:path'
import { ByteReader } from '@settee/wire/internal'
import { writeFileJournalGroup } from '../backup.ts'
import { JournalCut } from '../cut.ts'
import { journalError } from '../errors.ts'
import { nodeFiles as files } from '../files.ts'
import { decodeSegmentHeader } from '../segment-header.ts'
import { scanSegment, type RecordVisitor } from '../segment-scan.ts'
import { parseSegmentName } from '../segment.ts'
import { decodeSnapshot, parseSnapshotName, snapshotPath } from '../snapshot-file.ts'
import { decodeStreamHead, decodeStreamSnapshots } from '../stream-format.ts'
import { rebuiltDirOf, streamDir } from '../stream-reader.ts'
import { inspectFile } from './inspect.ts'
import { planDirectory } from './plan-directory.ts'
import {
  applyRewrite,
  flushRewritten,
  isFiller,
  keepAside,
  planRewrite,
  type Rewrite,
} from './rewrite.ts'
import { listLogFiles } from './log-files.ts'

export interface GroupRepairOptions {
  /** The directory for the damaged bytes. It must be on the same file system as the journal. */
  readonly quarantineDir: string
  readonly isDryRun: boolean
  /**
   * What to do with the records of a stream that follow a lost record. If undefined, a journal that
   * has lost records is left unchanged.
   */
  readonly laterRecords: 'keep' | 'drop' | undefined
  /** Whether an interrupted repair may have changed files without flushing them. */
  readonly isResumed?: boolean
  /** Called with the result before the first change, after which the damage no longer shows. */
  readonly beforeChange?: (repair: GroupRepair) => Promise<void>
  /** Changes the intact data before a journal is rebuilt from it. */
  readonly amendCut?: (cut: JournalCut) => JournalCut
}

/** The records that a stream has lost and that no snapshot covers. */
export interface StreamLoss {
  readonly stream: string
  readonly firstIndex: number
  lostCount: number
  /** The number of the stream's intact records after the first lost one. */
  laterCount: number
}

export interface GroupRepair {
  readonly plans: readonly Rewrite[]
  readonly losses: readonly StreamLoss[]
  /**
   * Streams that may have lost their last records, because no record or snapshot proves otherwise.
   */
  readonly unproven: readonly string[]
  /** False after a dry run, and when `laterRecords` was needed and not given. */
  readonly isDone: boolean
}

/**
 * @throws SETTEE_JOURNAL_LOCKED; SETTEE_JOURNAL_CORRUPT if the data can be restored only from a
 *   backup.
 */
export async function repairGroup(dir: string, options: GroupRepairOptions): Promise<GroupRepair> {
  const { quarantineDir, isDryRun, laterRecords, beforeChange } = options
  if (!isDryRun && existsSync(rebuiltDirOf(dir))) {
    const unlock = existsSync(dir) ? await files.lockDir(dir) : undefined
    await replaceWithRebuilt(dir, quarantineDir).finally(unlock)
  }
  await using disposables = new AsyncDisposableStack()
  disposables.defer(await files.lockDir(dir))
  const plans = await planDirectory(files, dir)
  const isLossless = plans.every((one) => one.bytes && one.lost.length === 0 && !one.isEndLost)
  if (isLossless) {
    const repair = { plans, losses: [], unproven: [], isDone: !isDryRun }
    if (!isDryRun && plans.length > 0) await beforeChange?.(repair)
    for (const plan of isDryRun ? [] : plans) {
      await keepAside(files, quarantineDir, plan)
      await applyRewrite(files, plan)
    }
    const unflushed = options.isResumed === true ? await listLogFiles(files, dir) : []
    for (const file of unflushed) await flushRewritten(files, file)
    return repair
  }
  const salvage = new Salvage(dir, plans, laterRecords === 'keep')
  await salvage.read()
  const losses = [...salvage.losses.values()]
  const isDone = !isDryRun && (losses.length === 0 || laterRecords !== undefined)
  const repair = { plans, losses, unproven: salvage.unproven, isDone }
  if (isDone) {
    await beforeChange?.(repair)
    const temporaryDir = path.join(quarantineDir, 'journal.new')
    await rm(temporaryDir, { recursive: true, force: true })
    await writeFileJournalGroup(temporaryDir, options.amendCut?.(salvage.cut) ?? salvage.cut)
    await files.rename(temporaryDir, rebuiltDirOf(dir))
    await files.syncDir(path.dirname(dir))
    await replaceWithRebuilt(dir, quarantineDir)
  }
  return repair
}

/**
 * A group refuses to start while the rebuilt directory exists. So after a crash between the two
 * renames, when `dir` is missing, no group starts with an empty journal.
 */
async function replaceWithRebuilt(dir: string, quarantineDir: string): Promise<void> {
  await files.makeDir(quarantineDir)
  if (existsSync(dir)) await files.rename(dir, path.join(quarantineDir, 'journal'))
  await files.rename(rebuiltDirOf(dir), dir)
  await files.syncDir(quarantineDir)
  await files.syncDir(path.dirname(dir))
}

class Salvage {
  readonly cut = new JournalCut()
  readonly losses = new Map<string, StreamLoss>()
  readonly #dir: string
  readonly #plans: readonly Rewrite[]
  readonly #keepsLaterRecords: boolean
  readonly #reader = new ByteReader()
  /** The index of each stream's last record in the log. */
  readonly #lastIndexes = new Map<string, number>()
  /** Streams that have a record after the last filler. */
  readonly #verifiedStreams = new Set<string>()
  /**
   * The number of fillers that cannot be attributed to a stream through a gap in that stream's
   * indexes.
   */
  #unexplainedCount = 0

  constructor(dir: string, plans: readonly Rewrite[], keepsLaterRecords: boolean) {
    this.#dir = dir
    this.#plans = plans
    this.#keepsLaterRecords = keepsLaterRecords
  }

  get unproven(): string[] {
    if (this.#plans.some(({ isEndLost }) => isEndLost)) return [...this.cut.keys()]
    const recordsAheadOfLog = [...this.cut].map(
      ([stream, { index }]) => index - (this.#lastIndexes.get(stream) ?? index),
    )
    // If a snapshot is ahead of its stream's last record, it covers the lost records in between,
    // which explains that many fillers.
    if (
      this.#unexplainedCount <=
      recordsAheadOfLog.reduce((sum, count) => sum + Math.max(count, 0), 0)
    )
      return []
    return [...this.cut.keys()].filter((stream) => !this.#verifiedStreams.has(stream))
  }

  async read(): Promise<void> {
    const plannedFiles = this.#plans.map(({ file }) => file)
    const allFiles = [
      ...new Set([...(await listLogFiles(files, this.#dir)), ...plannedFiles]),
    ].toSorted()
    const streamsWithoutSnapshot = new Set<string>()
    for (const file of allFiles) {
      const isStreamSnapshot = path.dirname(file) !== this.#dir
      if (parseSnapshotName(path.basename(file)) === undefined) continue
      const bytes = await this.#readRepairedBytes(file)
      const stream = path.basename(path.dirname(file)).slice('stream-'.length)
      if (bytes === undefined) {
        if (isStreamSnapshot) streamsWithoutSnapshot.add(stream)
        continue
      }
      const snapshot = decodeSnapshot(file, bytes)
      if (isStreamSnapshot) this.cut.of(stream).onSnapshot(snapshot.index, snapshot.bytes)
      else if (snapshot.index > 0) {
        for (const [name, index] of decodeStreamSnapshots(this.#dir, snapshot.bytes)) {
          if (!allFiles.includes(snapshotPath(streamDir(this.#dir, name), index)))
            streamsWithoutSnapshot.add(name)
        }
      }
    }
    for (const file of allFiles) {
      if (parseSegmentName(path.basename(file)) !== undefined) await this.#readSegment(file)
    }
    for (const stream of streamsWithoutSnapshot) {
      if (this.#lastIndexes.has(stream) && !this.losses.has(stream)) continue
      throw journalError(
        'SETTEE_JOURNAL_CORRUPT',
        `the snapshot in ${streamDir(this.#dir, stream)} is damaged or missing, and the records ` +
          'that it replaces are gone; nothing was changed, restore a backup',
      )
    }
  }

  async #readRepairedBytes(file: string): Promise<Buffer | undefined> {
    return (this.#plans.find((one) => one.file === file) ?? (await planRewrite(files, file))).bytes
  }

  async #readSegment(file: string): Promise<void> {
    const bytes = (await this.#readRepairedBytes(file))!
    const { firstIndex } = await inspectFile(path.basename(file), bytes)
    if (firstIndex === undefined) return
    const refuse = () => Promise.reject(new Error('a scan only reads'))
    const read = async (into: Uint8Array, at: number) =>
      bytes.copy(into, 0, Math.min(at, bytes.length))
    const handle = { sizeBytes: bytes.length, read, write: refuse, sync: refuse, close: refuse }
    const segment = { ...decodeSegmentHeader(file, bytes), path: file, file: handle }
    await scanSegment(segment, firstIndex, this.#visit)
  }

  readonly #visit: RecordVisitor = (position, record) => {
    // The first record is the group header, which belongs to no stream.
    if (position === 1) return
    if (isFiller(record)) {
      this.#unexplainedCount++
      return this.#verifiedStreams.clear()
    }
    this.#reader.load(record)
    const { stream, index } = decodeStreamHead(this.#reader)
    const streamCut = this.cut.of(stream)
    const previousIndex = this.#lastIndexes.get(stream)
    this.#unexplainedCount -= index - 1 - (previousIndex ?? Math.min(streamCut.index, index - 1))
    this.#lastIndexes.set(stream, index)
    this.#verifiedStreams.add(stream)
    if (index <= streamCut.index) return
    const firstIndex = Math.max(previousIndex ?? 0, streamCut.index) + 1
    if (index > firstIndex && !this.losses.has(stream)) {
      this.losses.set(stream, { stream, firstIndex, lostCount: 0, laterCount: 0 })
    }
    const loss = this.losses.get(stream)
    if (loss !== undefined) {
      loss.lostCount += index - firstIndex
      loss.laterCount++
    }
    if (loss === undefined || this.#keepsLaterRecords)
      streamCut.add(this.#reader.raw(this.#reader.remaining))
  }
}
