/** Runs `npm start -- --once` as a new user would, on databases that npm does not install. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { mysqlFlavour } from '@settee/databases/mysql-flavour'
import { assertRunPasses } from './support/bounded-run.ts'
import { runOnce } from './support/run-once.ts'

describe('a bounded run', () => {
  for (const [db, description] of [
    // `.ci/run --long` runs this tier with each of the two.
    mysqlFlavour() === 'mariadb'
      ? (['mariadb', /databases: MariaDB \d+/] as const)
      : (['mysql', /databases: MySQL 8\.4\.\d+/] as const),
    ['sharded', /databases: order on 4 shards of PostgreSQL \d.*stock on PostgreSQL \d/],
  ] as const) {
    test(`on ${db} passes its audit and ends with a JSON summary`, async () => {
      await assertRunPasses(db, description)
    })
  }

  for (const [db, message] of [
    ['oracle', /^settee shop: --db is "oracle", but must be sqlite, postgres, mariadb, mixed,/],
    [
      'mysql://nobody@127.0.0.1:1/x',
      /^settee shop: cannot connect to MariaDB at 127\.0\.0\.1:1: .+/,
    ],
  ] as const) {
    test(`on ${db} fails with a one-line error`, async () => {
      const { code, errors } = await runOnce(`--db ${db}`)
      assert.equal(code, 1)
      assert.match(errors, message)
      assert.equal(errors.trim().split('\n').length, 1)
    })
  }
})
