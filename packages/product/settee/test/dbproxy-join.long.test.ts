/** `settee dbproxy` processes that are killed while their clients' branches wait for phase two. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { mysqlUndoLogDdl } from '@settee/at/mysql'
import { postgresUndoLogDdl } from '@settee/at/postgres'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { startPostgres } from '@settee/databases/postgres'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { createTx, mysqlBarrierDdl, postgresBarrierDdl } from '@settee/tx'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { startSettee } from './process.ts'

const range = [{ below: 100, shard: 's0' }, { shard: 's1' }]
const account = { key: 'id', type: 'integer', range }
const rules = { name: 'bank', shards: ['s0', 's1'], tables: { account } }
const rounds = [
  ['at', 'rollback', 'restarted'],
  ['xa', 'commit', 'restarted'],
  ['at', 'commit', 'other'],
  ['xa', 'rollback', 'other'],
  ['at', 'rollback', 'other'],
] as const

/** Runs the texts in order on a new connection, and returns the rows of the last. */
async function run(url: string, ...texts: readonly string[]): Promise<unknown[]> {
  const client: { query(text: string): Promise<unknown>; end(): Promise<void> } = url.startsWith(
    'mysql',
  )
    ? await mysql.createConnection({ uri: url, multipleStatements: true })
    : await new pg.Client(url).on('error', () => {}).connect()
  try {
    let result: unknown
    for (const text of texts) result = await client.query(text)
    return (Array.isArray(result) ? result[0] : (result as pg.QueryResult).rows) as unknown[]
  } finally {
    await client.end()
  }
}

/** Creates the account 1 on s0 and the account 101 on s1. */
async function createShards(serverUrl: string): Promise<string[]> {
  const isMysql = serverUrl.startsWith('mysql')
  const urls = rules.shards.map((name) => new URL(name, serverUrl).href)
  for (const [index, url] of urls.entries()) {
    await run(serverUrl, `CREATE DATABASE s${index}`)
    await run(
      url,
      isMysql ? mysqlUndoLogDdl() : postgresUndoLogDdl(),
      isMysql ? mysqlBarrierDdl() : postgresBarrierDdl(),
      'CREATE TABLE account (id INT PRIMARY KEY, money INT)',
      `INSERT INTO account VALUES (${index}01, 100)`,
    )
  }
  return urls
}

async function startProxy(flags: readonly string[]) {
  const running = startSettee(['dbproxy', '--port=0', '--http.port=0', '--users=app=pw', ...flags])
  const line = /ready at (\w+):\/\/USER:PASSWORD@(\S+),/
  const [, scheme, address] = line.exec(await running.waitFor(line))!
  const kill = async (): Promise<void> => {
    running.child.kill('SIGKILL')
    await running.ended
  }
  return { url: `${scheme}://app:pw@${address}/s0`, kill, [Symbol.asyncDispose]: kill }
}

for (const [kind, startServer, preparedSql] of [
  ['postgres', startPostgres, 'TABLE pg_prepared_xacts'],
  ['mysql', startMysqlFamily, 'XA RECOVER'],
] as const) {
  test(`${kind}: a restarted proxy, or another proxy, ends the branches of a killed proxy`, async () => {
    await using stack = new AsyncDisposableStack()
    const urls = await createShards(stack.adopt(await startServer(), (one) => one.stop()).url)
    const readAll = async (sql: string) =>
      (await Promise.all(urls.map((url) => run(url, sql)))).flat()
    const file = join(createTemporaryFolder(stack), 'rules.json')
    writeFileSync(file, JSON.stringify(rules))
    const plane = await startControlPlane(stack, createControlPlane(), {
      argv: ['--log.level=off'],
    })
    const address = plane.addressOf('tx')
    const tx = createTx({ applicationId: 'test', address })
    stack.defer(() => tx.close())
    const shards = `--shards=s0=${urls[0]},s1=${urls[1]}`
    const flags = [`--url=${plane.url}`, `--rules=${file}`, shards]
    const start = async () => stack.use(await startProxy([...flags, '--branch-modes=at,xa']))

    let proxy = await start()
    let moved = 0
    for (const [mode, decision, successor] of rounds) {
      const other = successor === 'other' ? await start() : undefined
      const reason = new Error('the test rolls back')
      const ending = tx.run({ name: 'transfer', timeoutMs: 600_000 }, async () => {
        await run(
          proxy.url,
          'BEGIN',
          `SELECT settee_join('${tx.currentXid()}', '${mode}')`,
          'UPDATE account SET money = money - 7 WHERE id = 1',
          'UPDATE account SET money = money + 7 WHERE id = 101',
          'COMMIT',
        )
        await proxy.kill()
        if (decision === 'rollback') throw reason
      })
      await ending.catch((error: unknown) => assert.equal(error, reason))
      proxy = other ?? (await start())
      if (decision === 'commit') moved += 7
      for (const sql of [preparedSql, 'SELECT 1 FROM undo_log'])
        await until(async () => (await readAll(sql)).length === 0)
      const expected = [{ money: 100 - moved }, { money: 100 + moved }]
      const round = `${mode}, ${decision}, ${successor}`
      assert.deepEqual(await readAll('SELECT money FROM account'), expected, round)
    }

    await plane.stop()
    await assert.rejects(
      run(proxy.url, 'BEGIN', `SELECT settee_join('${address}:1')`),
      (error: Error) =>
        `${error.message} ${Reflect.get(error, 'detail')}`.includes('COORDINATOR_UNAVAILABLE'),
    )
  })
}
