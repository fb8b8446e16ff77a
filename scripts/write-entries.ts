/**
 * `npm run entries`: after a change to the entry points or dependencies of a package, updates the
 * manifests of `settee` and of the root, and generates the files that only re-export.
 */
import './answer-help.ts'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deriveManifests } from './pack/entries.ts'
import { writeEntryFiles } from './pack/entry-files.ts'
import { openManifests } from './pack/packages.ts'
import { rootDirectory } from './tool.ts'

for (const [path, text] of deriveManifests(openManifests())) {
  writeFileSync(join(rootDirectory, path), text)
}
writeEntryFiles()
