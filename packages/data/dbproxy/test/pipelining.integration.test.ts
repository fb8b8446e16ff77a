/** The XA statements that the MySQL proxy sends together: their cost, and a fault in each of them. */
import assert from 'node:assert/strict'
import { after, beforeEach, suite, test, before } from 'node:test'
import { until } from '@settee/test-support/until'
import mysql from 'mysql2/promise'
import { askEach } from './support/frontend.ts'
import { startWatchedProxy, type WatchedProxy } from './support/watched-proxy.ts'

const shards = ['s0', 's1', 's2', 's3'] as const
const list = Object.fromEntries(
  shards.map((shard, at) => [shard, Array.from({ length: 25 }, (_, n) => 4 * n + at)]),
)
const rules = {
  name: 'pipelining',
  shards,
  tables: { sbtest1: { key: 'id', type: 'integer', list } },
} as const
const range = 'FROM sbtest1 WHERE id BETWEEN 0 AND 99'
const readWrite = [
  'BEGIN',
  ...Array.from({ length: 10 }, (_, id) => `SELECT c FROM sbtest1 WHERE id=${id}`),
  `SELECT c ${range}`,
  `SELECT SUM(k) ${range}`,
  `SELECT c ${range} ORDER BY c`,
  `SELECT DISTINCT c ${range} ORDER BY c`,
  'UPDATE sbtest1 SET k=k+1 WHERE id=4',
  `UPDATE sbtest1 SET c='${'1'.repeat(119)}' WHERE id=8`,
  'DELETE FROM sbtest1 WHERE id=5',
  `INSERT INTO sbtest1 (id, k, c, pad) VALUES (5, 0, '${'2'.repeat(119)}', '${'3'.repeat(59)}')`,
  'COMMIT',
]
const addOne = (id: number): string => `UPDATE sbtest1 SET k = k + 1 WHERE id = ${id}`
const transfer = ['BEGIN', addOne(0), addOne(1), 'COMMIT']

const stack = new AsyncDisposableStack()
let proxy: WatchedProxy
let url: string
let client: mysql.Connection

async function connect(address: string): Promise<void> {
  client?.destroy()
  client = await mysql.createConnection(address)
}

async function runAll(texts: readonly string[]): Promise<void> {
  for (const text of texts) await client.query(text)
}

/** Replaces the first occurrence in a request by a text of the same length. */
function corruptOnce(text: string, replacement: string): void {
  proxy.filters.request = (bytes) => {
    if (!bytes.includes(text)) return bytes
    delete proxy.filters.request
    bytes.write(replacement, bytes.indexOf(text), 'latin1')
    return bytes
  }
}

/** Waits until no branch is left, and returns the sums of the first two shards. */
async function readSums(): Promise<number[]> {
  const { runQuery, urls } = proxy.cluster
  await until(async () => (await runQuery(urls.s0!, 'XA RECOVER')).length === 0)
  return (await askEach(proxy.cluster, 'SELECT SUM(k) FROM sbtest1 FOR UPDATE'))
    .slice(0, 2)
    .map(Number)
}

async function countPrepares(): Promise<number> {
  const [row] = await proxy.cluster.runQuery(
    proxy.cluster.urls.s0!,
    "SHOW GLOBAL STATUS LIKE 'Com_xa_prepare'",
  )
  return Number(row!.Value)
}

suite('pipelined XA statements', () => {
  before(async () => {
    proxy = await startWatchedProxy(stack, 'mysql', rules)
    await connect((url = await proxy.listen()))
    const rows = Array.from(
      { length: 100 },
      (_, id) => `(${id}, 0, '${''.padEnd(119, String(id))}', '')`,
    )
    await runAll([
      'CREATE TABLE sbtest1 (id int PRIMARY KEY, k int, c char(120), pad char(60))',
      `INSERT INTO sbtest1 VALUES ${rows.join()}`,
      'CREATE TABLE visit (n int)',
      'CREATE FUNCTION note() RETURNS int DETERMINISTIC BEGIN INSERT INTO visit VALUES (1); RETURN 1; END',
      'CREATE VIEW noting AS SELECT note()',
    ])
  })
  beforeEach(async () => {
    await connect(url)
    await askEach(proxy.cluster, 'UPDATE sbtest1 SET k = 0')
  })
  after(() => {
    client?.destroy()
    return stack.disposeAsync()
  })
  testCosts()
  testErrors()
  testLostConnections()
})

