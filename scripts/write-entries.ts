/**
 * `npm run entries`: after a package has gained or lost an entry point or a dependency, brings the
 * re-exports `settee/NAME` and the dependencies of the single package up to date.
 */
import './answer-help.ts'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { deriveFiles, isEntryFile } from './pack/entries.ts'
import { openRepository } from './tidy/repository.ts'
import { rootDirectory } from './tool.ts'

const repository = openRepository(rootDirectory)
const derived = deriveFiles(repository)
for (const path of repository.files) {
  if (isEntryFile(path) && !derived.has(path)) rmSync(join(rootDirectory, path))
}
for (const [path, text] of derived) {
  mkdirSync(dirname(join(rootDirectory, path)), { recursive: true })
  writeFileSync(join(rootDirectory, path), text)
}
