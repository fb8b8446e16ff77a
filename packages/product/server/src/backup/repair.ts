/**
 * Repairs the `--data` folder of a stopped process: the queue, and the journal and the tables if
 * they are stored in that folder.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { nodeFiles } from '@settee/journal/internal'
import { describeRanges, repairGroup, type GroupRepair } from '@settee/journal/internal/damage'
import { repairTables, type TablesRepair } from '@settee/journal/internal/tables-backup'
import { quarantineDirAt, repairQueue, type QueueRepair } from '@settee/mq/internal/backup'
import type { QueueRepairProgress } from '@settee/mq/internal/backup'
import { dropReservedXids } from '@settee/tx/internal/backup'
import { serverError } from '../errors.ts'
import { refuseHalfRepaired, refuseHalfRestored } from './folder.ts'
import { readProgress, removeProgress, writeProgress } from './repair-progress.ts'

export interface RepairOptions {
  readonly isDryRun: boolean
  /** For a cluster node: confirms that no other node has an intact replica of the queue. */
  readonly isOnlyCopy: boolean
  /** What to do with a service's journal records that follow a lost record. */
  readonly laterRecords: 'keep' | 'drop' | undefined
  /** Receives the result. Until it returns, a repeated repair has the same result. */
  readonly report?: (repair: FolderRepair) => void
}

export interface JournalRepair extends Omit<GroupRepair, 'plans'> {
  readonly files: QueueRepair['files']
  /** What was done with the records after a lost one, possibly by an interrupted repair. */
  readonly laterRecords?: 'keep' | 'drop'
}

/** @format */
interface Progress {
  readonly quarantineName: string
  readonly journal?: JournalRepair
  readonly queue?: QueueRepairProgress
  readonly tables?: TablesRepair
}

export interface FolderRepair {
  /** `queue` and `journal` are absent if the folder has no queue or no journal. */
  readonly queue?: QueueRepair
  readonly journal?: JournalRepair
  /** Present if the SQLite file was damaged or missing. */
  readonly tables?: TablesRepair
  /** The folder to which the damaged bytes were moved, if the repair changed anything. */
  readonly quarantineDir: string
}

/**
 * @throws SETTEE_BACKUP_REFUSED, SETTEE_JOURNAL_LOCKED, or an error of the journal or queue repair.
 */
export async function repairFolder(dir: string, options: RepairOptions): Promise<FolderRepair> {
  const { isDryRun, isOnlyCopy, laterRecords } = options
  const [queueDir, journalDir] = [join(dir, 'mq'), join(dir, 'journal')]
  const hasJournal = existsSync(journalDir) || existsSync(`${journalDir}.rebuilt`)
  if (!existsSync(queueDir) && !hasJournal) {
    throw serverError('SETTEE_BACKUP_REFUSED', `${dir} has neither a journal nor a queue`)
  }
  refuseHalfRestored(dir)
  if (isDryRun) refuseHalfRepaired(dir)
  let progress = (await readProgress<Progress>(dir)) ?? {
    quarantineName: quarantineDirAt('', Date.now()),
  }
  const save = (found: Partial<Progress>): Promise<void> =>
    writeProgress(dir, (progress = { ...progress, ...found }))
  const quarantineDir = join(dir, 'quarantine', progress.quarantineName)
  const beforeChange = async (found: GroupRepair): Promise<void> => {
    const hasLosses = found.losses.length + found.unproven.length > 0
    if (progress.journal !== undefined && !hasLosses) return
    await save({ journal: { ...summarize(found), ...(laterRecords && { laterRecords }) } })
  }
  const isResumed = progress.journal !== undefined
  const journalOptions = { isDryRun, isResumed, laterRecords, quarantineDir, beforeChange }
  const found =
    hasJournal &&
    summarize(await repairGroup(journalDir, { ...journalOptions, amendCut: dropReservedXids }))
  const journal = found && found.isDone ? (progress.journal ?? found) : found
  // If the journal repair needs a decision from the operator, nothing in the folder is changed.
  const mayChange = !isDryRun && (!journal || journal.isDone)
  const queue =
    existsSync(queueDir) &&
    (await repairQueue(queueDir, {
      files: nodeFiles,
      quarantineDir,
      isDryRun: !mayChange,
      isOnlyCopy,
      progress: progress.queue,
      saveProgress: (next) => save({ queue: next }),
    }))
  const tablesOptions = {
    quarantineDir,
    isDryRun: !mayChange,
    beforeChange: (tables: TablesRepair) => save({ tables }),
  }
  const tables = hasJournal && ((await repairTables(dir, tablesOptions)) ?? progress.tables)
  const repair = {
    ...(queue && { queue }),
    ...(journal && { journal }),
    ...(tables && { tables }),
    quarantineDir,
  }
  options.report?.(repair)
  if (mayChange) await removeProgress(dir)
  return repair
}

function summarize({ plans, ...rest }: GroupRepair): JournalRepair {
  const files = plans.map(({ file, ranges, lost }) => ({
    file,
    ranges: describeRanges(ranges),
    lostRecordCount: lost.reduce((sum, { recordCount }) => sum + recordCount, 0),
  }))
  return { ...rest, files }
}
