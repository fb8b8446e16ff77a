/** A backup that a release has taken restores whole in today's code. */
import { test } from 'node:test'
import { checkBackup } from '../src/data/check-fixture.ts'
import { listReleases, snapshotFiles, unpackFixture } from '../src/releases.ts'

for (const release of listReleases(snapshotFiles.standalone)) {
  for (const kind of ['standalone', 'cluster'] as const) {
    test(`restores a ${kind} backup of ${release}`, async () => {
      using folder = unpackFixture(release, snapshotFiles[kind])
      await checkBackup(folder.path)
    })
  }
}
