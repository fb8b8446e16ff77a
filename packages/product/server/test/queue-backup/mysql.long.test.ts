import { after } from 'node:test'
import { shareMysqlFamily, uniqueDatabaseName } from '@settee/databases/shared'
import mysql from 'mysql2/promise'
import { testBackupUnderLoad, testDump, testRoundTrip } from './backup-cases.ts'
import { testLostTable, testRepair, testRunningDamage } from './damage-cases.ts'

const server = await shareMysqlFamily()
after(() => server.stop())
const database = uniqueDatabaseName('queue_backup')
const connection = await mysql.createConnection(server.url)
await connection.query(`CREATE DATABASE ${database}`).finally(() => connection.end())
const url = new URL(`/${database}`, server.url).href

testRoundTrip(url)
for (const count of [1, 3]) testBackupUnderLoad(url, count)
testDump(url)
testRepair(url, ['deleted'])
testRunningDamage(url)
testLostTable(url)