function testCosts(): void {
  test("sysbench's read-write transaction takes 44 writes and at most 8 KB", async (t) => {
    const runs: string[][] = []
    // The first run opens connections, and another may coincide with a refresh of the catalog.
    for (let count = 0; count < 4; count++) {
      await runAll(readWrite)
      // The process also polls its state table, on a connection of its own.
      runs.push(proxy.sent.splice(0).filter((text) => !text.includes('settee_shard_state')))
    }
    const [writes] = runs.toSorted((one, other) => one.length - other.length)
    t.diagnostic(`${writes!.join('').length} bytes`)
    // Eight of them begin the transaction and take its snapshot on the four shards.
    assert.equal(writes!.length, 44, writes!.join('\n'))
    assert.ok(writes!.join('').length <= 8000)
    assert.deepEqual(await readSums(), [4, 0])
  })

  test('COMMIT and ROLLBACK may be prepared statements, also after an error', async () => {
    for (const ending of ['COMMIT', 'ROLLBACK', 'COMMIT']) {
      // MySQL cannot prepare BEGIN.
      await client.query('BEGIN')
      for (const text of [addOne(0), addOne(1)]) await client.execute(text)
      await assert.rejects(client.execute('INSERT INTO sbtest1 (id) VALUES (?)', [1]), {
        code: 'ER_DUP_ENTRY',
      })
      await client.execute(ending)
    }
    assert.deepEqual(await readSums(), [2, 2])
  })

  test('without pipelining, each statement waits for the previous reply', async () => {
    await connect(await proxy.listen({ pipelining: false }))
    proxy.sent.length = 0
    await runAll(readWrite)
    assert.deepEqual(
      proxy.sent.filter((text) => /XA .*(?:XA|SELECT) /s.test(text)),
      [],
    )
    assert.deepEqual(await readSums(), [1, 0])
  })
}

function testErrors(): void {
  for (const text of [
    addOne(0),
    'SELECT note()',
    'SELECT * FROM noting',
    'SELECT k FROM sbtest1 WHERE id = 0 FOR UPDATE',
  ]) {
    test(`a failed XA START is not followed by ${text}`, async () => {
      corruptOnce('XA START', 'XA SPOIL')
      proxy.sent.length = 0
      await assert.rejects(runAll(['BEGIN', text]), { code: 'ER_PARSE_ERROR' })
      assert.ok(!proxy.sent.join('').includes(text))
    })
  }

  test('a read behind a failed XA START fails, and so does the rest of its transaction', async () => {
    for (const read of ['SELECT k FROM sbtest1 WHERE id = 0', `SELECT SUM(k) ${range}`]) {
      corruptOnce('XA START', 'XA SPOIL')
      await assert.rejects(runAll(['BEGIN', read]), { code: 'ER_PARSE_ERROR' })
      for (const text of [addOne(0), addOne(1), 'COMMIT']) await assert.rejects(client.query(text))
    }
    await runAll(transfer)
    assert.deepEqual(await readSums(), [1, 1])
  })

  for (const [text, replacement] of [
    ['created_at) VALUES', 'missing_at'],
    ['XA END', 'XA BAD'],
    ['XA PREPARE', 'XA SPOILED'],
  ] as const) {
    test(`an error in "${text}" prepares no branch on that shard, and rolls back all`, async () => {
      const count = await countPrepares()
      corruptOnce(text, replacement)
      await assert.rejects(runAll(transfer))
      assert.equal(await countPrepares(), count + 1)
      await runAll(transfer)
      assert.deepEqual(await readSums(), [1, 1])
    })
  }

  test('after a failed XA END nothing commits, and multiple statements are off again', async () => {
    corruptOnce('XA END', 'XA BAD')
    await assert.rejects(runAll(['BEGIN', addOne(0), 'COMMIT']), { code: 'ER_PARSE_ERROR' })
    assert.deepEqual(await readSums(), [0, 0])
    corruptOnce('SELECT 1, 1234', 'SELECT 1; DO 1')
    await assert.rejects(client.query('SELECT 1, 1234'), { code: 'ER_PARSE_ERROR' })
  })
}

/** Delivers a request with `text`, and cuts its connection after so many packets of the replies. */
function cutAfter(text: string, packetCount: number): void {
  proxy.filters.request = (request, connection) => {
    if (!request.includes(text)) return request
    delete proxy.filters.request
    let received = Buffer.of()
    proxy.filters.response = (bytes, other) => {
      if (other !== connection) return bytes
      received = Buffer.concat([received, bytes])
      const ends = [0]
      for (let at = 0; at + 4 <= received.length;) ends.push((at += 4 + received.readUIntLE(at, 3)))
      // The server has run everything when it has answered both COM_SET_OPTION commands.
      if (ends.filter((at) => received[at + 4] === 0xfe).length === 2)
        connection.client.end(received.subarray(0, ends[packetCount]))
      return undefined
    }
    return request
  }
}

function testLostConnections(): void {
  test('a reply that lacks the results it announces rolls back', { timeout: 60_000 }, async () => {
    // An OK packet that announces another result, between the replies to the two option commands.
    const eof = '05000001fe00000300'
    const reply = Buffer.from(`${eof}070000010000000b000000${eof}`, 'hex')
    proxy.filters.request = (bytes, connection) => {
      if (!bytes.includes('XA PREPARE')) return bytes
      delete proxy.filters.request
      return void connection.client.write(reply)
    }
    await assert.rejects(runAll(transfer), /rolled back/)
    assert.deepEqual(await readSums(), [0, 0])
  })

  test('a connection that is lost after any reply to a prepare rolls back all shards', async () => {
    for (let count = 0; count < 5; count++) {
      cutAfter('XA PREPARE', count)
      await assert.rejects(runAll(transfer), /rolled back/)
      assert.deepEqual(await readSums(), [0, 0])
    }
  })

  test('a connection that is lost during a one-phase commit reports an unknown outcome', async () => {
    for (let count = 0; count < 4; count++) {
      cutAfter('ONE PHASE', count)
      await assert.rejects(runAll(['BEGIN', addOne(0), 'COMMIT']), /is unknown/)
      assert.deepEqual(await readSums(), [count + 1, 0])
    }
  })
}
