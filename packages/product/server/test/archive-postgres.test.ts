import { after } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import pg from 'pg'
import { testArchiveInDatabase } from './support/archive-database.ts'

const server = await sharePostgres()
const client = new pg.Client({ connectionString: server.url })
await client.connect()
after(() => client.end().then(() => server.stop()))

testArchiveInDatabase({
  url: server.url,
  isPostgres: true,
  async sql(text) {
    const query: pg.QueryArrayConfig = { text, rowMode: 'array' }
    return (await client.query<unknown[]>(query)).rows
  },
})
