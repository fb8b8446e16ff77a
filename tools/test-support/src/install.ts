/** Installs a program once, into a folder that later calls reuse. */
import { execFile } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

export const installTimeoutMs: number = 10 * 60_000

/** The `target` for programs that belong to no interop program. */
export const programsFolder: string = join(import.meta.dirname, '..', '.programs')

/**
 * Installs packages of conda-forge with `micromamba`. Returns a folder below `target`, whose `bin`
 * has the programs.
 * @param what each `NAME=VERSION`; the first names the folder.
 */
export function installConda(target: string, ...what: readonly string[]): Promise<string> {
  const channel = ['--override-channels', '--channel', 'conda-forge']
  const words = ['create', '--yes', '--quiet', ...channel, '--prefix']
  return installOnce(target, what, 'micromamba', words)
}

/** @param words the command's arguments; the folder and `what` are appended to them. */
export async function installOnce(
  target: string,
  what: readonly string[],
  command: string,
  words: readonly string[],
): Promise<string> {
  const dir = join(target, what[0]!.replace(/^@(.*)\//, '$1-').replace(/[@=]+/, '-'))
  const stamp = join(dir, 'stamp')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === what.join(' ')) return dir
  // An interrupted installation may have left files.
  rmSync(dir, { recursive: true, force: true })
  await promisify(execFile)(command, [...words, dir, ...what], { timeout: installTimeoutMs })
  writeFileSync(stamp, what.join(' '))
  return dir
}
