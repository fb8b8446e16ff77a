/**
 * Restores a backup.
 *
 *     check file and target ─► mark the folder ─► queue, archive ─► rows, journal ─► rename the mark
 *
 * A control plane refuses to start on a marked folder, and the journal and the rows are written to a
 * database in one transaction. That journal's secret is derived from the mark, so a second run can detect that
 * the first has committed. For Raft, the journal is written to the folder, and the node replicates
 * it at the cluster's first start. The renamed mark stays until that start, so that a repeated
 * command recognizes its own result.
 */
import { hash, randomUUID } from 'node:crypto'
import {
  appendFile,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  writeFile,
  type FileHandle,
} from 'node:fs/promises'
import { join } from 'node:path'
import { isRaftUrl, writeRaftCut } from '@settee/cluster/internal/backup'
import { nodeFiles } from '@settee/journal/internal'
import { writeFileJournalGroup } from '@settee/journal/internal/backup'
import { tablesDirName, tablesMarkName } from '@settee/journal/internal/tables-backup'
import { several } from '@settee/kit/internal'
import { serverError } from '../errors.ts'
import { archiveDirName, restoreArchive } from './archive-files.ts'
import { checkFile, type CheckOptions, type Summary } from './check.ts'
import { readEntries, readJournalCut } from './format.ts'
import { markName, restoredMarkName } from './folder.ts'
import {
  inspectTargets,
  listJournalUrls,
  refuseOtherJournals,
  writeDatabases,
} from './restore-databases.ts'
import { restoreRowsToFolder } from './rows.ts'

/**
 * Files that a new disk, an operator, the lock or the registry may leave in a folder that still
 * counts as empty.
 */
const ignoredNames = ['lost+found', 'config.key', 'owner', 'owner.json', 'registry.json']
const stateNames = ['mq', 'journal', 'witness', 'raft-import', tablesDirName, tablesMarkName]

interface RestoreOptions extends CheckOptions {
  /** The value of `--partition.journals`. Default: all partitions go into the database of `url`. */
  readonly partitionJournals?: string
}

/**
 * Restores a backup. If it fails, no control plane can start on the partial result.
 *
 * @param dir the `--data` folder, which receives the queue.
 * @param url the `--journal` URL; if empty, the journal is also written to `dir`.
 * @throws SETTEE_BACKUP_UNREADABLE, SETTEE_BACKUP_REFUSED, or an error of the disk or database.
 */
export async function restoreBackup(
  path: string,
  dir: string,
  url: string,
  options?: RestoreOptions,
): Promise<Summary> {
  await using resources = new AsyncDisposableStack()
  const file = resources.use(await open(path))
  const summary = await checkFile(file, options)
  const engineKind = url === '' ? 'folder' : isRaftUrl(url) ? 'raft' : 'database'
  if (engineKind !== 'database') refusePartitions(summary)
  if (engineKind === 'raft') refuseEvictedWork(summary)
  const others = options?.partitionJournals ?? ''
  const urls = engineKind === 'database' ? listJournalUrls(url, others, summary.partitionCount) : []
  const restoredNames = summary.hasArchive ? [...stateNames, archiveDirName] : stateNames
  await nodeFiles.makeDir(dir)
  // Check the folder before locking it, because the lock creates files in it. Check it again while
  // holding the lock.
  const subject = ` ${engineKind} ${summary.checksum}`
  await readMark(dir, subject, restoredNames)
  resources.defer(await nodeFiles.lockDir(dir))
  const found = await readMark(dir, subject, restoredNames)
  const id = found.id || randomUUID()
  const secret = hash('sha256', id + summary.checksum, 'base64')
  const targets = await inspectTargets(urls, secret)
  const status = targets[0]?.status
  if (found.isFinished && (status ?? 'restored') !== 'restored')
    throw notEmptyError(dir, restoredMarkName)
  refuseOtherJournals(targets)
  if (found.isFinished) return summary
  if (status !== 'restored') {
    // Only the id in the mark can finish a reserved journal, so that mark is never rewritten.
    if (status !== 'reserved')
      await writeFile(join(dir, markName), id + subject, { mode: 0o600, flush: true })
    await nodeFiles.syncDir(dir)
    for (const name of restoredNames) await rm(join(dir, name), { recursive: true, force: true })
    await fillFolder(file, dir, url === '')
    if (engineKind === 'database') await writeDatabases(file, targets)
    else if (engineKind === 'raft') await writeRaftCut(dir, url, secret, await readJournalCut(file))
    else await writeFileJournalGroup(join(dir, 'journal'), await readJournalCut(file))
  }
  await rename(join(dir, markName), join(dir, restoredMarkName))
  await nodeFiles.syncDir(dir)
  return summary
}

