// Needs its own process: it measures the memory.
/**
 * Large results through the MySQL proxy. Uses MariaDB, whose sequence tables generate rows without
 * storing them.
 */
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { until } from '@settee/test-support/until'
import { startMariadb } from '@settee/databases/mariadb'
import { command } from '../src/mysql/wire/packets.ts'
import { errnoOf, RawClient, startFixture } from './support/mysql-wire.ts'

const fixture = await startFixture(startMariadb)
after(() => fixture[Symbol.asyncDispose]())
for (const [index, url] of Object.values(fixture.cluster.urls).entries()) {
  await fixture.cluster.runQuery(
    url,
    `INSERT INTO items (id) VALUES (${index}01);
    CREATE VIEW big AS SELECT seq AS id, REPEAT('x', 200) AS filler, ${index * 100} AS k FROM seq_1_to_2500000`,
  )
}

function behind(sql: string): Promise<Record<string, unknown>[]> {
  return fixture.cluster.runQuery(fixture.cluster.urls.s0!, sql)
}

async function openRaw(t: TestContext): Promise<RawClient> {
  const client = new RawClient(fixture.port)
  t.after(() => client[Symbol.dispose]())
  assert.equal((await client.logIn())[0], 0)
  return client
}

/**
 * The statements that are running on the server and contain `word`. An earlier call of this function
 * contains it too, and can still be listed after its response has arrived.
 */
function running(word: string): Promise<Record<string, unknown>[]> {
  return behind(`SELECT id FROM information_schema.processlist
    WHERE info LIKE '%${word}%' AND info NOT LIKE '%processlist%'`)
}

const tenMillion = {
  passed: "SELECT seq, REPEAT('x', 200) AS filler FROM seq_1_to_10000000",
  merged: 'SELECT id, filler FROM big ORDER BY id',
}

for (const [how, sql] of Object.entries(tenMillion)) {
  test(`ten million rows that are ${how} wait for a client that does not read`, async (t) => {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc') as () => void
    const held = (): number => {
      // Freed buffers are subtracted only when the next garbage collection begins.
      collect()
      collect()
      return process.memoryUsage().heapUsed + process.memoryUsage().arrayBuffers
    }
    const client = await openRaw(t)
    const before = held()
    await client.runQuery(command.query, sql)
    let seen: unknown
    await until(async () => {
      const last = seen
      seen = (
        await behind(`DO SLEEP(0.1); SELECT SUM(variable_value) DIV 1e6 AS megabytes
        FROM information_schema.global_status WHERE variable_name = 'BYTES_SENT'`)
      )[0]!.megabytes
      assert.ok(held() - before < 32 * 2 ** 20)
      return seen === last
    })
    assert.equal((await running('filler')).length, how === 'passed' ? 1 : 4)
    await client.readList()
    for (let index = 0; index < 20_000; index++) {
      const row = (await client.read())!
      assert.equal(
        row.toString('latin1', 1, 1 + row[0]!),
        String(1 + (how === 'passed' ? index : index >> 2)),
      )
    }
    client.socket.destroy()
    await until(async () => (await running('filler')).length === 0)
  })

  test(`a server that stops while rows are ${how} causes an error, and the client can continue`, async (t) => {
    const client = await openRaw(t)
    // Only one shard has many rows, because the results of the other shards are read to their end.
    await client.runQuery(command.query, sql.replace('ORDER', 'WHERE id < 9 OR k = 200 ORDER'))
    await client.readList()
    await until(async () => (await running('filler')).length === 1)
    await behind(`KILL ${String((await running('filler'))[0]!.id)}`)
    let last = await client.read()
    while (last![0]! < 0xfe) last = await client.read()
    assert.ok([1429, 1927, 1317].includes(errnoOf(last)!), String(last))
    await client.runQuery(command.query, 'SELECT name FROM items ORDER BY id')
    await client.readList()
    assert.equal((await client.readList()).length, 4)
  })
}
