/** Runs `npm start -- --once` with a database that it cannot use. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { runOnce } from './support/run-once.ts'

describe('a bounded run', () => {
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
