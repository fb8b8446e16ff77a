/**
 * Generates `src/entries/` of the package `settee`, which git ignores. Through these files,
 * `settee/NAME` re-exports `@settee/NAME`.
 *
 * Installing and packing run this file, so it needs neither git nor a development dependency.
 */
import { join, posix } from 'node:path'
import { entryFolder, type Repository } from '../tidy/repository.ts'
import { rootDirectory } from '../tool.ts'
import { writeFolder } from './folders.ts'
import { openManifests, packagesOf } from './packages.ts'

const mainFolder = 'packages/product/settee'

if (import.meta.main) writeEntryFiles()

/** Also deletes the files that are no longer needed. A file that is up to date is not touched. */
export function writeEntryFiles(root: string = rootDirectory): void {
  const files = [...deriveEntryFiles(openManifests(root))].map(
    ([path, text]) => [posix.relative(entryFolder, path), text] as const,
  )
  writeFolder(join(root, entryFolder), new Map(files))
}

/** The text of every generated file, by its path from the root. */
export function deriveEntryFiles(repository: Repository): Map<string, string> {
  const main = packagesOf(repository).find(({ directory }) => directory === mainFolder)!
  const files = new Map<string, string>()
  for (const [key, { '@settee/source': source }] of Object.entries(main.manifest.exports ?? {})) {
    if (source?.startsWith('./src/entries/') !== true) continue
    files.set(posix.join(mainFolder, source), formatEntry(posix.join('@settee', key)))
  }
  return files
}

function formatEntry(from: string): string {
  return `// Written by \`npm run entries\`.
import '@settee/kit/internal/node-version'

export * from '${from}'
`
}
