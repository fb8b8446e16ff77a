/** The queue's tests, on PostgreSQL. */
import { after } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { testSuitesOnDatabase } from './support/both-stores.ts'

const database = await sharePostgres()
after(() => database.stop())

testSuitesOnDatabase(database.url)
