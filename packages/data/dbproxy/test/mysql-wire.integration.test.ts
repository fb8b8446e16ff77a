/** Real clients and a raw client connect through the MySQL proxy to four databases. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { Readable } from 'node:stream'
import { after, before, beforeEach, test, type TestContext } from 'node:test'
import { createSecureContext } from 'node:tls'
import { promisify } from 'node:util'
import { until } from '@settee/test-support/until'
import { createCertificate } from '@settee/wire/internal/secure'
import * as fc from 'fast-check'
import mariadb, { type ConnectionConfig } from 'mariadb'
import mysql, { type ResultSetHeader } from 'mysql2/promise'
import { command, encodeCounted, encodeUint } from '../src/mysql/wire/packets.ts'
import {
  errnoOf,
  kinds,
  RawClient,
  startFixture,
  users,
  type Fixture,
} from './support/mysql-wire.ts'

let fixture: Fixture
before(async () => void (fixture = await startFixture()))
after(() => fixture[Symbol.asyncDispose]())
beforeEach(async () => {
  const rows = (index: number): string =>
    `DELETE FROM db${index}.items; INSERT INTO db${index}.items (id, name) VALUES (${index}01, 'n${3 - index}')`
  await behind([0, 1, 2, 3].map(rows).join(';'))
})

const account = { host: '127.0.0.1', user: 'ann', password: users.ann, connectTimeout: 600_000 }

function behind(sql: string): Promise<Record<string, unknown>[]> {
  return fixture.cluster.runQuery(fixture.cluster.urls.s0!, sql)
}

async function open(t: TestContext, options: mysql.ConnectionOptions = {}) {
  const connection = await mysql.createConnection({ ...account, port: fixture.port, ...options })
  t.after(() => connection.destroy())
  return connection.on('error', () => {})
}

async function openMariadb(t: TestContext, options: ConnectionConfig = {}) {
  const connection = await mariadb.createConnection({ ...account, port: fixture.port, ...options })
  t.after(() => connection.end())
  return connection
}

async function openRaw(t: TestContext, port = fixture.port): Promise<RawClient> {
  const client = new RawClient(port)
  t.after(() => client[Symbol.dispose]())
  assert.equal((await client.logIn())[0], 0)
  return client
}

async function cells(connection: mysql.Connection, sql: string): Promise<unknown[]> {
  return ((await connection.query({ sql, rowsAsArray: true }))[0] as unknown[][]).flat()
}

async function runCli(port: number, ...more: string[]): Promise<string> {
  const args = ['--no-defaults', '-h127.0.0.1', `-P${port}`, '-uann', `-p${users.ann}`, '-N']
  return (await promisify(execFile)('mariadb', [...args, ...more])).stdout
}

/** The statements that are running on the server and contain `word`. */
function running(word: string): Promise<Record<string, unknown>[]> {
  return behind(`SELECT id FROM information_schema.processlist
    WHERE info LIKE '%${word}%' AND id <> CONNECTION_ID()`)
}

test('both authentication methods accept the right password, and treat a wrong one like an unknown user', async (t) => {
  for (const method of ['mysql_native_password', 'caching_sha2_password']) {
    using right = new RawClient(fixture.port)
    using wrong = new RawClient(fixture.port)
    assert.equal((await right.logIn({ method }))[0], 0)
    assert.equal(errnoOf(await wrong.logIn({ method, password: users.bob })), 1045)
    assert.equal(await wrong.read(), undefined)
    assert.equal(await runCli(fixture.port, `--default-auth=${method}`, '-eSELECT 7'), '7\n')
    await assert.rejects(
      runCli(fixture.port, `--default-auth=${method}`, '-px', '-eDO 1'),
      /ERROR 1045/,
    )
  }
  const denied = { errno: 1045, sqlState: '28000', message: 'the user or the password is wrong' }
  for (const user of ['ann', 'eve', 'constructor']) {
    for (const password of ['unknown', ''])
      await assert.rejects(open(t, { user, password }), denied)
  }
  await assert.rejects(open(t, { charset: 'GBK_CHINESE_CI' }), { errno: 1115 })
  await assert.rejects(open(t, { database: 'no`ne' }), { errno: 1049 })
  assert.deepEqual(await cells(await open(t, { database: 'db0' }), 'SELECT DATABASE()'), ['db0'])
})

