/**
 * Tests XA together with Java's DataSourceProxyXA, as two processes of one application. The process
 * that prepared a branch exits, so that phase two runs in the other language with only the branch's
 * id.
 */
import assert from 'node:assert/strict'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startCoordinator } from '@settee/interop/coordinator'
import { createDatabase, startDatabases, type TestDatabase } from '@settee/interop/databases'
import { eventually, type Report } from '@settee/interop/report'
import { currentContext } from '@settee/kit'
import { createTx, mysqlBarrierDdl, postgresBarrierDdl, runWithXid, type Tx } from '@settee/tx'
import { xa as xaMysql } from '@settee/xa/mysql'
import { xa as xaPostgres } from '@settee/xa/postgres'
import { createPool } from 'mysql2/promise'
import { Pool } from 'pg'
import { JavaClient } from '../java-clients/java-client.ts'
import { rollBackAfter } from '../seata-server/test-cluster.ts'

const applicationId = 'bank'
const ends = ['commit', 'rollback'] as const
type End = (typeof ends)[number]

interface Fixture {
  readonly address: string
  readonly postgres: TestDatabase
  readonly mariadb: TestDatabase
  readonly java: JavaClient
  /** Begins and ends transactions, and serves no database. */
  readonly manager: Tx
}

export async function runTestSet(report: Report): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const stopAtExit = <Service extends { stop(): Promise<void> }>(target: Service): Service =>
    stack.adopt(target, () => target.stop())
  const logFolder = await mkdtemp(join(tmpdir(), 'settee-interop-xa-'))
  report.note(`log of the Java client of XA: ${logFolder}`)
  const servers = stopAtExit(await startDatabases())
  const { address } = stopAtExit(await startCoordinator())
  const java = stopAtExit(
    await JavaClient.start({ version: '2.6.0', applicationId, coordinator: address, logFolder }),
  )
  async function create(kind: TestDatabase['kind'], ddl: string): Promise<TestDatabase> {
    const database = await createDatabase(servers, kind, 'bank')
    for (const sql of [ddl, 'CREATE TABLE entry (xid VARCHAR(128))']) await database.query(sql)
    await java.open(database, 'XA')
    return database
  }
  const postgres = await create('postgres', postgresBarrierDdl())
  const mariadb = await create('mariadb', mysqlBarrierDdl())
  const manager = stack.adopt(createTx({ applicationId: 'shop', address }), (tx) => tx.close())
  await checkXa(report, { address, postgres, mariadb, java, manager })
}

async function checkXa(report: Report, fixture: Fixture): Promise<void> {
  const group = report.group('XA with Java 2.6.0, in both PostgreSQL and MariaDB')
  const session = fixture.java.session('manager')
  for (const end of ends) {
    await group.check(`TypeScript begins, both have branches: ${end}`, async () => {
      await using client = openSetteeClient(fixture)
      const xid = await runTransaction(fixture, end, (id) =>
        client.write(id).then(() => writeInJava(fixture, id)),
      )
      await expectEnd(fixture, xid, end === 'commit' ? 2 : 0)
    })
    await group.check(`Java begins, TypeScript prepares and exits: ${end} in Java`, async () => {
      const xid = await session.begin()
      {
        await using client = openSetteeClient(fixture)
        await client.write(xid)
      }
      await session[end]()
      await expectEnd(fixture, xid, end === 'commit' ? 1 : 0)
    })
  }
  await group.check('Java prepares and exits: commit and rollback in TypeScript', async () => {
    await using _client = openSetteeClient(fixture)
    let committed = ''
    const rolledBack = await runTransaction(fixture, 'rollback', async (xid) => {
      await writeInJava(fixture, xid)
      committed = await runTransaction(fixture, 'commit', async (inner) => {
        await writeInJava(fixture, inner)
        await fixture.java.stop()
        assert.equal(await countPrepared(fixture), 4)
      })
    })
    await expectEnd(fixture, committed, 1)
    await expectEnd(fixture, rolledBack, 0)
  })
}

/** Runs `work` in a new transaction, and returns its xid. */
function runTransaction(
  { manager }: Fixture,
  end: End,
  work: (xid: string) => Promise<void>,
): Promise<string> {
  if (end === 'rollback') return rollBackAfter(manager, work)
  return runWithXid(undefined, () =>
    manager.run({ name: 'xa' }, async () => {
      const xid = currentContext().xid!
      await work(xid)
      return xid
    }),
  )
}

const insertSql = (xid: string): string => `INSERT INTO entry VALUES ('${xid}')`

function openSetteeClient({ address, postgres, mariadb }: Fixture) {
  const tx = createTx({ applicationId, address })
  const poolOptionsOf = ({ host, port, user, password, name }: TestDatabase) => ({
    host,
    port,
    user,
    password,
    database: name,
  })
  const postgresPool = xaPostgres(tx, new Pool(poolOptionsOf(postgres)))
  const mariadbPool = xaMysql(tx, createPool(poolOptionsOf(mariadb)))
  return {
    write: (xid: string) =>
      runWithXid(xid, () =>
        Promise.all([postgresPool.query(insertSql(xid)), mariadbPool.query(insertSql(xid))]),
      ),
    [Symbol.asyncDispose]: async () => {
      await Promise.all([tx.close(), postgresPool.end(), mariadbPool.end()])
    },
  }
}

async function writeInJava({ java, postgres, mariadb }: Fixture, xid: string): Promise<void> {
  const session = java.session('joined')
  await session.request('bind', { xid })
  for (const database of [postgres, mariadb])
    await session.sql(database, [insertSql(xid)], { mode: 'XA' })
  await session.request('unbind')
}

async function countPrepared({ postgres, mariadb }: Fixture): Promise<number> {
  return [
    ...(await postgres.query('TABLE pg_prepared_xacts')),
    ...(await mariadb.query('XA RECOVER')),
  ].length
}

async function expectEnd(fixture: Fixture, xid: string, rowCount: number): Promise<void> {
  await eventually('nothing is prepared', async () => (await countPrepared(fixture)) === 0)
  for (const database of [fixture.postgres, fixture.mariadb]) {
    const rows = await database.query('SELECT xid FROM entry WHERE xid = ?', [xid])
    assert.equal(rows.length, rowCount, database.kind)
  }
}
