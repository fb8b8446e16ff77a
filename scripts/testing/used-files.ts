/** Finds the files that a test or a program consists of. */
import { posix } from 'node:path'
import { isTestFile, type Repository } from '../tidy/repository.ts'

const commentLines = /^\s*(\/\/|\/?\*).*/gm
/** A path in quotes, or after a folder in a template literal. */
const namedFiles = /(?<=['}])[\w./-]+\.tsx?(?=['`])/g

/**
 * Returns the code, without comments, of `file` and of each file that it imports or starts by a
 * relative path. That omits the product's source. A file that has been deleted has no code.
 */
export function readUsedFiles(repository: Repository, file: string): Map<string, string> {
  const codeOf = (path: string): string =>
    (repository.read(path) ?? '').replaceAll(commentLines, '')
  const used = new Map([[file, codeOf(file)]])
  for (const [path, code] of used) {
    for (const [name] of code.matchAll(namedFiles)) {
      const next = posix.join(posix.dirname(path), name)
      const isProduct = next.startsWith('packages/') && !isTestFile(next)
      if (!isProduct && !used.has(next)) used.set(next, codeOf(next))
    }
  }
  return used
}
