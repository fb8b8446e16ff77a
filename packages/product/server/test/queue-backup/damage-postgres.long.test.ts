import { after } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { testLostTable, testRepair, testRunningDamage } from './damage-cases.ts'

const database = await sharePostgres()
after(() => database.stop())

testRepair(database.url, ['zeroed'])
testRunningDamage(database.url)
testLostTable(database.url)
