/** A backup that a release has taken restores whole in today's code. */
import { test } from 'node:test'
import { checkBackup } from '../src/data/check-fixture.ts'
import { listReleases, snapshotFiles } from '../src/releases.ts'

for (const kind of ['standalone', 'cluster', 'raft'] as const) {
  for (const release of listReleases(snapshotFiles[kind])) {
    test(`restores a ${kind} backup of ${release}`, () => checkBackup(release, kind))
  }
}
