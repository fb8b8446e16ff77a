/** The queue in MySQL. */
import { after } from 'node:test'
import { shareMysqlFamily } from '@settee/databases/shared'
import { testDatabaseRules } from './support/database-rules.ts'

const database = await shareMysqlFamily()
after(() => database.stop())

testDatabaseRules(database.url)