test('three clients connect with TLS', async (t) => {
  const { cert, key } = createCertificate('localhost', { hosts: ['localhost', '127.0.0.1'] })
  const { port } = await fixture.listen({ tls: () => createSecureContext({ cert, key }) })
  const sql = 'SELECT name FROM items ORDER BY name LIMIT 1'
  assert.deepEqual(await cells(await open(t, { port, ssl: { ca: cert } }), sql), ['n0'])
  await assert.rejects(open(t, { port, ssl: {} }), /self.signed/)
  const other = await openMariadb(t, { port, ssl: { ca: cert } })
  assert.deepEqual(await other.query(sql), [{ name: 'n0' }])
  assert.match(await runCli(port, '--ssl', '-estatus'), /Cipher in use is TLS[^]*Uptime:/)
})

test('changing the user resets the session, and the connection still counts once', async (t) => {
  const { port } = await fixture.listen({ maxConnections: 1 })
  const client = await open(t, { port })
  await assert.rejects(open(t, { port }), { errno: 1040 })
  for (const begin of [
    () => client.reset(),
    () => client.changeUser({ user: 'bob', password: users.bob }),
  ]) {
    await client.query('SET @a = 1')
    await client.query('BEGIN')
    await client.query('DELETE FROM items WHERE id = 101')
    await begin()
    assert.deepEqual(await cells(client, 'SELECT @a FROM items WHERE id = 101'), [null])
  }
  await assert.rejects(client.changeUser({ user: 'ann', password: users.bob }), { errno: 1045 })
})

test('merged rows of all types equal those of one database, in text and binary format', async (t) => {
  const values = (index: 1 | 2): string =>
    Object.values(kinds)
      .map((kind) => kind[index])
      .join()
  const nulls = Object.keys(kinds).fill('NULL').join()
  const rows = `VALUES (1, ${values(1)}), (101, ${values(2)}), (301, ${nulls})`
  // MySQL's default mode rejects the zero date.
  const lenient = "SET sql_mode = 'STRICT_TRANS_TABLES'"
  await behind(`${lenient}; CREATE TABLE whole LIKE kinds; INSERT INTO whole ${rows}`)
  const exact = { supportBigNumbers: true, dateStrings: true }
  const client = await open(t, exact)
  await client.query(lenient)
  await client.query(`INSERT INTO kinds (id, ${Object.keys(kinds).join()}) ${rows}`)
  const { port, user, password } = fixture.cluster.servers[0]!
  const direct = { port, user, password, database: 'db0' }
  const pairs = [
    [client, await open(t, { ...exact, ...direct })].map((one) => ({
      query: async (sql: string) => (await one.query(sql, [0, 400, 9]))[0],
      execute: async (sql: string) => (await one.execute(sql, [0, 400, 9]))[0],
    })),
    [await openMariadb(t, exact), await openMariadb(t, { ...exact, ...direct })].map((one) => ({
      query: (sql: string) => one.query(sql, [0, 400, 9]),
      execute: (sql: string) => one.execute(sql, [0, 400, 9]),
    })),
  ]
  const select = 'SELECT * FROM kinds WHERE id > ? AND id < ? ORDER BY id DESC LIMIT ?'
  for (const [proxied, plain] of pairs) {
    for (const how of ['query', 'execute'] as const) {
      const expected = await plain![how](select.replace('kinds', 'whole'))
      assert.equal(expected.length, 3)
      assert.deepEqual(await proxied![how](select), expected)
    }
  }
  const [named] = await client.execute('SELECT id + ? FROM items ORDER BY id LIMIT 1', [5])
  assert.deepEqual(named, [{ 'id + ?': 6 }])
})

test('a prepared statement goes to the shard of each key, and is closed on all', async (t) => {
  const count = async () => (await behind("SHOW STATUS LIKE 'Prepared_stmt_count'"))[0]!.Value
  await until(async () => (await count()) === '0')
  const statement = await (await open(t)).prepare('SELECT name FROM items WHERE id = ?')
  for (const index of [3, 0, 1, 2, 3]) {
    assert.deepEqual((await statement.execute([100 * index + 1]))[0], [{ name: `n${3 - index}` }])
  }
  assert.equal(await count(), '4')
  await statement.close()
  await until(async () => (await count()) === '0')
})

