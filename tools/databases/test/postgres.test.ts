// Needs its own process: it changes variables and the umask.
// CI repeats this file without a locale and in a time zone far from UTC.
import { Client } from 'pg'
import { startPostgres } from '../src/postgres.ts'
import { checkServer } from './support/server.ts'

checkServer({
  file: 'postgres.ts',
  start: startPostgres,
  async query({ url }, sql) {
    const client = new Client({ connectionString: url })
    await client.connect()
    const { rows } = await client.query<unknown[]>({ text: sql, rowMode: 'array' })
    await client.end()
    return rows[0]?.[0]
  },
  timeZone: 'SHOW timezone',
  badArguments: ['-c', 'nonsense=1'],
  complaint: /^PostgreSQL cannot run here: .*"nonsense"/,
})
