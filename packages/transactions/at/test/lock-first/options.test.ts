/** The switches of AT mode, which applications often read from environment variables. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as mysqlMode from '@settee/at/mysql'
import * as postgresMode from '@settee/at/postgres'
import mysql from 'mysql2'
import pg from 'pg'

test('a switch that is not a boolean is refused before any connection', () => {
  const tx = { resources: {} } as never
  for (const name of ['lockFirst', 'preparedStatements']) {
    const refusal = { code: 'SETTEE_TX_BAD_OPTION', message: new RegExp(`${name} must be true`) }
    for (const value of ['false', 0, null]) {
      const options = { [name]: value }
      assert.throws(() => postgresMode.at(tx, new pg.Pool(), options), refusal)
      assert.throws(() => postgresMode.atDriver(tx, pg, options), refusal)
      assert.throws(() => mysqlMode.at(tx, mysql.createPool({}), options), refusal)
      assert.throws(() => mysqlMode.atDriver(tx, mysql, options), refusal)
    }
  }
})
