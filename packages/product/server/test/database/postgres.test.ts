/** The connections and the incidents of a node's database. See also the long tests beside this. */
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { until } from '@settee/test-support/until'
import {
  connect,
  install,
  listIncidents,
  untilNoIncident,
  untilOnlyIncident,
} from './installation.ts'
import { testConnectionLimit, testLockedTables } from './rules.ts'

// An open write keeps old versions in all databases of its server.
const [server, quietServer] = await Promise.all([startPostgres(), startPostgres()])
after(() => Promise.all([server.stop(), quietServer.stop()]))

testConnectionLimit(server.url, 4, { 'cluster.database-connections': '4' })

describe('incidents', { concurrency: true }, () => {
  testLockedTables(server.url)

  test('a missing right is one incident for all partitions and archives', async (t) => {
    const site = await install(t, server.url, { partitions: 3 })
    await site.work(20)
    await site.untilTablesAreUsed()
    await site.sql(`REVOKE UPDATE ON settee_archive FROM ${site.name}`)
    await site.work(20)
    const message = /permission denied for table settee_archive\. This delays the archive\./
    await untilOnlyIncident(site.node, 'databaseDenied', message)
    // The archive reports by itself after its second attempt.
    const { beat } = (await site.sql('SELECT max(beat) AS beat FROM settee_lease'))[0]!
    await until(() => site.count(`settee_lease WHERE beat > ${String(beat)} + 1`))
    await untilOnlyIncident(site.node, 'databaseDenied', message)
    await site.sql(`GRANT UPDATE ON settee_archive TO ${site.name}`)
    await untilNoIncident(site.node)
    await site.finish()
  })

  test('an open transaction is named when it makes writes slow, until it ends', async (t) => {
    const site = await install(t, quietServer.url)
    const other = await connect(t, site.adminUrl)
    await other('BEGIN ISOLATION LEVEL REPEATABLE READ')
    const { pid } = (await other('SELECT pg_backend_pid() AS pid'))[0]!
    assert.deepEqual(await listIncidents(site.node), [])
    // As many versions as the renewals of 25 minutes leave.
    await site.sql(`DO $$ BEGIN FOR i IN 1..5000 LOOP
      UPDATE settee_lease SET beat = beat + 1; COMMIT; END LOOP; END $$`)
    const message = new RegExp(`session ${String(pid)} .*"reporting"\\) has an open transaction`)
    await untilOnlyIncident(site.node, 'databaseOldTransaction', message)
    await other('COMMIT')
    await untilNoIncident(site.node)
  })
})
