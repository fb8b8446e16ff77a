/**
 * The snapshot of the current version; the system tests take it over when the version is raised.
 * A file that it does not have yet is written for the test, which shows that its writer still works.
 */
import { join } from 'node:path'
import { test } from 'node:test'
import { checkProject } from '../src/check-project.ts'
import { checkCluster, checkRaft, checkStandalone } from '../src/data/check-fixture.ts'
import { serviceChecks, type FixtureCheck } from '../src/fixture-checks.ts'
import {
  createTemporaryFolder,
  currentVersion,
  listReleases,
  rootDirectory,
  snapshotFiles as files,
} from '../src/releases.ts'
import { snapshotWriters } from '../src/snapshot-writers.ts'

const version = currentVersion()
const checks: readonly FixtureCheck[] = [
  [files.project, 'the project of "settee init" passes its audit', checkProject],
  [files.standalone, 'the folder of a server opens', checkStandalone],
  [files.cluster, 'the journal in PostgreSQL and the folder of a node open', checkCluster],
  [files.raft, 'the folder of a node on Raft opens', checkRaft],
  ...serviceChecks,
]

for (const [file, title, check] of checks) {
  test(`${version}: ${title}`, async () => {
    if (listReleases(file).includes(version)) return check(version)
    using temporary = createTemporaryFolder()
    await snapshotWriters[file](rootDirectory, join(temporary.path, file))
    await check(temporary.path)
  })
}
