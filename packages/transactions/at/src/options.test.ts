/** Options of `at` that do not exist or make no sense, for each kind of database. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'node:test'
import mysql2 from 'mysql2'
import pg from 'pg'
import type { TransactionHost } from '@settee/tx/internal/resource'
import * as mysql from './mysql.ts'
import * as postgres from './postgres.ts'
import { at } from './sqlite.ts'

const options = { lockWaitMS: 500 } as {}
const host = { resources: { add: () => assert.fail('it was registered') } }
const tx = host as unknown as TransactionHost
const neverMade = (): never => assert.fail('it connected')

const uses: Readonly<Record<string, () => unknown>> = {
  'at() of SQLite': () => at(tx, new DatabaseSync(':memory:'), options),
  'at() of PostgreSQL': () => postgres.at(tx, {} as never, options),
  'atDriver() of PostgreSQL': () =>
    postgres.atDriver(tx, { Client: neverMade, Pool: neverMade } as never, options),
  'atDriver() of MySQL': () =>
    mysql.atDriver(tx, { createConnection: neverMade, createPool: neverMade }, options),
}

for (const [name, use] of Object.entries(uses)) {
  test(`${name} refuses an option that does not exist`, () => {
    assert.throws(use, {
      code: 'SETTEE_TX_BAD_OPTION',
      message: `${name.split(' ')[0]} has no option "lockWaitMS"; did you mean lockWaitMs?`,
    })
  })
}

const ofServers =
  'lockWaitMs lockWaitWithRowLocksMs maxRows maxUndoLength tableTtlMs rollbackLockTimeoutMs phaseTwoTimeoutMs'
const address = { database: 'shop' }
const kinds: readonly [kind: string, numbers: string, use: (given: {}) => unknown][] = [
  [
    'PostgreSQL',
    `${ofServers} maxPlanBytes`,
    (given) => postgres.at(tx, new pg.Pool(address), given),
  ],
  ['MySQL', `${ofServers} maxPlans`, (given) => mysql.at(tx, mysql2.createPool(address), given)],
  [
    'SQLite',
    'lockWaitMs maxUndoLength queueWaitMs maxWaiting transactionMs busyMs statementCacheSize',
    (given) => at(tx, new DatabaseSync(':memory:'), { resourceId: 'shop', ...given }),
  ],
]

for (const [kind, numbers, use] of kinds) {
  test(`at() of ${kind} names the option that it cannot use`, () => {
    for (const name of numbers.split(' '))
      assert.throws(() => use({ [name]: NaN }), new RegExp(name))
    assert.throws(() => use(options), /at\(\) has no option/)
    assert.throws(() => use({ undoLogTable: 'a; b' }), /undoLogTable/)
    assert.throws(() => use({}), /it was registered/)
  })
}

test('an object with only some members of a driver is refused', () => {
  const members =
    'prepare location Client Pool createPool createConnection query connectionParameters _clients _release unsafe reserve'
  for (const use of [at, postgres.at, postgres.atDriver, mysql.at, mysql.atDriver]) {
    for (const name of members.split(' ')) {
      assert.throws(
        () => Reflect.apply(use, undefined, [tx, { [name]: neverMade }]),
        /settee\/at\/\w+ takes /,
      )
    }
  }
})
