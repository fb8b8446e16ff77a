/** What Connector/J and mysqldump send, over the shards of MySQL. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { openSqlClient } from './support/differential.ts'
import { startTestCluster } from './support/cluster.ts'

const cluster = await startTestCluster('mysql', { shardCount: 2, startMysql: startMysqlFamily })
const { shards, urls, tx } = cluster
const range = [{ below: 100, shard: 's0' }, { shard: 's1' }]
const tables = { item: { key: 'id', type: 'integer', range }, far_away: { shard: 's1' } } as const
const client = await openSqlClient(cluster, { rules: { name: 'clients', shards, tables }, tx })
after(async () => {
  await client[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

async function run(text: string): Promise<string> {
  const { rows = [], message } = await client.runQuery(text)
  assert.equal(message, undefined, text)
  return rows.join(' ')
}

await run('CREATE TABLE item (id int PRIMARY KEY, n decimal(30, 2))')
await run('CREATE TABLE far_away (id int)')
await run('INSERT INTO item VALUES (1, 1), (2, 3), (3, 5), (101, 2), (102, 4), (103, 6)')

test('sql_select_limit truncates the result, not the rows that it is computed from', async () => {
  await run('SET sql_select_limit = 2, @other = 1')
  assert.equal(await run('SELECT id FROM item WHERE id > 100 ORDER BY id'), '101 102')
  assert.equal(await run('SELECT id FROM item ORDER BY n'), '1 101')
  assert.equal(await run('SELECT id FROM item ORDER BY n FOR UPDATE'), '1 101')
  assert.equal(await run('SELECT id FROM item ORDER BY n LIMIT 3'), '1 101 2')
  assert.equal(await run('SELECT count(DISTINCT n) FROM item'), '6')
  const join = 'SELECT a.n FROM item a JOIN item b ON b.n = a.n + 1 ORDER BY 1 DESC'
  assert.equal(await run(join), '5.00 4.00')
  await run('SET @before = @@sql_select_limit')
  await run('SET sql_select_limit = 0')
  assert.equal(await run('SELECT "a" FROM item'), '')
  await run('SET sql_select_limit = @before')
  assert.equal(await run('SELECT @@sql_select_limit FROM item WHERE id = 101'), '2')
  await run('SET sql_select_limit = DEFAULT')
  assert.equal(await run('SELECT id FROM item WHERE id > 100 ORDER BY id'), '101 102 103')
})

test('a dump finds the tables of all shards, and locks them there until UNLOCK TABLES or BEGIN', async () => {
  assert.equal(await run('SHOW TABLES'), 'item far_away')
  assert.match(await run("SHOW TABLE STATUS LIKE 'far\\_away'"), /^far_away,/)
  const write = (): Promise<unknown> =>
    cluster.runQuery(urls['s1']!, 'SET lock_wait_timeout = 1; DELETE FROM item WHERE id = 999')
  for (const end of ['UNLOCK TABLES', 'BEGIN']) {
    await run('LOCK TABLES `item` READ LOCAL, settee_barrier READ, far_away READ')
    assert.equal(await run('SELECT count(*) FROM item'), '6')
    await assert.rejects(write(), { errno: 1205 })
    await run(end)
    await write()
  }
  await run('COMMIT')
})

test('a lock for writing is refused, except while a dump is loaded', async () => {
  assert.equal((await client.runQuery('LOCK TABLES item WRITE')).error, 'SETTEE_DBPROXY_REFUSED')
  await run('SET unique_checks = 0, foreign_key_checks = 0')
  await run('LOCK TABLES item WRITE')
  await run('SET autocommit = 0')
  await run('INSERT INTO item VALUES (4, 7), (104, 8)')
  await run('UNLOCK TABLES')
  await run('ROLLBACK')
  await run('SET autocommit = 1')
  assert.equal(await run('SELECT count(*) FROM item'), '8')
})

test('the settings of a dump of many tables replace each other', async () => {
  for (let table = 0; table < 340; table++) {
    await run('SET @saved = @@div_precision_increment')
    await run('SET div_precision_increment = 1')
    await run('SET div_precision_increment = @saved')
  }
  assert.equal(await run('SELECT @@div_precision_increment FROM item WHERE id = 101'), '4')
})
