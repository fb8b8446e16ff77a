/** Repairs a stopped queue in the database. All changes stay in memory, for one transaction. */
import path from 'node:path'
import type { JournalCut } from '@settee/journal/internal'
import { systemClock, systemRandom } from '@settee/kit/internal'
import { ByteWriter } from '@settee/wire/internal'
import { mqError } from '../errors.ts'
import { quarantineDirAt } from '../server/quarantine.ts'
import { repairQueue, type QueueRepair } from '../server/repair-stopped.ts'
import type { Blocks, BlockSource, BlockStore } from './blocks.ts'
import { databaseDir, DatabaseFiles } from './database-files.ts'
import { insertFile, isLogFile, openBlocks, replayFiles, type Session } from './file-copy.ts'

interface RepairDraft {
  /** Its `keptIn` is empty if there is nothing to change. */
  readonly report: QueueRepair
  /** For the stream of files. */
  readonly records: readonly Uint8Array[]
  readonly insertFiles: (session: Session) => Promise<void>
}

/**
 * @param discardsAll replaces a damaged queue with an empty one.
 * @throws SETTEE_MQ_REFUSED.
 */
export async function draftRepair(
  cut: JournalCut,
  session: Session,
  discardsAll: boolean,
): Promise<RepairDraft> {
  const { machine, index } = replayFiles(cut)
  if (!machine.isInUse)
    throw mqError('SETTEE_MQ_REFUSED', 'the messages are not in this database; add --data DIR')
  const records: Uint8Array[] = []
  const newFiles = new Map<number, Blocks>()
  const files = new DatabaseFiles({
    machine,
    blocks: overlay(await openBlocks(session), newFiles),
    clock: systemClock,
    random: systemRandom,
    // The next leader merges the writes.
    mergeBytes: Infinity,
    maxUnmergedBytes: Infinity,
    maxCachedBlocks: 0,
    confirm: async () => {},
    async propose(command) {
      const writer = new ByteWriter()
      machine.encode(command, writer)
      machine.apply(command, index + records.push(writer.bytes()))
    },
  })
  const quarantineDir = quarantineDirAt(path.join(databaseDir, 'quarantine'), Date.now())
  const remedy = 'restore a backup, or give up all messages with --discard-messages'
  const options = { files, quarantineDir, remedy, isDryRun: discardsAll, isOnlyCopy: true }
  let report = await repairQueue(databaseDir, options)
  if (discardsAll && report.files.length > 0) {
    for (const name of (await files.list(databaseDir)).filter(isLogFile))
      await files.remove(path.join(databaseDir, name))
    report = { ...report, keptIn: quarantineDir, isDiscarded: true }
  }
  const insertFiles = async (target: Session): Promise<void> => {
    for (const [id, blocks] of newFiles) await insertFile(target, id, blocks)
  }
  return { report, records, insertFiles }
}

function overlay(source: BlockSource, newFiles: Map<number, Blocks>): BlockStore {
  return {
    read: async (file, ...rest) => newFiles.get(file) ?? source.read(file, ...rest),
    write: async (file, _version, blocks) =>
      void newFiles.set(file, new Map([...(newFiles.get(file) ?? []), ...blocks])),
    listBlocks: async (file) => [...newFiles.get(file)!.keys()],
    listFiles: async () => [],
    remove: async (file) => void newFiles.delete(file),
  }
}
