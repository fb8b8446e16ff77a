/** The backups on a volume, each named PREFIX-TIME.settee: taking, pruning and choosing one. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { cliError, usageError } from '@settee/boot/internal/cli'
import { readTextFile } from '@settee/kit/internal'

const backupName = /^(.+)-\d{8}T\d{9}Z\.settee$/
const partialName = /^(.+)\.\d+\.partial$/
/** Twice the time limit of `settee backup`, so that no running backup still writes the file. */
const abandonedAfterMs = 2 * 3_600_000

/** How to run the `settee` command. Its variables name the control plane or the journal. */
export interface SetteeCommand {
  readonly file: string
  readonly env: NodeJS.ProcessEnv
}

export interface BackupOptions {
  readonly folder: string
  readonly prefix: string
  readonly keep: number
  /** The file with the password of the user `admin`. */
  readonly passwordPath: string
}

/** Takes a backup, and only then removes the oldest ones. Returns the command's report. */
export async function takeBackup(settee: SetteeCommand, options: BackupOptions): Promise<string> {
  const { folder, prefix, keep, passwordPath } = options
  await removeAbandoned(folder, prefix)
  const password = readTextFile(passwordPath).trim()
  const token = (await run(settee, ['login', 'as', 'admin'], `${password}\n`)).trim()
  const asAdmin = { ...settee, env: { ...settee.env, SETTEE_TOKEN: token } }
  const name = `${prefix}-${new Date().toISOString().replaceAll(/[-:.]/g, '')}.settee`
  const args = ['backup', join(folder, name), '--why', 'scheduled backup']
  // If the logout fails, the session expires by itself.
  const logOut = () => run(asAdmin, ['login', 'out']).catch(() => {})
  const report = await run(asAdmin, args).finally(logOut)

  // The new backup stays even if the clock has gone back.
  const others = (await listBackups(folder)).filter(
    (other) => other !== name && prefixOf(other) === prefix,
  )
  for (const old of others.toReversed().slice(keep - 1)) await rm(join(folder, old))
  return report
}

/** @param file empty for the newest backup. A damaged file is an error, even if others are intact. */
export async function restoreBackup(
  settee: SetteeCommand,
  folder: string,
  file: string,
): Promise<string> {
  return run(settee, ['restore', join(folder, file || (await findNewest(folder)))])
}

async function findNewest(folder: string): Promise<string> {
  const names = await listBackups(folder)
  const newest = [...new Map(names.map((name) => [prefixOf(name), name])).values()]
  if (newest.length === 1) return newest[0]!
  const problem =
    newest.length === 0
      ? `no scheduled backup, but: ${(await readdir(folder)).join(', ') || 'nothing'}`
      : `backups of several releases, of which the newest are ${newest.join(', ')}`
  throw usageError(`the volume has ${problem}; name a file in restore.file`)
}

/** The oldest backup of a prefix comes first. */
async function listBackups(folder: string): Promise<string[]> {
  return (await readdir(folder)).filter((name) => backupName.test(name)).toSorted()
}

function prefixOf(name: string): string | undefined {
  return backupName.exec(name)?.[1]
}

/** Removes what killed backups have left, which would fill the volume. */
async function removeAbandoned(folder: string, prefix: string): Promise<void> {
  for (const name of await readdir(folder)) {
    if (prefixOf(partialName.exec(name)?.[1] ?? '') !== prefix) continue
    const path = join(folder, name)
    if (Date.now() - (await stat(path)).mtimeMs > abandonedAfterMs) await rm(path)
  }
}

/** Returns the command's output. */
async function run({ file, env }: SetteeCommand, args: string[], input = ''): Promise<string> {
  const child = spawn(process.execPath, [file, ...args], { env })
  // A command that fails early does not read its input.
  child.stdin.on('error', () => {}).end(input)
  const [output, errors] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ])
  if (child.exitCode === 0) return output
  const reason = errors.replace(/^settee: /, '').trim() || `it ended with ${child.signalCode}`
  throw cliError('SETTEE_CLI_REFUSED', `settee ${args[0]} has failed: ${reason}`)
}
