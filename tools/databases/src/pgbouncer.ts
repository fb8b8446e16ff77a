/**
 * A PgBouncer that supports prepared statements, which needs 1.21 or later. Debian 12 has 1.18, so
 * the build of Debian 13 is unpacked into a folder with its libraries. The system stays unchanged.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { globSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const folder = join(import.meta.dirname, '..', '.pgbouncer')
const program = '/usr/sbin/pgbouncer'
const sourceOptions = '[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages]'
/** The other libraries come with the system's own package of PgBouncer. */
const packages = ['pgbouncer', 'libc6', 'libcares2', 'libssl3t64']

/** The command and its first arguments. Without the folder, it is the system's PgBouncer. */
export function findPgbouncer(): [string, ...string[]] {
  const [loader] = globSync('root/usr/lib/*/ld-linux*', { cwd: folder })
  if (loader === undefined) return [program]
  const path = join(folder, loader)
  return [path, '--library-path', dirname(path), join(folder, 'root', program)]
}

export function hasRecentPgbouncer(): boolean {
  const [command, ...args] = findPgbouncer()
  const { stdout } = spawnSync(command, [...args, '-V'], { encoding: 'utf8' })
  return /^PgBouncer (?!1\.(?:1?\d|20)\.)/.test(stdout)
}

export function installPgbouncer(): void {
  if (hasRecentPgbouncer()) return
  const cwd = join(folder, 'download')
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(join(cwd, 'lists', 'partial'), { recursive: true })
  writeFileSync(join(cwd, 'sources.list'), `deb ${sourceOptions} ${findMirror()} trixie main`)
  const options = [
    `Dir::Etc::SourceList=${cwd}/sources.list`,
    'Dir::Etc::SourceParts=-',
    `Dir::State::Lists=${cwd}/lists`,
    `Dir::Cache=${cwd}`,
  ].flatMap((option) => ['-o', option])
  execFileSync('apt-get', [...options, 'update'], { cwd })
  execFileSync('apt-get', [...options, 'download', ...packages], { cwd })
  for (const file of globSync('*.deb', { cwd }))
    execFileSync('dpkg-deb', ['-x', file, 'root'], { cwd })
  renameSync(join(cwd, 'root'), join(folder, 'root'))
  rmSync(cwd, { recursive: true })
}

/** The mirror from which the system installs its own packages. */
function findMirror(): string {
  const args = ['indextargets', '--no-release-info', '--format', '$(REPO_URI)', 'Release: bookworm']
  const mirror = /^\S+\/debian\/$/m.exec(execFileSync('apt-get', args, { encoding: 'utf8' }))
  if (mirror === null) throw new Error('APT has no source for Debian 12; install it yourself.')
  return mirror[0]
}
