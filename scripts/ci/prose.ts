/** Tells prose from source, and finds the checks that read prose. */
import { posix } from 'node:path'
import { declaredOwnersOf, ownerOf } from '../testing/ownership.ts'
import { isTestFile, type Repository } from '../tidy/repository.ts'

/** Markdown in a template or a fixture is an input of the product or of a test. */
export function isProse(path: string): boolean {
  if (path.startsWith('docs/')) return true
  return path.endsWith('.md') && !/\/(templates|fixtures|new-package)\//.test(path)
}

const commentLines = /^\s*(\/\/|\/?\*).*/gm
const namesProse = /\.md\b|['`/]docs['/]/
const namedFiles = /(?<=')[\w./-]+\.ts(?=')/g

/**
 * Whether the test or program `file` covers `docs`, or its code names a Markdown file or the folder
 * `docs`. That includes the files that it imports or starts by a relative path, but not the product.
 */
export function readsProse(repository: Repository, file: string): boolean {
  const owners = declaredOwnersOf(repository.read(file)!) ?? [ownerOf(file)]
  if (owners.includes('docs')) return true
  const reached = new Set([file])
  for (const path of reached) {
    const code = (repository.read(path) ?? '').replaceAll(commentLines, '')
    if (namesProse.test(code)) return true
    for (const [name] of code.matchAll(namedFiles)) {
      const next = posix.join(posix.dirname(path), name)
      if (!next.startsWith('packages/') || isTestFile(next)) reached.add(next)
    }
  }
  return false
}
