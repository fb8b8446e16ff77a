/**
 * Runs the scenarios of logic-scenarios.ts on one database and over two shards, through a sharded
 * pool and through the proxy. Each step must give the same result, or the expected refusal.
 */
import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { until } from '@settee/test-support/until'
import { defineRules } from '../../src/core/layout.ts'
import type { DialectName } from '../../src/engine/ports.ts'
import { startTestCluster, withNewShards, type TestCluster } from './cluster.ts'
import { openSqlClient, type SqlClient } from './differential.ts'
import { startProxy } from './joins.ts'
import { scenariosOf, tables, type Step } from './logic-scenarios.ts'

interface Subject {
  readonly cluster: TestCluster
  readonly one: SqlClient
  readonly many: SqlClient
}

/** The other scenarios test only the engine, which the pool and the proxy share. */
const proxyScenarios = /stays with the key|broadcast write|of the session|columns are named/

export function testLogic(kind: DialectName): void {
  suite(`${kind}: logic in the database, broadcast tables and session values`, () => {
    const stack = new AsyncDisposableStack()
    let servers: TestCluster
    before(async () => {
      const options = { shardCount: 0, startMysql: startMysqlFamily }
      servers = stack.use(await startTestCluster(kind, options))
    })
    after(() => stack.disposeAsync())

    for (const name of ['pool', 'proxy']) {
      const rules = defineRules({ name, shards: ['s0', 's1'], tables })
      suite(`through the ${name}`, () => {
        let subject: Subject
        let connect: () => Promise<SqlClient>
        before(async () => {
          const cluster = await withNewShards(servers, 2)
          const proxy = name === 'proxy' && stack.use(await startProxy(cluster, [], rules))
          const options = proxy ? undefined : { rules, tx: cluster.tx }
          connect = async () =>
            stack.use(await openSqlClient(cluster, options, proxy ? proxy.url : ''))
          const url = await cluster.createDatabase()
          const one = stack.use(await openSqlClient(cluster, undefined, url))
          subject = { cluster, one, many: await connect() }
        })
        for (const [title, steps] of Object.entries(scenariosOf(kind))) {
          if (name === 'proxy' && !proxyScenarios.test(title)) continue
          test(title, async () => {
            for (const step of steps) await compare(step, subject)
          })
        }
        test('the database has the name of the first shard everywhere', () => checkName(subject))
        test('a broadcast write that reads waits for other writers', async () =>
          checkWaiting(subject, await connect()))
        if (kind === 'mysql' && name === 'pool')
          test('triggers that the login cannot list are not taken as absent', () =>
            checkHidden(subject))
      })
    }
  })
}

async function compare(step: Step, { cluster, one, many }: Subject): Promise<void> {
  if (typeof step !== 'string' && 'behind' in step) {
    for (const url of Object.values(cluster.urls)) await cluster.runQuery(url, step.behind)
    // Any schema change makes the engine read the catalog again.
    await many.runQuery('DROP TABLE IF EXISTS absent')
    return
  }
  const { text, refused } = typeof step === 'string' ? { text: step } : step
  const { message, ...actual } = await many.runQuery(text)
  if (refused !== undefined) {
    assert.match(
      String(actual.error),
      /^(?:SETTEE_DBPROXY_REFUSED|0A000|ER_NOT_SUPPORTED_YET)$/,
      `${text}: ${message}`,
    )
    // `messageOf` hides the quoted names in an error that has come over the wire.
    if (actual.error === 'SETTEE_DBPROXY_REFUSED')
      assert.match(message!, refused, `${text}: ${message}`)
    return
  }
  const { message: failure, ...expected } = await one.runQuery(text)
  assert.equal(failure, undefined, text)
  assert.deepEqual(actual, expected, `${text}: ${message} ${JSON.stringify([actual, expected])}`)
}

async function checkName({ cluster, many }: Subject): Promise<void> {
  const call = cluster.kind === 'postgres' ? 'current_database()' : 'DATABASE()'
  const names = [cluster.kind === 'postgres' ? 'current_database' : call]
  const row = [new URL(cluster.urls['s0']!).pathname.slice(1)]
  await many.runQuery('BEGIN')
  for (const [rest, count] of [
    ['FROM account WHERE user_id = 101', 1],
    ['', 1],
    ['FROM account', 2],
  ] as const) {
    const result = await many.runQuery(`SELECT ${call} ${rest}`)
    assert.deepEqual([result.names, result.rows], [names, Array(count).fill(row)], result.message)
  }
  await many.runQuery('ROLLBACK')
}

/** The writer's row is on the second shard only, as in the middle of a commit. */
async function checkWaiting({ cluster, many }: Subject, other: SqlClient): Promise<void> {
  const [first, second] = Object.values(cluster.urls)
  const insert = 'INSERT INTO voucher (code, price) VALUES (50, 1)'
  await using writer = await openSqlClient(cluster, undefined, second)
  await cluster.runQuery(first!, insert)
  for (const text of ['BEGIN', insert]) await writer.runQuery(text)
  if (cluster.kind === 'mysql')
    await other.runQuery('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED')
  const writing = other.runQuery('INSERT INTO voucher (code) SELECT max(code) + 1 FROM voucher')
  const waitsSql =
    cluster.kind === 'postgres'
      ? 'SELECT 1 FROM pg_locks WHERE NOT granted'
      : "SELECT 1 FROM information_schema.PROCESSLIST WHERE DB = DATABASE() AND INFO LIKE '%FOR UPDATE'"
  await until(async () => (await cluster.runQuery(second!, waitsSql)).length > 0)
  await writer.runQuery('COMMIT')
  assert.equal((await writing).message, undefined)
  const read = 'SELECT code FROM voucher WHERE code >= 50 ORDER BY code'
  assert.deepEqual(await cluster.runQuery(second!, read), [{ code: 50 }, { code: 51 }])
  assert.deepEqual((await many.runQuery(read)).rows!.flat().map(Number), [50, 51])
}

async function checkHidden({ cluster }: Subject): Promise<void> {
  const urls: Record<string, string> = {}
  const grant = async (privileges: string): Promise<void> => {
    for (const url of Object.values(urls))
      await cluster.runQuery(
        cluster.urls['s0']!,
        `GRANT ${privileges} ON ${new URL(url).pathname.slice(1)}.* TO plain`,
      )
  }
  await cluster.runQuery(cluster.urls['s0']!, "CREATE USER plain IDENTIFIED BY 'pw'")
  for (const [name, url] of Object.entries(cluster.urls))
    urls[name] = Object.assign(new URL(url), { username: 'plain', password: 'pw' }).href
  const run = async (text: string): Promise<string | undefined> => {
    const rules = defineRules({ name: 'plain', shards: ['s0', 's1'], tables })
    await using client = await openSqlClient({ ...cluster, urls }, { rules })
    return (await client.runQuery(text)).message
  }
  const write = 'UPDATE account SET money = 0 WHERE user_id = 1'
  await grant('SELECT, INSERT, UPDATE, DELETE')
  assert.equal(await run('SELECT * FROM account WHERE user_id = 1'), undefined)
  assert.match((await run(write))!, /GRANT TRIGGER, EXECUTE ON `\w+`\.\* TO 'plain'@'%'/)
  await grant('TRIGGER, EXECUTE')
  assert.equal(await run(write), undefined)
}
