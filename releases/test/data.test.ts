/** Data that a release has stored opens whole in today's code, and its unfinished work ends. */
import { after, describe, it } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { checkFolder } from '../src/data/check-fixture.ts'
import { createDatabase } from '../src/data/postgres.ts'
import { listReleases, snapshotFiles, unpackFixture } from '../src/releases.ts'

const postgres = await startPostgres()
after(() => postgres.stop())

describe('stored data', { concurrency: 2 }, () => {
  for (const release of listReleases(snapshotFiles.standalone)) {
    it(`opens the folder of a server of ${release}`, async () => {
      using folder = unpackFixture(release, snapshotFiles.standalone)
      await checkFolder(folder.path)
    })

    it(`opens the journal in PostgreSQL and the folder of a node of ${release}`, async () => {
      using folder = unpackFixture(release, snapshotFiles.cluster)
      const name = `release_${release.replaceAll(/\W/g, '_')}`
      await checkFolder(folder.path, await createDatabase(postgres.url, name))
    })
  }
})
