/**
 * Tests a change whose transaction was lost with the coordinator's state: the change is found,
 * shown to an operator, and undone or kept as the operator decides.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { test, type TestContext } from 'node:test'
import { at as atPostgres, postgresUndoLogDdl } from '@settee/at/postgres'
import { at as atSqlite } from '@settee/at/sqlite'
import { createApp, fromContext, type AppContext, type Incident } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { sharePostgres } from '@settee/databases/shared'
import { defineContract, method, serve } from '@settee/rpc'
import { createTemporaryFolder } from '@settee/test-support/folder'
import type { OrphanedBranch } from '@settee/tx/internal/api'
import { transactions } from '@settee/tx'
import { Pool } from 'pg'
import { testApp, type TestedApp } from '../src/testing.ts'

const contract = defineContract('test.Accounts', { debit: method<number, void>() })

/** A database, accessed both through the application and directly. */
interface Account {
  open(ctx: AppContext): { query(sql: string): Promise<unknown> }
  /** Runs SQL outside any global transaction, and returns the first value of the first row. */
  outside(sql: string): Promise<unknown>
}

/** Recreates the undo log that remains when a coordinator is lost during a transaction. */
const keepUndoLog = 'CREATE TABLE kept AS SELECT * FROM undo_log'
const bringUndoLogBack = `INSERT INTO undo_log
  (branch_id, xid, context, rollback_info, log_status, log_created, log_modified)
  SELECT branch_id, xid, context, rollback_info, log_status, log_created, log_modified
  FROM kept`

async function settle(account: Account, choice: 'undo' | 'keep'): Promise<unknown> {
  const app = createApp({ name: 'account' }).use(
    serve(
      contract,
      fromContext((ctx) => {
        const pool = account.open(ctx)
        const tx = transactions(ctx)
        return {
          debit: (amount) =>
            tx.run({ name: 'debit' }, async () => {
              await pool.query(`UPDATE accounts SET balance = balance - ${amount}`)
              await tx.outside(() => account.outside(keepUndoLog))
            }),
        }
      }),
    ),
  )
  const untilNoUndoLog = async (tested: TestedApp): Promise<void> => {
    while ((await account.outside('SELECT COUNT(*) FROM undo_log')) !== 0) {
      await tested.advance(100)
    }
  }
  {
    await using before = await testApp(app)
    await before.client(contract).debit(30)
    await untilNoUndoLog(before)
  }
  await account.outside(bringUndoLogBack)
  await using tested = await testApp(app)
  const url = tested.controlPlane.listeners.find(({ name }) => name === 'http')!.address
  const incidents = async (): Promise<Incident[]> =>
    (await ask(url, '/api/v1/system/incidents')).json()
  let found = await incidents()
  for (; found.length === 0; found = await incidents()) await tested.advance(10_000)
  const [{ kind, page }] = found as [Incident]
  const orphans = (await ask(url, '/api/v1/tx/orphans')).json<[OrphanedBranch]>()
  const { xid, branchId, resourceId, rows } = orphans[0]
  assert.deepEqual([kind, page], ['orphan', `/orphans?resource=${encodeURIComponent(resourceId)}`])
  assert.deepEqual(
    rows.map(({ before, after }) => [before?.['balance'], after?.['balance']]),
    [['100', '70']],
  )
  const path = `/api/v1/tx/orphans/${encodeURIComponent(xid)}/${branchId}`
  const headers = { 'content-type': 'application/json' }
  const body = JSON.stringify({ resourceId, choice, by: 'ada', why: 'asked the customer' })
  const answer = await ask(url, path, { method: 'POST', headers, body })
  assert.equal(answer.status, 200, answer.text)
  assert.deepEqual(await incidents(), [])
  await untilNoUndoLog(tested)
  return account.outside('SELECT balance FROM accounts')
}

async function openSqlite(t: TestContext): Promise<Account> {
  const folder = createTemporaryFolder(t)
  const file = join(folder, 'account.sqlite')
  const beside = new DatabaseSync(file, { timeout: 5000 })
  beside.exec('PRAGMA journal_mode = WAL; CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance)')
  beside.exec('INSERT INTO accounts VALUES (1, 100)')
  t.after(async () => {
    beside.close()
  })
  return {
    open: (ctx) => atSqlite(transactions(ctx), new DatabaseSync(file)),
    outside: async (sql) => Object.values(beside.prepare(sql).get() ?? {})[0],
  }
}

async function openPostgres(t: TestContext): Promise<Account> {
  const server = await sharePostgres()
  const connect = (): Pool => new Pool({ connectionString: server.url, max: 4 })
  const beside = connect()
  const pools = [beside]
  t.after(async () => {
    for (const pool of pools) await pool.end()
    await server.stop()
  })
  await beside.query(
    `${postgresUndoLogDdl()} CREATE TABLE accounts (id INT PRIMARY KEY, balance INT);
     INSERT INTO accounts VALUES (1, 100)`,
  )
  return {
    open(ctx) {
      const pool = connect()
      pools.push(pool)
      return atPostgres(transactions(ctx), pool)
    },
    async outside(sql) {
      // The test cannot move the server's clock, so it writes the row with an old timestamp.
      const { rows } = await beside.query(
        sql.replace(
          'log_created, log_modified\n',
          "log_created - interval '1 hour', log_modified\n",
        ),
      )
      const value: unknown = Object.values((rows[0] as object | undefined) ?? {})[0]
      return typeof value === 'string' ? Number(value) : value
    },
  }
}

test('a lost change in SQLite is undone', async (t) => {
  assert.equal(await settle(await openSqlite(t), 'undo'), 100)
})

test('a lost change in SQLite is kept', async (t) => {
  assert.equal(await settle(await openSqlite(t), 'keep'), 70)
})

test('a lost change in PostgreSQL is undone', async (t) => {
  assert.equal(await settle(await openPostgres(t), 'undo'), 100)
})
