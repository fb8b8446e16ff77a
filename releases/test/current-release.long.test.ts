/** The snapshot of the current version. The system tests take it over when the version is raised. */
import { test } from 'node:test'
import { checkProject } from '../src/check-project.ts'
import { checkCluster, checkStandalone } from '../src/data/check-fixture.ts'
import { currentVersion } from '../src/releases.ts'

const release = currentVersion()

test(`the project of "settee init" of ${release} passes its audit`, () => checkProject(release))
test(`the folder of a server of ${release} opens`, () => checkStandalone(release))
test(`the journal in PostgreSQL and the folder of a node of ${release} open`, () =>
  checkCluster(release))