test('parameters of an INSERT that is split arrive as they were, under either kind of escapes', async (t) => {
  const client = await openMariadb(t)
  const name = "\\'); -- ü😀\0?"
  const data = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte))
  const insert = 'INSERT INTO items (id, name, data) VALUES (?, ?, ?), (?, ?, ?)'
  for (const [id, mode] of ['', 'NO_BACKSLASH_ESCAPES'].entries()) {
    await client.query(`SET sql_mode = '${mode}'`)
    // A stream is sent ahead, as long data.
    const parts = (): Readable => Readable.from([data.subarray(0, 9), data.subarray(9)])
    await client.execute(insert, [10 + id, name, parts(), BigInt(210 + id), name, data])
    await client.execute(insert, [310 + id, name, parts(), 320 + id, name, data])
  }
  await client.query("SET sql_mode = ''")
  // This driver writes the bytes into the text as they are.
  await client.query(insert, [12, name, data, 112, name, data])
  const rows = await client.query('SELECT name, data FROM items WHERE data IS NOT NULL')
  assert.deepEqual(
    rows,
    Array.from({ length: 10 }, () => ({ name, data })),
  )
})

test('a key is the same in latin1 and in UTF-8, also after SET NAMES', async (t) => {
  const latin = await openRaw(t)
  await latin.runQuery(command.query, 'SET NAMES latin1')
  const key = Buffer.of(0xe9, 0x80)
  await latin.runQuery(command.query, "INSERT INTO words (word) VALUES ('", key, "'), ('a\\\\b')")
  assert.deepEqual(await behind('SELECT word FROM db1.words'), [{ word: 'é€' }])
  assert.deepEqual(await behind('SELECT word FROM db2.words'), [{ word: 'a\\b' }])
  const hex = Buffer.concat([Buffer.from("SELECT HEX(word) FROM words WHERE word = '"), key])
  await latin.runQuery(command.query, hex, "'")
  await latin.readList()
  assert.deepEqual(await latin.readList(), [encodeCounted('C3A9E282AC')])
  assert.equal(errnoOf(await latin.runQuery(command.query, 'SET NAMES gbk')), 1235)
})

test('types are remembered for a link that has not seen them, and a cursor is not opened', async (t) => {
  const client = await openRaw(t)
  const id = (
    await client.runQuery(command.prepare, 'SELECT name FROM items WHERE id = ?')
  ).subarray(1, 5)
  await client.readList()
  await client.readList()
  const execute = (...rest: (number | Buffer)[]) =>
    client.runQuery(command.execute, id, 1, encodeUint(1, 4), 0, ...rest)
  assert.equal(errnoOf(await execute(0, encodeUint(1, 4))), 1210)
  for (const [types, key, name] of [
    [Buffer.of(1, 3, 0), 1, 'n3'],
    [0, 201, 'n1'],
  ] as const) {
    await client.sendCommand(command.sendLongData, id, 0, 0, 'forgotten')
    assert.equal((await client.runQuery(command.resetStatement, id))[0], 0)
    await execute(types, encodeUint(key, 4))
    await client.readList()
    assert.deepEqual(await client.readList(), [Buffer.from(`\0\0\x02${name}`)])
  }
  await client.sendCommand(command.closeStatement, id)
  assert.equal(errnoOf(await execute(0, encodeUint(1, 4))), 1243)
  assert.match(String(await client.runQuery(command.fieldList, 'items\0')), /items.*id/s)
  assert.equal((await client.readList()).length, 2)
})

test('the status flags describe the session, whichever shard responded', async (t) => {
  const client = await openRaw(t)
  const steps = [
    ['SET autocommit = 0', 0],
    ["UPDATE items SET name = 'a' WHERE id = 101", 1],
    ["UPDATE items SET name = 'b' WHERE id = 101", 1],
    ['ROLLBACK', 0],
    ["SET sql_mode = 'NO_BACKSLASH_ESCAPES'", 0x200],
    ['SET autocommit = 1', 0x202],
    ['BEGIN', 0x203],
    ["UPDATE items SET name = 'c' WHERE id = 201", 0x203],
    ['COMMIT', 0x202],
  ] as const
  for (const [sql, flags] of steps) {
    assert.equal((await client.runQuery(command.query, sql)).readUInt16LE(3) & 0x203, flags, sql)
    assert.equal((await client.runQuery(command.ping)).readUInt16LE(3), flags, sql)
  }
  assert.equal((await client.runQuery(command.resetConnection)).readUInt16LE(3), 2)
  assert.deepEqual(await behind('SELECT name FROM db1.items'), [{ name: 'n2' }])
})

