/** Peers from npm and PyPI, installed at first use. Each gives its folder, which is below `target`. */
import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

const installTimeoutMs = 10 * 60_000

/** @param what `NAME@VERSION`. */
export function installNpm(target: string, what: string): Promise<string> {
  return install(target, what, 'npm', ['install', '--ignore-scripts', '--prefix'])
}

/** @param what `NAME==VERSION`. */
export function installPip(target: string, what: string): Promise<string> {
  return install(target, what, 'pip3', ['install', '-q', '--upgrade', '--no-compile', '--target'])
}

/** @param words the last of them takes the folder. */
async function install(
  target: string,
  what: string,
  command: string,
  words: readonly string[],
): Promise<string> {
  const dir = join(target, what.replace(/[@=]+/, '-'))
  const stamp = join(dir, 'stamp')
  if (existsSync(stamp)) return dir
  await promisify(execFile)(command, [...words, dir, what], { timeout: installTimeoutMs })
  writeFileSync(stamp, what)
  return dir
}
