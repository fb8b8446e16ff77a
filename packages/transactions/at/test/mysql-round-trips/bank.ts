/** One connection under AT mode with a real coordinator, behind a relay that records its requests. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { at, mysqlUndoLogDdl, type MysqlAtOptions } from '@settee/at/mysql'
import { uniqueDatabaseName } from '@settee/databases/shared'
import { createMemoryJournal } from '@settee/journal/internal'
import { processLogger, systemClock } from '@settee/kit'
import type { TestMysql } from '@settee/test-support/mysql'
import { startRelay, type RelayFilter } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { createTx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import * as mariadb from 'mariadb'
import mysql from 'mysql2/promise'

export const pay = 'UPDATE account SET money = money + ? WHERE id = ?'

export async function createBankDatabase(server: TestMysql): Promise<string> {
  const database = uniqueDatabaseName('bank')
  await server.createDatabase(database)
  const admin = await server.connect({ database, multipleStatements: true })
  await admin.query(`${mysqlUndoLogDdl()};
    CREATE TABLE account (id INT PRIMARY KEY, money INT NOT NULL CHECK (money >= 0), note TEXT, rate DECIMAL(4,1));
    INSERT INTO account (id, money) VALUES (1, 100), (2, 200), (9, 900)`)
  await admin.end()
  return database
}

export interface BankOptions {
  readonly database?: string
  readonly driver?: 'mysql2' | 'mariadb'
  readonly connection?: object
  readonly at?: MysqlAtOptions
  readonly filterResponse?: RelayFilter
}

export async function openBank(t: TestContext, server: TestMysql, options: BankOptions = {}) {
  const database = options.database ?? (await createBankDatabase(server))
  const admin = await server.connect({ database, multipleStatements: true, rowsAsArray: true })
  const { coordinator, tx, skipTime } = await startCoordinator()
  t.after(async () => {
    for (const one of [admin, client, other]) one.destroy()
    await until(() => coordinator.state.transactions.size === 0)
    await tx.close()
    await coordinator.stop()
  })
  const requests: string[] = []
  const filters: { request?: RelayFilter; response?: RelayFilter } = {
    response: options.filterResponse,
  }
  const relay = await startRelay(t, server.port, {
    filterRequest(bytes, link) {
      if (link !== relay.connections[0]) return bytes
      requests.push(bytes.toString('latin1', 4))
      return filters.request ? filters.request(bytes, link) : bytes
    },
    filterResponse: (bytes, link) =>
      link === relay.connections[0] && filters.response ? filters.response(bytes, link) : bytes,
    endDelayMs: Infinity,
  })
  const { host, user, password } = server
  const login = { host, port: relay.port, user, password, database, ...options.connection }
  const connection = await (options.driver === 'mariadb' ? mariadb : mysql).createConnection(login)
  const client = at(tx, connection.on('error', () => {}) as mysql.Connection, options.at)
  const other = at(tx, await mysql.createConnection(login), { lockFirst: false })
  const run = <Result>(work: () => Promise<Result>) => tx.run({ name: 'test' }, work)
  const rows = async (sql: string) => (await admin.query(sql))[0] as unknown[][]
  async function record(work: () => Promise<unknown>): Promise<string[]> {
    requests.length = 0
    await work()
    return [...requests]
  }
  async function rollBack(work: () => Promise<unknown>): Promise<void> {
    const reason = new Error('roll back')
    await run(() => work().then(() => Promise.reject(reason))).catch((error) => {
      if (error !== reason) throw error
    })
  }
  /** Repeats a statement until it takes its shortest path, and returns the last requests. */
  async function warmUp(
    work: () => Promise<unknown> = () => client.query(pay, [1, 9]),
    count = 12,
  ) {
    for (let i = 1; i < count; i++) await run(work).then(skipTime)
    return record(() => run(work))
  }
  const money = async () => (await rows('SELECT money FROM account WHERE id = 1'))[0][0]
  const parts = { database, admin, client, other, coordinator, tx, filters }
  return { ...parts, run, rows, record, rollBack, warmUp, money, skipTime }
}

async function startCoordinator() {
  const log = { ...processLogger, info() {}, warn() {} }
  const journal = createMemoryJournal()
  const coordinator = createTxServer({
    port: 0,
    phaseTwo: { cleanUpPeriodMs: 0 },
    journal,
    onFailed: assert.ifError,
    log,
  })
  await coordinator.start()
  const tx = createTx({ applicationId: 'bank', address: coordinator.address, log })
  // Only AT mode gets this clock. A skip ends its pauses, and confirms the versions of tables.
  let skippedMs = 0
  const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + skippedMs }
  Object.assign(tx.resources, { clock })
  return { coordinator, tx, skipTime: () => void (skippedMs += 1100) }
}
