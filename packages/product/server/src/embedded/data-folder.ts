/** The folder of an embedded control plane whose journal is in a database. */
import { accessSync, constants, mkdirSync } from 'node:fs'
import { resolve } from 'node:path'

const defaultDataDir = 'settee-data'

/**
 * Returns an absolute path, or an empty string for no folder. With messages in the database the
 * folder is only a cache, so a container whose working directory is read-only runs without it.
 * @param given the settings of the control plane.
 */
export function chooseDataFolder(given: ReadonlyMap<string, string>): string {
  const dir = resolve(given.get('data') ?? defaultDataDir)
  if (given.has('data') || given.get('mq.store') !== 'database') return dir
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 })
    accessSync(dir, constants.W_OK)
    return dir
  } catch {
    return ''
  }
}
