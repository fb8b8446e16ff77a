/** A program written against an earlier release still runs. */
import { test } from 'node:test'
import { checkProject } from '../src/check-project.ts'
import { listEarlierReleases } from '../src/releases.ts'

for (const release of listEarlierReleases()) {
  test(`the project of "settee init" of ${release} passes its audit`, () => checkProject(release))
}
