/** Identifies the content of a checkout, committed or not, in the same way on every machine. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { isProse } from './prose.ts'

/** Two digests, so that a change to prose keeps the results of the checks that read none. */
export interface Tree {
  readonly source: string
  readonly prose: string
}

export const resultsFolder = '.ci/results'

/** They follow from the results, so they must not invalidate them. */
function isOutput(path: string): boolean {
  return path.startsWith(`${resultsFolder}/`) || path === 'scripts/testing/durations.json'
}

export function identifyTree(root: string): Tree {
  const hashes = { source: createHash('sha256'), prose: createHash('sha256') }
  const blobs = listBlobs(root)
  for (const path of [...blobs.keys()].toSorted()) {
    if (isOutput(path)) continue
    hashes[isProse(path) ? 'prose' : 'source'].update(`${path}\0${blobs.get(path)}\0`)
  }
  const digest = (kind: keyof Tree): string => hashes[kind].digest('hex').slice(0, 16)
  return { source: digest('source'), prose: digest('prose') }
}

/** The git object id of each file that git tracks or would track. */
function listBlobs(root: string): Map<string, string> {
  const git = (words: readonly string[], input?: string): string =>
    execFileSync('git', ['-c', 'safe.directory=*', ...words], {
      cwd: root,
      input,
      encoding: 'utf8',
      maxBuffer: 64 * 2 ** 20,
    })
  const list = (...flags: string[]): string[] =>
    git(['ls-files', '-z', ...flags])
      .split('\0')
      .slice(0, -1)
  const blobs = new Map(
    list('--stage').map((line) => [line.slice(line.indexOf('\t') + 1), line.split(' ')[1]!]),
  )
  const changed = list('--modified', '--others', '--exclude-standard')
  for (const path of changed) blobs.delete(path)
  const present = changed.filter(
    (path) => statSync(join(root, path), { throwIfNoEntry: false })?.isFile() === true,
  )
  const input = present.map((path) => `${path}\n`).join('')
  const ids = git(['hash-object', '--stdin-paths'], input).split('\n')
  for (const [index, path] of present.entries()) blobs.set(path, ids[index]!)
  return blobs
}
