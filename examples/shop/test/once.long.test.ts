import { test } from 'node:test'
import { assertRunPasses } from './support/bounded-run.ts'

for (const [db, description] of [
  ['mysql', /databases: MySQL 8\.4\.\d+/],
  ['mariadb', /databases: MariaDB \d+/],
  ['mixed', /databases: order on PostgreSQL \d.*stock on MariaDB \d.*account on PostgreSQL \d/],
  ['sharded', /databases: order on 4 shards of PostgreSQL \d.*stock on PostgreSQL \d/],
] as const) {
  test(`a bounded run on ${db} passes its audit and ends with a JSON summary`, () =>
    assertRunPasses(db, description))
}
