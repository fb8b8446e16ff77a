/**
 * `npm run release:snapshot [-- [--only PARTS] [--overwrite] | --complete RELEASE]`: writes the
 * public names, the declarations, the project of `settee init` and the data fixtures of the version
 * in development into `releases/fixtures/VERSION`.
 *
 * `--only` takes `api`, `data` or names of files, with commas.
 * `--overwrite` replaces existing files of that version. It is refused for a published release.
 * `--complete RELEASE` adds the files that a published release lacks, with the code of its commit.
 */
import '../../scripts/answer-help.ts'
import { constants, copyFileSync, existsSync, mkdirSync } from 'node:fs'
import { join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { checkOut } from './checkout.ts'
import { isInDevelopment, readChangelog, readReleaseCommits } from './published.ts'
import {
  apiFiles,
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
  options: {
    overwrite: { type: 'boolean', default: false },
    complete: { type: 'string' },
    only: { type: 'string', default: 'api,data' },
  },
})

if (flags.complete === undefined) await writeVersionInDevelopment(currentVersion())
else await completeRelease(flags.complete)

async function writeVersionInDevelopment(version: string): Promise<void> {
  const parts = flags.only.split(',')
  const all = listFilesOf(version)
  const unknown = parts.find((part) => !['api', 'data', ...all].includes(part))
  const files = all.filter(
    (file) => parts.includes(file) || parts.includes(apiFiles.includes(file) ? 'api' : 'data'),
  )
  const existing = files.find((file) => existsSync(join(folderOf(version), file)))
  if (unknown !== undefined) {
    refuse(`--only takes api, data or one of ${all.join(', ')}, and not "${unknown}".`)
  } else if (!isInDevelopment(version, readChangelog())) {
    refuse(
      `CHANGELOG.md has no heading "## ${version} (not yet released)", and the snapshot of a ` +
        'published release is never written again. Raise the version in package.json.',
    )
  } else if (existing !== undefined && !flags.overwrite) {
    refuse(`The version "${version}" already has ${existing}. Pass --overwrite to replace it.`)
  } else {
    await writeFiles(rootDirectory, version, files, 0)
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
