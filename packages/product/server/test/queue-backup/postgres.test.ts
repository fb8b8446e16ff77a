// covers: server cluster journal mq
import { after } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { testRoundTrip } from './backup-cases.ts'

const database = await sharePostgres()
after(() => database.stop())

testRoundTrip(database.url)
