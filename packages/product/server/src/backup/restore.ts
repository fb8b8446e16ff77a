/**
 * Restores a backup.
 *
 *     check file and target ─► mark the folder ─► queue ─► journal ─► rename the mark
 *
 * A control plane refuses to start on a marked folder, and the journal is written to a database in
 * one transaction. That journal's secret is derived from the mark, so a second run can detect that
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
import { isRaftUrl, openEngine, writeCut, writeRaftCut } from '@settee/cluster/internal/backup'
import { JournalCut, nodeFiles, unpack } from '@settee/journal/internal'
import { writeFileJournalGroup } from '@settee/journal/internal/backup'
import { serverError } from '../errors.ts'
import { checkFile, readEntries, type CheckOptions, type Summary } from './format.ts'
import { markName, restoredMarkName } from './folder.ts'

/**
 * Files that a new disk, an operator, the lock or the registry may leave in a folder that still
 * counts as empty.
 */
const ignoredNames = ['lost+found', 'config.key', 'owner', 'owner.json', 'registry.json']
const restoredNames = ['mq', 'journal', 'witness', 'raft-import']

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
  options?: CheckOptions,
): Promise<Summary> {
  await using resources = new AsyncDisposableStack()
  const file = resources.use(await open(path))
  const summary = await checkFile(file, options)
  await nodeFiles.makeDir(dir)
  // Check the folder before locking it, because the lock creates files in it. Check it again while
  // holding the lock.
  const engineKind = url === '' ? 'folder' : isRaftUrl(url) ? 'raft' : 'database'
  const subject = ` ${engineKind} ${summary.checksum}`
  await readMark(dir, subject)
  resources.defer(await nodeFiles.lockDir(dir))
  const found = await readMark(dir, subject)
  const id = found.id || randomUUID()
  const secret = hash('sha256', id + summary.checksum, 'base64')
  const existingSecret = await useDatabase(url, (engine) => engine.findSecret())
  if (found.isFinished) {
    if (engineKind !== 'database' || existingSecret === secret) return summary
    throw notEmptyError(dir, restoredMarkName)
  }
  if (existingSecret === undefined) {
    await writeFile(join(dir, markName), id + subject, { mode: 0o600, flush: true })
    await nodeFiles.syncDir(dir)
    for (const name of restoredNames) await rm(join(dir, name), { recursive: true, force: true })
    await mkdir(join(dir, 'mq'), 0o700)
    // A later start uses the presence of `journal` or `witness` to detect whether the folder needs
    // `--journal`. The file `witness` holds the commit watermark, and is empty until the first
    // commit.
    if (url === '') await mkdir(join(dir, 'journal'), 0o700)
    else await writeFile(join(dir, 'witness'), '', { mode: 0o600 })
    const cut = await unpackFile(file, join(dir, 'mq'))
    await nodeFiles.syncDir(dir)
    if (url === '') await writeFileJournalGroup(join(dir, 'journal'), cut)
    else if (isRaftUrl(url)) await writeRaftCut(dir, url, secret, cut)
    else await useDatabase(url, (engine) => writeCut(engine, secret, cut))
  } else if (existingSecret !== secret) {
    const message =
      'the database already has a journal; use an empty database, or another ?cluster=NAME'
    throw serverError('SETTEE_BACKUP_REFUSED', message)
  }
  await rename(join(dir, markName), join(dir, restoredMarkName))
  await nodeFiles.syncDir(dir)
  return summary
}

/**
 * Opens a new connection for each use, so that no connection sits idle while the queue files are
 * written, which may take a long time.
 */
async function useDatabase<Result>(
  url: string,
  work: (engine: Awaited<ReturnType<typeof openEngine>>) => Promise<Result>,
): Promise<Result | undefined> {
  if (url === '' || isRaftUrl(url)) return undefined
  const engine = await openEngine(url)
  return work(engine).finally(() => engine.close())
}

/**
 * Returns the id of an unfinished restore, or of a finished one of `subject`. The id is empty for
 * an empty folder. Throws for any other folder.
 */
async function readMark(
  dir: string,
  subject: string,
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

/** Writes the queue files, and returns the content of the journal. */
async function unpackFile(file: FileHandle, queueDir: string): Promise<JournalCut> {
  const cut = new JournalCut()
  const pieces = new Map<string, Uint8Array[]>()
  for await (const [head, body] of readEntries(file)) {
    if (head.kind === 'queue') {
      await appendFile(join(queueDir, head.name), Buffer.concat([body], head.sizeBytes))
    } else if (head.kind === 'records') {
      for (const record of unpack(body)) cut.of(head.name).add(record)
    } else if (head.kind === 'snapshot') {
      cut.of(head.name).index = head.index
      pieces.set(head.name, [...(pieces.get(head.name) ?? []), body])
    }
  }
  for (const [name, chunks] of pieces) cut.of(name).snapshot = Buffer.concat(chunks)
  for (const name of await readdir(queueDir)) {
    await using queueFile = await open(join(queueDir, name), 'r+')
    await queueFile.sync()
  }
  await nodeFiles.syncDir(queueDir)
  return cut
}
