// covers: server cluster journal
/** The connections and the incidents of a node's MySQL or MariaDB. */
import { after } from 'node:test'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { testConnectionLimit, testLockedTables, testTooFewConnections } from './rules.ts'

const server = await startMysqlFamily()
after(() => server.stop())

testConnectionLimit(server.url, 12)
testConnectionLimit(server.url, 4, { 'cluster.database-connections': '4' })
testLockedTables(server.url)
testTooFewConnections(server.url)
