/** Data that an earlier release has stored opens whole in today's code, and its unfinished work ends. */
import { describe, it } from 'node:test'
import { checkCluster, checkRaft, checkStandalone } from '../src/data/check-fixture.ts'
import { listEarlierReleases, listFilesOf, snapshotFiles } from '../src/releases.ts'

for (const release of listEarlierReleases(snapshotFiles.standalone)) {
  describe(`the data of ${release}`, () => {
    it('opens from the folder of a server', () => checkStandalone(release))
    it('opens from a journal in PostgreSQL and the folder of a node', () => checkCluster(release))
    if (listFilesOf(release).includes(snapshotFiles.raft)) {
      it('opens from the folder of a node on Raft', () => checkRaft(release))
    }
  })
}
