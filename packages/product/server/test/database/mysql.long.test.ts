/** The connections and the incidents of a node's MySQL or MariaDB. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { install, untilNoIncident, untilOnlyIncident } from './installation.ts'
import { testConnectionLimit, testLockedTables, testTooFewConnections } from './rules.ts'

const server = await startMysqlFamily()
after(() => server.stop())

testConnectionLimit(server.url, 12)
testConnectionLimit(server.url, 4, { 'cluster.database-connections': '4' })
testLockedTables(server.url)
testTooFewConnections(server.url)

test('an unforeseen error of statements is one incident, and costs no connection', async (t) => {
  const site = await install(t, server.url)
  await site.work(20)
  await site.untilTablesAreUsed()
  await site.sql(`CREATE TRIGGER refuse BEFORE UPDATE ON settee_archive FOR EACH ROW
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'not today'`)
  const countLogins = async () =>
    Number((await site.sql("SHOW GLOBAL STATUS LIKE 'Connections'"))[0]!['Value'])
  const loginCount = await countLogins()
  await site.work(20)
  await untilOnlyIncident(site.node, 'databaseRefuses', /not today\. This delays the archive\./)
  assert.ok((await countLogins()) - loginCount < 5)
  await site.sql('DROP TRIGGER refuse')
  await untilNoIncident(site.node)
  await site.finish()
})