/** Writes everything except the journal. */
async function fillFolder(file: FileHandle, dir: string, isSingleServer: boolean): Promise<void> {
  await mkdir(join(dir, 'mq'), 0o700)
  // A later start uses the presence of `journal` or `witness` to detect whether the folder needs
  // `--journal`. The file `witness` holds the commit watermark, and is empty until the first
  // commit.
  if (isSingleServer) await mkdir(join(dir, 'journal'), 0o700)
  else await writeFile(join(dir, 'witness'), '', { mode: 0o600 })
  await restoreQueue(file, join(dir, 'mq'))
  await restoreArchive(file, dir)
  if (isSingleServer) await restoreRowsToFolder(file, dir)
  await nodeFiles.syncDir(dir)
}

function refusePartitions({ partitionCount }: Summary): void {
  if (partitionCount === undefined) return
  throw serverError(
    'SETTEE_BACKUP_REFUSED',
    `the backup has ${partitionCount} partitions, and a single server or a Raft journal has only ` +
      'one. Restore it with a --journal in PostgreSQL or MySQL',
  )
}

function refuseEvictedWork({ evictedCount }: Summary): void {
  if (evictedCount === undefined) return
  throw serverError(
    'SETTEE_BACKUP_REFUSED',
    `the backup has ${several(evictedCount, 'firing')} with data in rows, and a Raft journal has no ` +
      'table for rows. Run the old control plane, or a single server that is restored from this ' +
      'file, with --job.evict-after 0 until the metric settee_job_evicted_firings is 0, and take another backup',
  )
}

/**
 * Returns the id of an unfinished restore, or of a finished one of `subject`. The id is empty for
 * an empty folder. Throws for any other folder.
 */
async function readMark(
  dir: string,
  subject: string,
  restoredNames: readonly string[],
): Promise<{ id: string; isFinished: boolean }> {
  const names = await readdir(dir)
  const name = [markName, restoredMarkName].find((one) => names.includes(one))
  const restoreNames = name === undefined ? [] : [name, ...restoredNames]
  const unexpectedName = names.find(
    (one) => !ignoredNames.includes(one) && !restoreNames.includes(one),
  )
  if (unexpectedName !== undefined) throw notEmptyError(dir, unexpectedName)
  const text = name === undefined ? '' : await readFile(join(dir, name), 'utf8')
  const isFinished = name === restoredMarkName
  if (isFinished && !text.endsWith(subject)) throw notEmptyError(dir, restoredMarkName)
  return { id: text.split(' ')[0]!, isFinished }
}

function notEmptyError(dir: string, name: string): Error {
  const message = `${dir} is not empty (it contains "${name}"); use a new folder`
  return serverError('SETTEE_BACKUP_REFUSED', message)
}

async function restoreQueue(file: FileHandle, queueDir: string): Promise<void> {
  for await (const [head, body] of readEntries(file, ['queue'])) {
    if (head.kind === 'queue')
      await appendFile(join(queueDir, head.name), Buffer.concat([body], head.sizeBytes))
  }
  for (const name of await readdir(queueDir)) {
    await using queueFile = await open(join(queueDir, name), 'r+')
    await queueFile.sync()
  }
  await nodeFiles.syncDir(queueDir)
}
