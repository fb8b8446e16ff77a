/** Builds the working tree or a commit as `npm pack` does, and caches the builds. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { cpSync, existsSync, globSync, mkdirSync, readFileSync } from 'node:fs'
import { renameSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { checkOut, resolveCommit } from '@settee/releases/checkout'
import { findMainPackage } from '@settee/releases/packages'
import { readReleaseCommits } from '@settee/releases/published'
import { lockCheckout } from '../../../scripts/checkout-lock.ts'
import { buildSettee, copyDependencies, copySettee, readManifest, root } from '../installed.ts'

/** A release, another commit, or the working tree. */
export interface Source {
  /** As the user has named it. */
  readonly name: string
  /** Undefined for the working tree. */
  readonly commit: string | undefined
}

export interface Build extends Source {
  /** For a commit that is not a release, it ends with `+COMMIT`. */
  readonly version: string
  /** It has the installed package in `settee`, and the shop's JavaScript in `demo`. */
  readonly folder: string
}

export const workingTree: Source = { name: 'the working tree', commit: undefined }

const cacheFolder = join(root, 'node_modules', '.cache', 'bench-builds')
/** The code that decides what a cached build contains. */
const recipeUrls = [
  import.meta.url,
  import.meta.resolve('../installed.ts'),
  import.meta.resolve('@settee/releases/checkout'),
  import.meta.resolve('@settee/releases/packages'),
]

/** @param name a release of the table in releases/README.md, or anything that git resolves. */
export function findSource(name: string): Source {
  const releases = readReleaseCommits()
  const commit = resolveCommit(releases.get(name) ?? name)
  if (commit !== undefined) return { name, commit }
  if (releases.has(name)) {
    throw new Error(
      `Git does not have the release "${name}". Enter its commit in releases/README.md, or in a shallow clone run "git fetch --unshallow".`,
    )
  }
  // The releases that are named by their commit are too old for a comparison.
  const names = [...releases.keys()].filter((one) => one.includes('.')).join(', ')
  throw new Error(`"${name}" is neither a git commit nor one of the releases ${names}.`)
}

export async function build(source: Source): Promise<Build> {
  const { name, commit } = source
  using _lock = lockCheckout('bench-builds')
  const folder = join(cacheFolder, `${commit ?? `tree-${hashWorkingTree()}`}-${hashRecipe()}`)
  if (!existsSync(folder)) {
    console.log(`Building ${name}; later runs reuse the build`)
    // A build gets its final name last, so an interrupted one counts as none.
    const unfinished = join(cacheFolder, 'unfinished')
    rmSync(unfinished, { recursive: true, force: true })
    if (commit === undefined) buildWorkingTree(unfinished, folder)
    else await buildCommit(unfinished, name, commit)
    renameSync(unfinished, folder)
  }
  const { version } = readManifest(join(folder, 'settee'))
  const released = readReleaseCommits().get(version)
  const isPlain = commit === undefined || (released !== undefined && commit.startsWith(released))
  return { ...source, folder, version: isPlain ? version : `${version}+${commit.slice(0, 9)}` }
}

function buildWorkingTree(unfinished: string, folder: string): void {
  for (const older of globSync('tree-*', { cwd: cacheFolder }))
    rmSync(join(cacheFolder, older), { recursive: true })
  buildInto(unfinished, root)
  if (!folder.includes(hashWorkingTree()))
    throw new Error('The working tree has changed during its build; run the command again.')
}

async function buildCommit(unfinished: string, name: string, commit: string): Promise<void> {
  using checkout = await checkOut(commit, { withBuildTools: true })
  if (!existsSync(join(checkout.path, 'scripts', 'pack', 'bundle.ts')))
    throw new Error(`"${name}" does not build a single package; choose 0.2.0 or a later commit.`)
  buildInto(unfinished, checkout.path)
}

function buildInto(folder: string, checkout: string): void {
  buildSettee(checkout)
  const installed = join(folder, 'settee')
  mkdirSync(installed, { recursive: true })
  copySettee(checkout, installed)
  copyDependencies(checkout, Object.keys(readManifest(checkout).dependencies ?? {}), installed)
  cpSync(join(findMainPackage(checkout), 'dist', 'demo'), join(folder, 'demo'), { recursive: true })
}

function hashRecipe(): string {
  const hash = createHash('sha256').update(`${process.version} ${process.platform} ${process.arch}`)
  for (const url of recipeUrls) hash.update(readFileSync(fileURLToPath(url)))
  return hash.digest('hex').slice(0, 12)
}

/** Covers uncommitted and new files, and the installed dependencies. */
function hashWorkingTree(): string {
  const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ':!bench', ':!docs']
  const options = { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 } as const
  const paths = execFileSync('git', ['-c', 'safe.directory=*', ...list], options).split('\0')
  const hash = createHash('sha256')
  for (const path of [...paths.toSorted(), 'node_modules/.package-lock.json']) {
    const file = join(root, path)
    if (statSync(file, { throwIfNoEntry: false })?.isFile())
      hash.update(`${path}\0`).update(readFileSync(file)).update('\0')
  }
  return hash.digest('hex').slice(0, 16)
}
