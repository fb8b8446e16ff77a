/**
 * The file that exists from a repair's first change until it has reported the result. A repair
 * destroys the evidence of what was lost, so a repeated one continues from this file.
 */
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { nodeFiles } from '@settee/journal/internal'
import { refuseNewerVersion } from '@settee/kit/internal'
import { serverError } from '../errors.ts'
import { repairMarkName } from './folder.ts'

/** Resolves with undefined if no repair is unfinished. */
export async function readProgress<Progress>(dir: string): Promise<Progress | undefined> {
  const path = join(dir, repairMarkName)
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error
  })
  if (text === undefined) return undefined
  let stored: { version: number; progress: Progress }
  try {
    stored = JSON.parse(text) as typeof stored
  } catch (cause) {
    const message = `${path} is damaged; remove it, and repeat the repair, which then cannot list all losses`
    throw serverError('SETTEE_BACKUP_REFUSED', message, { cause })
  }
  refuseNewerVersion(path, stored.version, 1, (message, options) =>
    serverError('SETTEE_BACKUP_REFUSED', message, options),
  )
  return stored.progress
}

export async function writeProgress(dir: string, progress: object): Promise<void> {
  const path = join(dir, repairMarkName)
  await writeFile(`${path}.tmp`, JSON.stringify({ version: 1, progress }), {
    mode: 0o600,
    flush: true,
  })
  await rename(`${path}.tmp`, path)
  await nodeFiles.syncDir(dir)
}

export async function removeProgress(dir: string): Promise<void> {
  await rm(join(dir, repairMarkName), { force: true })
  await nodeFiles.syncDir(dir)
}
