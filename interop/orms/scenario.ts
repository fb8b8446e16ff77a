/**
 * What every ORM and query builder here must do, on PostgreSQL and on MariaDB: two inserts, an
 * update and a delete in a global transaction that fails, after which the table is as before to the
 * byte; and the same in one that succeeds, so that the test cannot pass by doing nothing.
 * Then all of it over four shards, where the one that succeeds is no global transaction by itself.
 */
import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { shardOf, type Finding } from '@settee/dbproxy'
import { createMemoryJournal } from '@settee/journal/internal'
import { createTx, mysqlBarrierDdl, postgresBarrierDdl, type Tx } from '@settee/tx'
import { createTxServer, type TxServer } from '@settee/tx/internal/server'
import {
  createDatabase,
  startDatabases,
  type TestDatabase,
  type TestDatabases,
} from '../src/harness-databases.ts'
import { checkBusyRow, type BusyOrm } from './busy-row.ts'
import { checkFailedStatements, type Statements } from './failed-statements.ts'
import { accessOne, accessShards, rules, type Accesses } from './access.ts'

/** An ORM on one database. Ids are given by the database. */
export interface OpenOrm {
  /** Inserts Cy with 30.10 and Di with 40.20 and a note, gives Ann 1.05 more, deletes Bo. */
  change(): Promise<void>
  /** The ORM's own transaction, and a statement in it: what a barrier takes. See busy-row.ts. */
  readonly local?: BusyOrm
  /** Statements that the database or the ORM may refuse. See failed-statements.ts. */
  readonly statements?: Statements
  close(): Promise<void>
}

type Kind = TestDatabase['kind']
type Open<One extends Kind> = (access: Accesses[One], database: TestDatabase) => Promise<OpenOrm>

export interface Openers {
  readonly postgres: Open<'postgres'>
  readonly mariadb?: Open<'mariadb'>
  /** Through the package `mariadb`, which cannot be sharded. */
  readonly mariadbDriver?: Open<'mariadb'>
}

const schemas = {
  postgres: `CREATE TABLE account (
    id serial PRIMARY KEY, owner varchar(40) NOT NULL UNIQUE, money numeric(12, 2) NOT NULL,
    note text, changed_at timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP)`,
  mariadb: `CREATE TABLE account (
    id int AUTO_INCREMENT PRIMARY KEY, owner varchar(40) NOT NULL UNIQUE,
    money decimal(12, 2) NOT NULL, note text,
    changed_at datetime(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3)) DEFAULT CHARSET utf8mb4`,
} as const

const insert = 'INSERT INTO account (owner, money, note, changed_at) VALUES'
const rows = {
  Ann: `('Ann', 100.00, 'a ''note'' with \u00e4 and \u{1f6cb}', '2026-01-02 03:04:05.678')`,
  Bo: `('Bo', 0.10, NULL, '2026-01-02 03:04:05.000')`,
} as const

const dumps = {
  postgres:
    `SELECT encode(convert_to(account::text, 'UTF8'), 'hex') AS line ` + 'FROM account ORDER BY id',
  mariadb: `SELECT CONCAT_WS('|', id, HEX(owner), money, HEX(note), changed_at) AS line
    FROM account ORDER BY id`,
} as const