test('settings and the found-rows flag apply on all shards', async (t) => {
  const client = await open(t)
  await client.query("SET time_zone = '+05:00'")
  assert.deepEqual(await cells(client, 'SELECT @@time_zone FROM items'), Array(4).fill('+05:00'))
  const update = "UPDATE items SET name = 'n0'"
  const changing = await open(t, { flags: ['-FOUND_ROWS'] })
  assert.equal((await changing.query<ResultSetHeader>(update))[0].affectedRows, 3)
  assert.equal((await client.query<ResultSetHeader>(update))[0].affectedRows, 4)
})

test('a cross-shard transaction is atomic, and server errors are forwarded', async (t) => {
  const client = await openMariadb(t)
  for (const end of ['rollback', 'commit'] as const) {
    await client.beginTransaction()
    for (const id of [5, 205]) await client.execute('INSERT INTO items (id) VALUES (?)', [id])
    await assert.rejects(client.query('INSERT INTO items (id) VALUES (5)'), {
      errno: 1062,
      sqlState: '23000',
    })
    await client[end]()
  }
  await until(
    async () =>
      (await behind('SELECT id FROM db0.items UNION SELECT id FROM db2.items')).length === 4,
  )
})

test('multiple statements run only if the client enabled them, and stop at the first error', async (t) => {
  await behind('CREATE PROCEDURE twice() BEGIN SELECT 1 AS a; SELECT 2 AS b; END')
  const client = await open(t, { multipleStatements: true })
  const [results] = await client.query<mysql.RowDataPacket[][]>(
    'SELECT name FROM items WHERE id = 101; SET @a = 1; CALL twice(); SELECT COUNT(*) AS n FROM items',
  )
  assert.deepEqual(
    results.map((result) => (Array.isArray(result) ? result : 'ok')),
    [[{ name: 'n2' }], 'ok', [{ a: 1 }], [{ b: 2 }], 'ok', [{ n: 4 }]],
  )
  await assert.rejects(client.query('DO 1; SELECT nothing; DELETE FROM items'), { errno: 1054 })
  const raw = await openRaw(t)
  assert.equal(errnoOf(await raw.runQuery(command.query, 'DO 1; DELETE FROM items')), 1064)
  assert.deepEqual(await cells(client, 'SELECT COUNT(*) FROM items'), [4])
  await raw.runQuery(command.setOption, 0, 0)
  assert.equal((await raw.runQuery(command.query, 'DO 1; DO 2')).readUInt16LE(3), 10)
})

test('no server can read a file of the client', async (t) => {
  await behind('CREATE TABLE lines_of_file (line TEXT)')
  const client = await open(t, { infileStreamFactory: () => assert.fail('asked for a file') })
  const load = client.query("LOAD DATA LOCAL INFILE 'any' INTO TABLE lines_of_file")
  await assert.rejects(load, ({ errno }: { errno: number }) => [1235, 3948, 4166].includes(errno))
  await client.ping()
})

test('KILL takes the connection ids of the proxy, reaches all shards, and affects only the same user', async (t) => {
  const [victim, killer] = [await open(t), await open(t)]
  const other = await open(t, { user: 'bob', password: users.bob })
  assert.deepEqual((await victim.execute('SELECT CONNECTION_ID()'))[0], [
    { 'CONNECTION_ID()': victim.threadId },
  ])
  const sleep = 'SELECT id FROM items WHERE SLEEP(600) = 0 ORDER BY id'
  const interrupted = assert.rejects(victim.query(sleep), { errno: 1317 })
  await until(async () => (await running('SLEEP(600)')).length === 4)
  await assert.rejects(other.query(`KILL ${victim.threadId}`), { errno: 1094 })
  const [{ id } = {}] = await running('SLEEP(600)')
  await assert.rejects(killer.query(`/* a comment */ KILL ${String(id)}`), { errno: 1094 })
  for (const hidden of [`--\nKILL ${String(id)}`, `/*!KILL ${String(id)}*/`]) {
    await assert.rejects(killer.query(hidden), { errno: 1094 })
  }
  await assert.rejects(killer.query(`KILL HARD ${String(id)}`), { errno: 1235 })
  await killer.query(`KILL QUERY ${victim.threadId}`)
  await interrupted
  const ended = assert.rejects(victim.query(sleep), { fatal: true })
  await until(async () => (await running('SLEEP(600)')).length === 4)
  await killer.query(`KILL ${victim.threadId}`)
  await ended
  await until(async () => (await running('SLEEP(600)')).length === 0)
})

