/**
 * `npm run release:snapshot [-- --overwrite | --complete RELEASE]`: writes the public names, the
 * declarations, the project of `settee init` and the data fixtures of the version in development
 * into `releases/fixtures/VERSION`.
 *
 * `--overwrite` replaces the snapshot of that version. It is refused for a published release.
 * `--complete RELEASE` adds the files that a published release lacks, with the code of its commit.
 */
import '../../scripts/answer-help.ts'
import { constants, copyFileSync, existsSync, mkdirSync } from 'node:fs'
import { join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { checkOut } from './checkout.ts'
import { isInDevelopment, readChangelog, readReleaseCommits } from './published.ts'
import {
  createTemporaryFolder,
  currentVersion,
  folderOf,
  listFilesOf,
  rootDirectory,
  snapshotFiles,
  type SnapshotFile,
} from './releases.ts'
import { snapshotWriters } from './snapshot-writers.ts'

const { values: flags } = parseArgs({
  options: { overwrite: { type: 'boolean', default: false }, complete: { type: 'string' } },
})

if (flags.complete === undefined) await writeVersionInDevelopment(currentVersion())
else await completeRelease(flags.complete)

async function writeVersionInDevelopment(version: string): Promise<void> {
  if (!isInDevelopment(version, readChangelog())) {
    refuse(
      `CHANGELOG.md has no heading "## ${version} (not yet released)", and the snapshot of a ` +
        'published release is never written again. Raise the version in package.json.',
    )
  } else if (existsSync(folderOf(version)) && !flags.overwrite) {
    refuse(`The version "${version}" already has a snapshot. Pass --overwrite to replace it.`)
  } else {
    await writeFiles(rootDirectory, version, listFilesOf(version), 0)
  }
}

async function completeRelease(release: string): Promise<void> {
  const commit = readReleaseCommits().get(release)
  const missing = listFilesOf(release).filter((file) => !existsSync(join(folderOf(release), file)))
  if (flags.overwrite) {
    refuse('--complete only adds files. Remove --overwrite.')
  } else if (commit === undefined) {
    refuse(`releases/README.md names no commit for a release "${release}".`)
  } else if (missing.length === 0) {
    console.log(`The snapshot of "${release}" is complete.`)
  } else {
    using checkout = await checkOut(commit, {
      withTypes: missing.includes(snapshotFiles.declarations),
    })
    await writeFiles(checkout.path, release, missing, constants.COPYFILE_EXCL)
  }
}

async function writeFiles(
  root: string,
  release: string,
  files: readonly SnapshotFile[],
  copyMode: number,
): Promise<void> {
  // A failed run must leave the existing snapshot as it was.
  using staging = createTemporaryFolder()
  for (const file of files) await snapshotWriters[file](root, join(staging.path, file))
  mkdirSync(folderOf(release), { recursive: true })
  for (const file of files) {
    const target = join(folderOf(release), file)
    copyFileSync(join(staging.path, file), target, copyMode)
    console.log(`Wrote ${relative(rootDirectory, target)}`)
  }
}

function refuse(message: string): void {
  console.error(message)
  process.exitCode = 1
}
