import { after } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { testBackupUnderLoad, testDump } from './backup-cases.ts'

const database = await sharePostgres()
after(() => database.stop())

for (const count of [1, 3]) testBackupUnderLoad(database.url, count)
testDump(database.url)
