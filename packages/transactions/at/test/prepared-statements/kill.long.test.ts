/** Transfers with prepared statements, while their server processes and the whole server are killed. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { at, postgresUndoLogDdl, type PostgresAtOptions } from '@settee/at/postgres'
import { startPostgres } from '@settee/databases/postgres'
import { createMemoryJournal } from '@settee/journal/internal'
import { processLogger } from '@settee/kit'
import { onCleanUp } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { createTx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import pg from 'pg'
import postgres from 'postgres'
import { drivers } from './postgres-service.ts'

type Run = (text: string, values: number[]) => PromiseLike<unknown>

const accountCount = 500
const schema = `${postgresUndoLogDdl()} CREATE TABLE transfer (id int PRIMARY KEY);
  CREATE TABLE account (id int PRIMARY KEY, money bigint);
  INSERT INTO account SELECT i, 0 FROM generate_series(0, ${accountCount - 1}) AS i`
const add = 'UPDATE account SET money = money + $1 WHERE id = $2'
const terminate = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
  WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()`
const log = { ...processLogger, info() {}, warn() {} }

/** Pairs of an amount and an account. */
const postingsOf = (id: number): [number, number][] => [
  [-id, (2 * id) % accountCount],
  [id, (2 * id + 1) % accountCount],
]

async function queryOnce(url: string, text: string): Promise<unknown[]> {
  const client = new pg.Client(url).on('error', () => {})
  await client.connect()
  const result = await client.query({ text, rowMode: 'array' }).finally(() => client.end())
  return Array.isArray(result) ? [] : result.rows.flat()
}

async function openBank(t: TestContext, driver: string, url: string, options: PostgresAtOptions) {
  const journal = createMemoryJournal()
  const coordinator = createTxServer({ port: 0, journal, onFailed: assert.ifError, log })
  await coordinator.start()
  onCleanUp(t, () => coordinator.stop())
  const tx = createTx({ applicationId: 'bank', address: coordinator.address, log })
  onCleanUp(t, () => tx.close())
  const parts = { tx, state: coordinator.state }
  if (driver === 'pg') {
    const pool = at(tx, new pg.Pool({ connectionString: url, max: 4 }), options)
    pool.on('error', () => {})
    onCleanUp(t, () => pool.end())
    const locally = (work: (run: Run) => Promise<void>): Promise<unknown> =>
      pool.transaction((client) => work((text, values) => client.query(text, values)))
    const run: Run = async (text, values) => (await pool.query(text, values)).rows
    return { ...parts, run, locally }
  }
  const sql = at(tx, postgres(url, { max: 4, backoff: () => 0.02, onnotice() {} }), options)
  onCleanUp(t, () => sql.end({ timeout: 0 }))
  const locally = (work: (run: Run) => Promise<void>): Promise<unknown> =>
    sql.begin((scope) => work((text, values) => scope.unsafe(text, values)))
  const run: Run = async (text, values) => [...(await sql.unsafe(text, values))]
  return { ...parts, run, locally }
}

for (const driver of drivers) {
  for (const options of [{}, { lockFirst: false, preparedStatements: true }]) {
    test(`${driver} with ${JSON.stringify(options)}: exactly the committed transfers remain`, async (t) => {
      const server = await startPostgres()
      onCleanUp(t, () => server.stop())
      const read = (text: string) => queryOnce(server.url, text)
      await read(schema)
      const { tx, state, run, locally } = await openBank(t, driver, server.url, options)
      const committed: number[] = []
      const failures: { code?: string }[] = []
      const declined = new Error('declined')
      let [lastId, isRunning] = [0, true]

      async function transfer(): Promise<void> {
        const id = ++lastId
        const post = async (one: Run): Promise<void> => {
          for (const posting of postingsOf(id)) await one(add, posting)
        }
        try {
          await tx.run({ name: 'transfer' }, async () => {
            await run('INSERT INTO transfer VALUES ($1)', [id])
            await (id % 3 === 0 ? locally(post) : post(run))
            if (id % 7 === 0) throw declined
          })
          committed.push(id)
        } catch (error) {
          if (error !== declined) failures.push(error as { code?: string })
        }
      }

      async function work(): Promise<void> {
        for (let i = 0; i < 20_000; i++) if (isRunning) await transfer()
      }

      const workers = Promise.all(Array.from({ length: 6 }, work))
      try {
        for (let round = 1; round <= 9; round++) {
          const goal = committed.length + 30
          await until(() => committed.length >= goal, { what: `the transfers of round ${round}` })
          if (round < 9) await (round % 4 === 0 ? server.killAndRestart() : read(terminate))
        }
      } finally {
        isRunning = false
      }
      await workers
      await until(() => state.transactions.size === 0, { what: 'the end of all transactions' })

      const balances = Array.from({ length: accountCount }, () => 0)
      for (const [amount, account] of committed.flatMap(postingsOf)) balances[account]! += amount
      assert.deepEqual(new Set(await read('SELECT id FROM transfer')), new Set(committed))
      assert.deepEqual(await read('SELECT money::int FROM account ORDER BY id'), balances)
      assert.deepEqual(await read('SELECT xid FROM undo_log WHERE log_status = 0'), [])
      assert.equal(state.locks.size, 0)
      assert.notEqual(failures.length, 0)
      // A new connection must not use the statements of the one that it replaces.
      assert.deepEqual(
        failures.filter(({ code = '' }) => /^(?:0A|2|42)/.test(code)),
        [],
      )
      const prepared = "SELECT FROM pg_prepared_statements WHERE statement ~ 'UPDATE.*account'"
      assert.notDeepEqual(await run(prepared, []), [])
    })
  }
}
