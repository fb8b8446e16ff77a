/** Sequelize's `findOrCreate` behaves as it does without Settee, and a rollback undoes it. */
import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import mysql from 'mysql2'
import pg from 'pg'
import { DataTypes, Sequelize, type Options } from 'sequelize'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { createMemoryJournal } from '@settee/journal/internal'
import { createTx, postgresBarrierDdl, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import { xa } from '@settee/xa/postgres'
import {
  createDatabase,
  startDatabases,
  type TestDatabase,
  type TestDatabases,
} from '../src/harness-databases.ts'
import { accessOne } from './access.ts'

type Mode = 'plain' | 'AT' | 'XA' | 'respectGlobalLocks'

const resources = new AsyncDisposableStack()
let servers: TestDatabases
let address: string

before(async () => {
  servers = resources.adopt(await startDatabases(), (one) => one.stop())
  const journal = createMemoryJournal()
  const coordinator = createTxServer({ port: 0, journal, onFailed: assert.ifError })
  await resources.adopt(coordinator, (one) => one.stop()).start()
  address = coordinator.address
})
after(() => resources.disposeAsync())

async function openMembers(kind: TestDatabase['kind'], mode: Mode, options: Options = {}) {
  const stack = new AsyncDisposableStack()
  const database = await createDatabase(servers, kind, uniqueDatabaseName('orm'))
  await database.query(`CREATE TABLE member (id bigint PRIMARY KEY,
    email varchar(200) NOT NULL UNIQUE, credit decimal(22, 2) DEFAULT 1.10 CHECK (credit >= 0))`)
  await database.query(`INSERT INTO member VALUES (1, 'ann', 5)`)
  const tx = createTx({ applicationId: 'orm', address })
  const { host, port, user, password, name } = database
  const login = { host, port, user, password, database: name }
  const access = accessOne(tx, database, { lockWaitMs: 300 })[kind]
  const plainDriver = kind === 'postgres' ? pg : mysql
  const sequelize = new Sequelize({
    ...login,
    username: user,
    dialect: kind === 'postgres' ? kind : 'mysql',
    dialectModule: mode === 'plain' || mode === 'XA' ? plainDriver : access.driver(),
    logging: false,
    ...options,
  })
  stack.defer(() => sequelize.close())
  if (mode === 'XA') {
    await database.query(postgresBarrierDdl())
    const pool = stack.adopt(xa(tx, new pg.Pool(login)), (one) => one.end())
    sequelize.connectionManager.getConnection = () => pool.connect()
    sequelize.connectionManager.releaseConnection = (client) => (client as pg.PoolClient).release()
    sequelize.connectionManager.destroyConnection = async (client) =>
      (client as pg.PoolClient).release(true)
  }
  stack.defer(() => tx.close())
  const Member = sequelize.define(
    'member',
    {
      id: { type: DataTypes.BIGINT, primaryKey: true },
      address: { type: DataTypes.STRING, field: 'email' },
      credit: DataTypes.DECIMAL,
    },
    { tableName: 'member', timestamps: false },
  )
  const store = async (id: number | string, email: string, more: object = {}) => {
    const call = { where: { address: email }, defaults: { id }, ...more }
    const [member, isCreated] = await Member.findOrCreate(call)
    return { ...member.toJSON<object>(), isCreated }
  }
  const dump = () => database.query('SELECT * FROM member ORDER BY id')
  return Object.assign(stack, { database, tx, sequelize, Member, store, dump })
}

type Members = Awaited<ReturnType<typeof openMembers>>

/** Makes another connection insert the row between the SELECT and the INSERT of the next call. */
function loseNextRace({ Member, database }: Members, id: number, email: string): void {
  Member.addHook('beforeCreate', 'race', async () => {
    Member.removeHook('beforeCreate', 'race')
    await database.query('INSERT INTO member (id, email) VALUES (?, ?)', [id, email])
  })
}

const calls: Record<string, (members: Members) => Promise<unknown>> = {
  found: ({ store }) => store(2, 'ann'),
  created: ({ store }) =>
    store(0, 'bo', { defaults: { id: '9007199254740993', credit: '12345678901234567890.12' } }),
  oddText: ({ store }) => store(3, `'; \\ "ä"\n RETURNING * INTO response; END $$ $1 --`),
  otherKeyTaken: ({ store }) => store(1, 'cy'),
  skipped: ({ store }) => store(1, 'cy', { ignoreDuplicates: true }),
  checkFails: ({ store }) => store(0, 'di', { defaults: { id: 4, credit: -1 } }),
  lostRace(members) {
    loseNextRace(members, 5, 'ed')
    return members.store(6, 'ed')
  },
  transactionContinues: ({ sequelize, store }) =>
    sequelize.transaction(async (transaction) => [
      await store(7, 'flo', { transaction }),
      await store(7, 'gil', { transaction }).catch(describeError),
      await store(8, 'hal', { transaction }),
    ]),
}

function describeError(error: Error & { fields?: object; parent?: pg.DatabaseError }): object {
  const { name, message, fields, parent } = error
  const text = message.replace(/`orm\w+`/, 'the database')
  return { name, text, fields, code: parent?.code, detail: parent?.detail }
}

async function recordCalls(kind: TestDatabase['kind'], mode: Mode) {
  await using members = await openMembers(kind, mode)
  const outcomes: Record<string, unknown> = {}
  for (const [name, call] of Object.entries(calls)) {
    const isGlobal = mode === 'AT' || mode === 'XA'
    const running = isGlobal ? members.tx.run({ name }, () => call(members)) : call(members)
    outcomes[name] = await running.catch(describeError)
  }
  return { outcomes, rows: await members.dump() }
}

async function runAndRollBack(tx: Tx, work: () => Promise<unknown>): Promise<void> {
  const failure = new Error('roll back')
  const running = tx.run({ name: 'fails' }, () => work().then(() => Promise.reject(failure)))
  await assert.rejects(running, failure)
}

async function checkLockWait(members: Members): Promise<void> {
  const rows = await members.dump()
  const deleted = Promise.withResolvers<void>()
  const storing = deleted.promise.then(() => members.store(1, 'bo'))
  await runAndRollBack(members.tx, async () => {
    await members.Member.destroy({ where: { id: 1 } })
    deleted.resolve()
    const isConflict = ({ parent }: { parent?: { code?: string } }): boolean =>
      parent?.code === 'SETTEE_TX_LOCK_CONFLICT'
    await assert.rejects(storing, isConflict)
  })
  assert.deepEqual(await members.dump(), rows)
}

for (const [kind, mode] of [
  ['postgres', 'AT'],
  ['postgres', 'XA'],
  ['postgres', 'respectGlobalLocks'],
  ['mariadb', 'AT'],
  ['mariadb', 'respectGlobalLocks'],
] as const) {
  suite(`findOrCreate on ${kind} with ${mode}`, () => {
    test('results, errors and rows are the same as without Settee', async () => {
      const expected = await recordCalls(kind, 'plain')
      assert.equal(expected.rows.length, 6)
      const actual = await recordCalls(kind, mode)
      if (mode === 'XA') {
        // Sequelize sends COMMIT even after an error. XA mode rejects the COMMIT of a failed
        // transaction, and Sequelize reports that second error.
        assert.partialDeepStrictEqual(actual.outcomes['checkFails'], { code: '25P02' })
        for (const { outcomes } of [actual, expected]) delete outcomes['checkFails']
      }
      assert.deepEqual(actual, expected)
    })

    if (mode === 'respectGlobalLocks') {
      test('it does not take the key of a row that a global transaction has deleted', async () => {
        await using members = await openMembers(kind, mode)
        await checkLockWait(members)
      })
      return
    }

    test('a rollback removes the created rows, but not the row that won a race', async () => {
      await using members = await openMembers(kind, mode)
      await runAndRollBack(members.tx, async () => {
        for (const name of ['created', 'oddText', 'lostRace', 'transactionContinues']) {
          await calls[name]!(members)
        }
      })
      const emails = (await members.dump()).map(({ email }) => email)
      assert.deepEqual(emails, ['ann', 'ed'])
    })
  })
}

test('findOrCreate is recognised with a search path and unquoted names', async () => {
  const options = { quoteIdentifiers: false, dialectOptions: { prependSearchPath: true } }
  await using members = await openMembers('postgres', 'respectGlobalLocks', options)
  await checkLockWait(members)
  const { database, store } = members
  await database.query('CREATE SCHEMA club; CREATE TABLE club.member (LIKE member INCLUDING ALL)')
  await store(1, 'bo', { searchPath: 'club' })
  assert.deepEqual(await database.query('SELECT email FROM club.member'), [{ email: 'bo' }])
})
