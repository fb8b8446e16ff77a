/** Tells prose from source, and finds the checks that read prose. */
import { declaredOwnersOf, ownerOf } from '../testing/ownership.ts'
import { readUsedFiles } from '../testing/used-files.ts'
import type { Repository } from '../tidy/repository.ts'

/** Markdown in a template or a fixture is an input of the product or of a test. */
export function isProse(path: string): boolean {
  if (path.startsWith('docs/')) return true
  return path.endsWith('.md') && !/\/(templates|fixtures|new-package)\//.test(path)
}

const namesProse = /\.md\b|['`/]docs['/]/

/**
 * Whether the test or program `file` covers `docs`, or its code names a Markdown file or the folder
 * `docs`. That includes the files that it imports or starts by a relative path, but not the product.
 */
export function readsProse(repository: Repository, file: string): boolean {
  const owners = declaredOwnersOf(repository.read(file)!) ?? [ownerOf(file)]
  if (owners.includes('docs')) return true
  return readUsedFiles(repository, file)
    .values()
    .some((code) => namesProse.test(code))
}
