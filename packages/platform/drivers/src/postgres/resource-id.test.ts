// Needs its own process: it sets the variables of PostgreSQL's clients.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { resourceIdsOf } from './resource-id.ts'

const cases: readonly [pg.PoolConfig, Record<string, string>, id: string, formerId?: string][] = [
  [{ host: 'db', database: 'a' }, { PGHOST: 'other' }, 'db:5432/a'],
  [{ database: 'a' }, { PGHOST: 'db', PGPORT: '6' }, 'db:6/a', 'localhost:5432/a'],
  [{}, { PGHOST: 'db', PGDATABASE: 'a' }, 'db:5432/a'],
  [{ connectionString: 'postgres:///a?host=db&port=6' }, {}, 'db:6/a', 'localhost:5432/a'],
  [{ connectionString: 'postgres://u@/a?host=/run' }, {}, '/run:5432/a'],
  [{ connectionString: 'postgres://db/a', port: 6 }, {}, 'db:5432/a', 'db:6/a'],
  [{ connectionString: 'postgres://[::1]:6/a%20b' }, {}, '[::1]:6/a%20b'],
]

for (const [options, variables, ...ids] of cases) {
  test(`${JSON.stringify({ ...options, ...variables })} is ${ids[0]}`, () => {
    Object.assign(process.env, { PGHOST: '', PGPORT: '', PGDATABASE: '' }, variables)
    assert.deepEqual(
      Object.values(resourceIdsOf(new pg.Pool(options), undefined)),
      ids.map((id) => `jdbc:postgresql://${id}`),
    )
  })
}