test('messages and rows of about 16 MiB arrive intact, both forwarded and merged', async (t) => {
  const client = await open(t)
  // mysql2 adds a packet to a message that is a few bytes short of a full one.
  const sender = await openMariadb(t)
  const full = 2 ** 24 - 1
  for (const size of [full - 1, full, full + 1]) {
    const [before, behind] = ["SELECT LENGTH('", "') AS n"]
    const count = size - 1 - before.length - behind.length
    const [{ n }] = await sender.query<[{ n: number | bigint }]>(
      before + 'x'.repeat(count) + behind,
    )
    assert.equal(Number(n), count)
    // The length prefix of the cell has four bytes.
    const select = `SELECT REPEAT('x', IF(id = 101, ${size - 4}, 1)) AS x FROM items`
    const lengths = async (sql: string) =>
      (await cells(client, sql)).map((cell) => String(cell).length)
    assert.deepEqual(await lengths(`${select} WHERE id = 101`), [size - 4])
    if (size === full) assert.deepEqual(await lengths(`${select} ORDER BY id`), [1, size - 4, 1, 1])
  }
})

test('a client has limits for a message, for long data and for prepared statements', async (t) => {
  const { port } = await fixture.listen({ maxMessageBytes: 2000 })
  const client = await openRaw(t, port)
  const prepare = (): Promise<Buffer> => client.runQuery(command.prepare, 'DO 1'.padEnd(1500))
  const id = (await prepare()).subarray(1, 5)
  assert.equal(errnoOf(await prepare()), 1461)
  const execute = (which: Buffer) => client.runQuery(command.execute, which, 0, encodeUint(1, 4))
  assert.equal(errnoOf(await execute(Buffer.alloc(4, 0xff))), 1243)
  for (let sent = 0; sent < 3; sent++)
    await client.sendCommand(command.sendLongData, id, Buffer.alloc(900))
  assert.match(String(await execute(id)), /larger than 2000 bytes/)
  assert.equal((await execute(id))[0], 0)
  await client.sendCommand(command.closeStatement, id)
  assert.equal((await prepare())[0], 0)
  assert.equal(errnoOf(await client.runQuery(command.query, 'DO 1'.padEnd(2000))), 1153)
  assert.equal(await client.read(), undefined)
})

test('a client may send one byte at a time', async () => {
  using client = new RawClient(fixture.port)
  client.isByteByByte = true
  assert.equal((await client.logIn())[0], 0)
  await client.runQuery(command.query, 'SELECT name FROM items WHERE id = 301')
  await client.readList()
  assert.deepEqual(await client.readList(), [encodeCounted('n0')])
})

test('garbage before and after the login does not affect other clients', async (t) => {
  const garbage = await fc.sample(fc.uint8Array({ minLength: 1, maxLength: 80, size: 'max' }), {
    seed: 15,
    numRuns: 40,
  })
  for (const [index, bytes] of garbage.entries()) {
    using anonymous = new RawClient(fixture.port)
    await anonymous.read()
    const header = index % 3 === 0 ? Buffer.of() : Buffer.of(bytes.length, 0, 0, 1)
    anonymous.socket.end(Buffer.concat([header, bytes]))
    const output = await anonymous.rest()
    assert.notEqual(output[4], 0)
  }
  const client = await openRaw(t)
  await client.runQuery(command.prepare, 'DO ?, ?')
  await client.readList()
  for (const bytes of garbage) {
    const tail = bytes.subarray(1)
    assert.ok(errnoOf(await client.runQuery(bytes[0]! | 0x20, tail)))
    assert.ok(errnoOf(await client.runQuery(command.query, 'x', tail)))
    assert.ok(await client.runQuery(command.execute, encodeUint(1, 4), Buffer.alloc(6), 1, tail))
  }
  assert.equal(errnoOf(await client.runQuery()), 1047)
  client.socket.write(Buffer.of(1, 0, 0, 7, command.ping))
  assert.match(String(await client.rest()), /out of order/)
})

test('a stopping listener closes idle clients, and lets a transaction finish', async (t) => {
  const port = await fixture.listen({ drainMs: 600_000 })
  const [idle, busy] = [await open(t, { port: port.port }), await open(t, { port: port.port })]
  await busy.query('BEGIN')
  const ended = once(idle, 'error')
  const stopped = port.stop()
  await ended
  await busy.query('DELETE FROM items WHERE id = 101')
  await busy.query('COMMIT')
  await stopped
  assert.deepEqual(await behind('SELECT id FROM db1.items'), [])
})
