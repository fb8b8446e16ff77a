import { after } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { testArchiveTables } from './support/archive-rules.ts'

const server = await sharePostgres()
after(() => server.stop())

testArchiveTables('PostgreSQL', () => server.url)
