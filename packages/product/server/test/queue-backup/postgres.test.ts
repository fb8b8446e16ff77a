import { after } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { testRoundTrip } from './backup-cases.ts'
import { testRepair } from './damage-cases.ts'

const database = await sharePostgres()
after(() => database.stop())

testRoundTrip(database.url)
testRepair(database.url, ['deleted'])
