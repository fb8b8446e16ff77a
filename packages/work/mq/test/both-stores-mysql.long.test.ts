/** The queue's tests, on MySQL. */
import { after } from 'node:test'
import { shareMysqlFamily } from '@settee/databases/shared'
import { testSuitesOnDatabase } from './support/both-stores.ts'

const database = await shareMysqlFamily()
after(() => database.stop())

testSuitesOnDatabase(database.url)
