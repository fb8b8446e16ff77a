import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/boot/testing'
import { startMariadb } from '@settee/databases/mariadb'
import { readOwnWrites, shardOn, testShards } from './test-shards.ts'

const estateOf = testShards('mysql')

test('a replica is read when it has all, and takes over when it alone takes writes', async (t) => {
  const { ask, servers } = estateOf()
  const replica = servers[0]!
  const primary = await startMariadb({ args: ['--log-bin=log', '--server-id=7'] })
  t.after(() => primary.stop())
  await ask(primary.url, 'RESET MASTER; CREATE DATABASE pair; CREATE TABLE pair.note SELECT 0 AS n')
  await ask(
    replica.url,
    `CHANGE MASTER TO master_host = '${primary.host}', master_port = ${primary.port},
      master_user = '${primary.user}', master_password = '${primary.password}',
      master_use_gtid = slave_pos; START SLAVE`,
  )
  await until(async () => (await ask(replica.url, "SHOW DATABASES LIKE 'pair'")).length > 0)
  const both = [primary, replica].map(({ url }) => new URL('pair', url).href)
  const [writer, shard] = [shardOn(t, [both[0]!]), shardOn(t, both)]
  await assert.rejects(shard.ready(), /all take writes/)
  await ask(replica.url, 'SET GLOBAL read_only = 1')
  await shard.ready()
  await readOwnWrites(writer, shard)

  await ask(replica.url, 'STOP SLAVE SQL_THREAD')
  await writer.primary.ask('UPDATE note SET n = -1')
  assert.equal(await shard.findReplica(), undefined)
  await until(() => shard.said.at(-1)?.includes('far behind'))
  await ask(replica.url, 'START SLAVE')
  shard.suspect(shard.primary)
  await readOwnWrites(writer, shard)

  const old = shard.primary
  await ask(primary.url, 'SET GLOBAL read_only = 1')
  await ask(replica.url, 'STOP SLAVE; SET GLOBAL read_only = 0')
  shard.suspect(old)
  await until(() => shard.primary !== old)
  // Without a binary log it has no position, so that nothing is known to have its writes.
  assert.equal(await shard.findReplica(), undefined)
})
