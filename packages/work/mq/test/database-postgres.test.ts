/** The queue in PostgreSQL. */
import { after } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { testDatabaseRules } from './support/database-rules.ts'

const database = await sharePostgres()
after(() => database.stop())

testDatabaseRules(database.url)