/** Registers the tests of one ORM. */
export function testOrm(name: string, openers: Openers): void {
  suite(name, () => {
    let servers: TestDatabases
    let coordinator: TxServer

    before(async () => {
      servers = await startDatabases()
      coordinator = createTxServer({
        port: 0,
        phaseTwo: { cleanUpPeriodMs: 0 },
        journal: createMemoryJournal(),
        onFailed: (error) => {
          throw error
        },
      })
      await coordinator.start()
    })
    after(async () => {
      await coordinator?.stop()
      await servers?.stop()
    })

    for (const [way, open] of Object.entries(openers) as [keyof Openers, Open<Kind>][]) {
      const kind = way === 'postgres' ? way : 'mariadb'

      test(`on ${kind}: what fails is rolled back to the byte, what succeeds stays`, async (t) => {
        const database = await createAccounts(servers, kind)
        await database.query(`${insert} ${rows.Ann}, ${rows.Bo}`)
        await using stack = new AsyncDisposableStack()
        const tx = connect(coordinator, stack)
        const orm = await open(accessOne(tx, database)[kind], database)
        stack.defer(() => orm.close())
        await checkRollback(tx, orm, [database])
        await tx.run({ name: 'succeeds' }, () => orm.change())
        await checkChanged([database])
        const { statements } = orm
        if (statements !== undefined)
          await t.test('a failed statement', () => checkFailedStatements(statements))
        if (orm.local === undefined) return
        await database.query(kind === 'postgres' ? postgresBarrierDdl() : mysqlBarrierDdl())
        const other = connect(coordinator, stack)
        const options = { lockWaitMs: 60_000 }
        const busy = await open(accessOne(other, database, options)[kind], database)
        stack.defer(() => busy.close())
        await t.test('a busy row', () => checkBusyRow(other, busy.local!, database))
      })
      if (way === 'mariadbDriver') continue

      test(`on four shards of ${kind}: the same, and at most 2 % are refused`, async (t) => {
        const databases = await createShards(servers, kind)
        await using stack = new AsyncDisposableStack()
        const tx = connect(coordinator, stack)
        const findings: Finding[] = []
        const access = accessShards(tx, databases, (one) => findings.push(one), stack)
        const orm = await open(access[kind], databases[0]!)
        stack.defer(() => orm.close())
        await checkRollback(tx, orm, databases)
        await orm.change()
        await checkChanged(databases)

        const refused = findings.filter(({ verdict }) => verdict === 'refused')
        const percent = (100 * refused.length) / findings.length
        t.diagnostic(
          `${name} on ${kind}: ${refused.length} of ${findings.length} statements refused (${percent.toFixed(1)} %)`,
        )
        assert.ok(percent <= 2, JSON.stringify(refused))
        assert.ok(findings.some(({ verdict }) => verdict === 'cross'))
      })
    }
  })
}

function connect({ address }: TxServer, stack: AsyncDisposableStack): Tx {
  return stack.adopt(createTx({ applicationId: 'orm', address }), (tx) => tx.close())
}

async function createAccounts(servers: TestDatabases, kind: Kind): Promise<TestDatabase> {
  const database = await createDatabase(servers, kind, uniqueDatabaseName('orm'))
  await database.query(schemas[kind])
  return database
}

async function createShards(servers: TestDatabases, kind: Kind): Promise<TestDatabase[]> {
  const databases: TestDatabase[] = []
  for (const _ of rules.shards) {
    const database = await createAccounts(servers, kind)
    await database.query(kind === 'postgres' ? postgresBarrierDdl() : mysqlBarrierDdl())
    databases.push(database)
  }
  for (const [index, [owner, row]] of Object.entries(rows).entries()) {
    const database = databases[rules.shards.indexOf(shardOf(rules, 'account', owner)!)]!
    await database.query(`${insert} ${row}`)
    await database.query(`UPDATE account SET id = ${index + 1} WHERE owner = '${owner}'`)
  }
  return databases
}

async function readAll(databases: readonly TestDatabase[], sql: string): Promise<string[]> {
  const found = await Promise.all(databases.map((database) => database.query(sql)))
  return found.flat().map((row) => Object.values(row).join(' '))
}

async function checkRollback(
  tx: Tx,
  orm: OpenOrm,
  databases: readonly TestDatabase[],
): Promise<void> {
  const dump = (): Promise<string[]> => readAll(databases, dumps[databases[0]!.kind])
  const earlier = await dump()
  let changed: string[] = []
  const failing = tx.run({ name: 'fails' }, async () => {
    await orm.change()
    changed = await dump()
    throw new Error('the other service refused')
  })
  await assert.rejects(failing, /the other service refused/)
  assert.equal(changed.length, 3, 'the changes were committed locally')
  assert.deepEqual(await dump(), earlier)
}

async function checkChanged(databases: readonly TestDatabase[]): Promise<void> {
  const found = await readAll(databases, 'SELECT owner, money FROM account')
  assert.deepEqual(found.toSorted(), ['Ann 101.05', 'Cy 30.10', 'Di 40.20'])
}
