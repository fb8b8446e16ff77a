/** Identifies the content of a checkout, committed or not, in the same way on every machine. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { statSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import { isProse } from './prose.ts'

/** Two digests, so that a change to prose keeps the results of the checks that read none. */
export interface Tree {
  readonly source: string
  readonly prose: string
}

export const resultsFolder = '.ci/results'

/** They follow from the results, so they must not invalidate them. */
export function isOutput(path: string): boolean {
  return path.startsWith(`${resultsFolder}/`) || path === 'scripts/testing/durations.json'
}

export function identifyTree(root: string): Tree {
  return digestFiles(listBlobs(root))
}

/** The time of modification of each file. It also shows an edit that has been undone since. */
export type Stamps = ReadonlyMap<string, number | undefined>

export function stampTree(root: string): Stamps {
  const paths = listFiles(root, '--cached', '--others', '--exclude-standard')
  return new Map(paths.map((path) => [path, statOf(root, path)?.mtimeMs]))
}

/** The files that have been written, added or deleted since `before`. */
export function listEditedFiles(root: string, before: Stamps): string[] {
  const now = stampTree(root)
  const paths = [...new Set(before.keys()).union(now)]
  return paths.filter((path) => !isOutput(path) && before.get(path) !== now.get(path))
}

export function kindOf(path: string): keyof Tree {
  return isProse(path) ? 'prose' : 'source'
}

function digestFiles(values: ReadonlyMap<string, string>): Tree {
  const hashes = { source: createHash('sha256'), prose: createHash('sha256') }
  for (const path of [...values.keys()].toSorted()) {
    if (isOutput(path)) continue
    hashes[kindOf(path)].update(`${path}\0${values.get(path)}\0`)
  }
  const digest = (kind: keyof Tree): string => hashes[kind].digest('hex').slice(0, 16)
  return { source: digest('source'), prose: digest('prose') }
}

/** The mode and git object id of each file that git tracks or would track. */
function listBlobs(root: string): Map<string, string> {
  const staged = listFiles(root, '--stage').map((line) => /^(\S+ \S+) \d\t([^]*)/.exec(line)!)
  const blobs = new Map(staged.map(([, blob, path]) => [path!, blob!]))
  // Git reports no change to a file with the flag assume-unchanged or skip-worktree.
  const flagged = listFiles(root, '-v').flatMap((line) =>
    /^[a-zS]/.test(line) ? line.slice(2) : [],
  )
  const changed = [...flagged, ...listFiles(root, '--modified', '--others', '--exclude-standard')]
  for (const path of changed) blobs.delete(path)
  const present = changed.filter((path) => statOf(root, path)?.isFile() === true)
  const input = present.map((path) => `${path}\n`).join('')
  const ids = runGit(root, ['hash-object', '--stdin-paths'], input).split('\n')
  for (const [index, path] of present.entries()) {
    const isExecutable = (statOf(root, path)!.mode & 0o100) !== 0
    blobs.set(path, `${isExecutable ? '100755' : '100644'} ${ids[index]}`)
  }
  return blobs
}

function statOf(root: string, path: string): Stats | undefined {
  return statSync(join(root, path), { throwIfNoEntry: false })
}

function listFiles(root: string, ...flags: string[]): string[] {
  return runGit(root, ['ls-files', '-z', ...flags])
    .split('\0')
    .slice(0, -1)
}

function runGit(cwd: string, words: readonly string[], input?: string): string {
  const options = { cwd, input, encoding: 'utf8', maxBuffer: 64 * 2 ** 20 } as const
  return execFileSync('git', ['-c', 'safe.directory=*', ...words], options)
}
