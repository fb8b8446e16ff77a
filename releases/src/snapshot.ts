/**
 * `npm run release:snapshot [-- --overwrite] [--commit COMMIT]`: writes the public names, the project
 * of `settee init` and the data fixtures of a release into `releases/fixtures/VERSION`.
 *
 * `--overwrite` replaces an existing snapshot. Use it only until that version is released.
 * `--commit COMMIT` runs the code of that commit instead of the working tree, and names the folder
 * after the commit.
 */
import '../../scripts/answer-help.ts'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { startPostgres } from '@settee/databases/postgres'
import { checkOut } from './checkout.ts'
import { encodeNames } from './names/names.ts'
import { readNames } from './names/read-names.ts'
import { environmentWith } from './processes.ts'
import {
  createTemporaryFolder,
  currentVersion,
  folderOf,
  packFixture,
  rootDirectory,
  snapshotFiles,
} from './releases.ts'

const { values: flags } = parseArgs({
  options: { overwrite: { type: 'boolean', default: false }, commit: { type: 'string' } },
})
const release = flags.commit ?? currentVersion()
const target = folderOf(release)

if (flags.commit !== undefined && !/^[0-9a-f]{7,40}$/.test(flags.commit)) {
  console.error(`--commit takes the hash of a commit, not "${flags.commit}"`)
  process.exitCode = 2
} else if (existsSync(target) && !flags.overwrite) {
  console.error(
    `The release "${release}" already has a snapshot. Raise the version in package.json, or pass ` +
      '--overwrite if this version has not been released yet.',
  )
  process.exitCode = 1
} else {
  using checkout = flags.commit === undefined ? undefined : await checkOut(flags.commit)
  // A failed run must leave the existing snapshot as it was.
  using staging = createTemporaryFolder()
  await writeSnapshot(checkout?.path ?? rootDirectory, staging.path)
  cpSync(staging.path, target, { recursive: true })
  console.log(`Wrote ${relative(rootDirectory, target)}`)
}

async function writeSnapshot(root: string, folder: string): Promise<void> {
  writeFileSync(join(folder, snapshotFiles.names), encodeNames(await readNames(root)))
  const template = join(root, 'packages', 'settee', 'templates', 'two-services')
  packFixture(join(folder, snapshotFiles.project), template, 'src')
  await writeData(root, join(folder, snapshotFiles.standalone), [])
  const postgres = await startPostgres()
  try {
    await writeData(root, join(folder, snapshotFiles.cluster), [postgres.url])
  } finally {
    await postgres.stop()
  }
}

async function writeData(root: string, archive: string, args: readonly string[]): Promise<void> {
  using folder = createTemporaryFolder()
  const script = join(root, 'releases', 'src', 'data', 'write-process.ts')
  const writer = fork(script, [folder.path, ...args], { env: environmentWith() })
  const [code] = await once(writer, 'exit')
  if (code !== 0) throw new Error(`the writer of the fixture ended with code ${code}`)
  packFixture(archive, folder.path)
}
