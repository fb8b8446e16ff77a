/** Checks, locks and marks the folder of a restore. */
import { randomUUID } from 'node:crypto'
import { readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { nodeFiles } from '@settee/journal/internal'
import { tablesDirName, tablesMarkName } from '@settee/journal/internal/tables-backup'
import { serverError } from '../errors.ts'
import { archiveDirName } from './archive-files.ts'
import type { Summary } from './check.ts'
import { markName, restoredMarkName } from './folder.ts'

/**
 * Files that a new disk, an operator, the lock or the registry may leave in a folder that still
 * counts as empty.
 */
const ignoredNames = ['lost+found', 'config.key', 'owner', 'owner.json', 'registry.json']
const stateNames = ['mq', 'journal', 'witness', 'raft-import', tablesDirName, tablesMarkName]

interface LockedFolder extends AsyncDisposable {
  /** The same for all runs of one restore. */
  readonly id: string
  readonly isFinished: boolean
  mark(): Promise<void>
  /** Makes the mark durable, and removes what an earlier run has written. */
  clear(): Promise<void>
  finish(): Promise<void>
}

/** @param kind a finished restore is recognized only by a run of the same kind. */
export async function lockFolder(
  dir: string,
  kind: string,
  summary: Summary,
): Promise<LockedFolder> {
  await using resources = new AsyncDisposableStack()
  const restoredNames = summary.hasArchive ? [...stateNames, archiveDirName] : stateNames
  const subject = ` ${kind} ${summary.checksum}`
  await nodeFiles.makeDir(dir)
  // Check the folder before locking it, because the lock creates files in it. Check it again while
  // holding the lock.
  await readMark(dir, subject, restoredNames)
  resources.defer(await nodeFiles.lockDir(dir))
  const found = await readMark(dir, subject, restoredNames)
  const id = found.id || randomUUID()
  return Object.assign(resources.move(), {
    id,
    isFinished: found.isFinished,
    mark: () => writeFile(join(dir, markName), id + subject, { mode: 0o600, flush: true }),
    async clear() {
      await nodeFiles.syncDir(dir)
      for (const name of restoredNames) await rm(join(dir, name), { recursive: true, force: true })
    },
    async finish() {
      await rename(join(dir, markName), join(dir, restoredMarkName))
      await nodeFiles.syncDir(dir)
    },
  })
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

export function notEmptyError(dir: string, name: string): Error {
  const message = `${dir} is not empty (it contains "${name}"); use a new folder`
  return serverError('SETTEE_BACKUP_REFUSED', message)
}
