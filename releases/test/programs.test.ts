/** A program written against the last release still runs. */
import { test } from 'node:test'
import { checkProject } from '../src/check-project.ts'
import { listEarlierReleases, snapshotFiles } from '../src/releases.ts'

for (const release of listEarlierReleases(snapshotFiles.project)) {
  test(`the project of "settee init" of ${release} passes its audit`, () => checkProject(release))
}
