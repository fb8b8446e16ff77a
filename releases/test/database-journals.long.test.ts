/** The slow checks, on every release. A file that the current version lacks is written first. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { longChecks } from '../src/fixture-checks.ts'
import {
  createTemporaryFolder,
  currentVersion,
  listReleases,
  rootDirectory,
} from '../src/releases.ts'
import { snapshotWriters } from '../src/snapshot-writers.ts'

const temporary = createTemporaryFolder()
after(() => temporary.remove())

for (const [file, title, check] of longChecks) {
  const releases = listReleases(file)
  for (const release of releases) test(`${release}: ${title}`, () => check(release))
  if (releases.includes(currentVersion())) continue
  test(`${currentVersion()}: ${title}`, async () => {
    const target = join(temporary.path, file)
    if (!existsSync(target)) await snapshotWriters[file](rootDirectory, target)
    await check(temporary.path)
  })
}
