/**
 * The input of the tidy rules: the files that git tracks or would track, the generated entry
 * points, and the manifests of the workspaces. A rule is a function from a {@link Repository} to
 * problems, so a test can pass it a repository made of strings.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, readFileSync, statSync } from 'node:fs'
import { join, posix, sep } from 'node:path'

export interface Repository {
  /** Paths from the root with forward slashes, sorted. */
  readonly files: readonly string[]
  /** Returns the text of a file, tracked or not; undefined if it does not exist. */
  read(path: string): string | undefined
}

/** One sentence: what is wrong, where, and what to do. */
export type Problem = string

export type Rule = (repository: Repository) => readonly Problem[]

/** The parts of package.json that rules read. */
export interface Manifest {
  readonly name: string
  readonly version: string
  readonly license?: string
  readonly description?: string
  /** True when npm must not publish it. */
  readonly private?: boolean
  /** What npm publishes. */
  readonly files?: readonly string[]
  /** The files that a bundler must keep even if none of their exports is used. */
  readonly sideEffects?: false | readonly string[]
  readonly exports?: Readonly<Record<string, Readonly<Record<string, string>>>>
  readonly imports?: Readonly<Record<string, Readonly<Record<string, string>>>>
  readonly bin?: Readonly<Record<string, string>>
  readonly dependencies?: Readonly<Record<string, string>>
  readonly devDependencies?: Readonly<Record<string, string>>
  readonly peerDependencies?: Readonly<Record<string, string>>
  readonly optionalDependencies?: Readonly<Record<string, string>>
}

/** A folder with a package.json below the root. */
export interface Workspace {
  /** Such as `packages/transactions/tx`. */
  readonly directory: string
  readonly manifest: Manifest
}

/** The source folder that scripts/pack/entry-files.ts writes, and that git ignores. */
export const entryFolder = 'packages/product/settee/src/entries'

/** The repository on disk at `root`. */
export function openRepository(root: string): Repository {
  // A clone that belongs to another user is safe here, because git only lists file names.
  const listing = execFileSync(
    'git',
    ['-c', 'safe.directory=*', 'ls-files', '-z', '--cached', '--others', '--exclude-standard'],
    { cwd: root, encoding: 'utf8', maxBuffer: 64 * 2 ** 20 },
  )
  const generated = globSync(`${entryFolder}/**`, { cwd: root }).map((path) =>
    path.replaceAll(sep, '/'),
  )
  const files = [...new Set([...listing.split('\0'), ...generated])]
    .filter((path) => statSync(join(root, path), { throwIfNoEntry: false })?.isFile() === true)
    .toSorted()
  const texts = new Map<string, string>()
  return {
    files,
    read(path) {
      const known = texts.get(path)
      if (known !== undefined) return known
      if (!existsSync(join(root, path))) return undefined
      const text = readFileSync(join(root, path), 'utf8')
      texts.set(path, text)
      return text
    },
  }
}

const workspaceManifest =
  /^((packages\/[^/]+|examples|tools)\/[^/]+|bench|interop|releases)\/package\.json$/

export function workspacesOf(repository: Repository): Workspace[] {
  return repository.files
    .filter((path) => workspaceManifest.test(path))
    .map((path) => ({
      directory: posix.dirname(path),
      manifest: JSON.parse(repository.read(path)!) as Manifest,
    }))
}

/**
 * The TypeScript files below `directory`, except fixtures and nested packages. Without a directory,
 * those of the whole repository.
 */
export function codeFiles(repository: Repository, directory = ''): string[] {
  const prefix = directory === '' ? '' : `${directory}/`
  const nested = repository.files
    .filter((path) => path.startsWith(prefix) && path.endsWith('/package.json'))
    .map((path) => `${posix.dirname(path)}/`)
    .filter((folder) => directory !== '' && folder !== prefix)
  return repository.files.filter(
    (path) =>
      path.startsWith(prefix) &&
      /\.tsx?$/.test(path) &&
      !path.includes('/fixtures/') &&
      !nested.some((folder) => path.startsWith(folder)),
  )
}

/** The TypeScript files of all published packages. */
export function packageFiles(repository: Repository): string[] {
  return codeFiles(repository).filter(
    (path) => path.startsWith('packages/') && !path.includes('/templates/'),
  )
}

/** Whether the file is a test or test support. */
export function isTestFile(path: string): boolean {
  return /\.test\.tsx?$|\/test\/|\/test-support\//.test(path)
}

/** Returns `tx` for a path in `packages/transactions/tx`; undefined outside the packages. */
export function packageNameOf(path: string): string | undefined {
  return /^packages\/[^/]+\/([^/]+)\//.exec(path)?.[1]
}
