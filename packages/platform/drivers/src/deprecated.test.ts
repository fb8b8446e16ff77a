import assert from 'node:assert/strict'
import { test } from 'node:test'
import { onSettled, tellEnd } from '@settee/drivers'
import { socketlessOptions, unplugged } from '@settee/drivers/mysql'
import * as postgres from '@settee/drivers/postgres'

test('the former names are aliases of the new ones', () => {
  assert.equal(tellEnd, onSettled)
  assert.equal(unplugged, socketlessOptions)
  const createPool: (...args: never[]) => postgres.PoolBeside = postgres.besidePool
  assert.equal(createPool, postgres.createPhaseTwoPool)
  assert.equal(postgres.openBeside, postgres.openSeparate)
  assert.equal(postgres.openSqlBeside, postgres.openSeparateSql)
})
