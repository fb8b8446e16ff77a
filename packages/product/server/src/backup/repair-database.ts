/** Repairs a queue in the journal's database, in one transaction and without a folder. */
import { amendJournal, openCopySession, readCut } from '@settee/cluster/internal/backup'
import { blockSchema, draftRepair, fileStream } from '@settee/mq/internal/backup'
import type { QueueRepair } from '@settee/mq/internal/backup'
import { serverError } from '../errors.ts'
import { missingJournalError } from './database-snapshot.ts'

interface DatabaseRepairOptions {
  readonly isDryRun?: boolean
  /** Whether to replace a damaged queue with an empty one. */
  readonly discardsAll?: boolean
  /** Called before the commit, so that no interruption can hide a loss. */
  readonly report?: (repair: QueueRepair) => void
}

/** @throws SETTEE_BACKUP_REFUSED, SETTEE_MQ_REFUSED, or an error of the database. */
export async function repairDatabase(
  url: string,
  options: DatabaseRepairOptions = {},
): Promise<QueueRepair> {
  await using reader = await openCopySession(url)
  if ((await reader.engine.findSecret()) === undefined) throw missingJournalError(0)
  await reader.beginSnapshot()
  const cut = await readCut(reader.engine)
  const draft = await draftRepair(cut, reader, options.discardsAll === true)
  // This fails if any read of the transaction has failed, which the draft may have taken for a loss.
  const lease = await reader.engine.readLease(0)
  const { report, records } = draft
  if (options.isDryRun || report.keptIn === '') {
    options.report?.(report)
    return report
  }
  await using writer = await openCopySession(url)
  await writer.tables.prepare(blockSchema)
  const isDone = await amendJournal(
    writer.engine,
    lease,
    { stream: fileStream, records },
    async () => {
      await draft.insertFiles(writer)
      options.report?.(report)
    },
  )
  if (isDone) return report
  throw serverError(
    'SETTEE_BACKUP_REFUSED',
    'a node is using this journal, so nothing was changed; if its queue runs, use `settee mq quarantine`, and otherwise stop all nodes',
  )
}
