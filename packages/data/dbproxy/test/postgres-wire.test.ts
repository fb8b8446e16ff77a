// Needs its own process: it measures the memory.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { after, describe, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createSecureContext } from 'node:tls'
import { until } from '@settee/test-support/until'
import { createManualClock, createSeededRandom, processLogger } from '@settee/kit'
import { createCertificate } from '@settee/wire/internal/secure'
import pg from 'pg'
import Cursor from 'pg-cursor'
import postgres from 'postgres'
import { encode, login, RawClient, startFixture } from './support/postgres-wire.ts'

const fixture = await startFixture()
const { cluster } = fixture
after(() => fixture[Symbol.asyncDispose]())

const ids = (rows: readonly Record<string, unknown>[]): number[] => rows.map(({ id }) => Number(id))
const query = (text: string): Buffer => encode('Q', text)
const parse = (text: string, name = ''): Buffer => encode('P', name, text, 0)
const bind = (statement = '', portal = ''): Buffer => encode('B', portal, statement, 0, 0, 0)
const execute = (portal = '', maxRows = 0n): Buffer => encode('E', portal, maxRows)
const run = (text: string): Buffer[] => [parse(text), bind(), execute()]
const sync = encode('S')
const flush = encode('H')

async function stockOf(id: number): Promise<unknown> {
  const url = cluster.urls[`s${Math.floor((id - 1) / 100)}`]!
  return (await cluster.runQuery(url, `SELECT stock FROM items WHERE id = ${id}`))[0]?.['stock']
}

/** Waits until the servers report `count` such connections, `times` times in a row. */
async function awaitBackends(condition: string, count: number, times = 1): Promise<void> {
  const sql = `SELECT FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND ${condition}`
  let seen = 0
  await until(async () => {
    seen = (await cluster.runQuery(cluster.urls['s0']!, sql)).length === count ? seen + 1 : 0
    return seen === times
  })
}

describe('the login', () => {
  test('reports a wrong password and an unknown user identically, and throttles both', async () => {
    const clock = createManualClock()
    const log = { ...processLogger, warn() {} }
    const { port } = await fixture.listen({ maxFailuresPerMinute: 2, clock, log })
    const refusal = { code: '28P01', message: 'the user or the password is wrong' }
    await assert.rejects(fixture.connect({ port, password: 'other' }), refusal)
    await assert.rejects(fixture.connect({ port, user: 'constructor' }), refusal)
    await assert.rejects(fixture.connect({ port }), {
      code: '28000',
      message: /too many failed logins/,
    })
    clock.advance(60_000)
    await (await fixture.connect({ port })).end()
  })

  test('supports TLS, and rejects data that was sent before the handshake', async () => {
    const { cert, key } = createCertificate('127.0.0.1')
    const { port } = await fixture.listen({ tls: () => createSecureContext({ cert, key }) })
    await using client = await fixture.connect({ port, ssl: { ca: cert } })
    assert.equal((await client.query('SELECT id FROM items')).rowCount, 400)
    await assert.rejects(fixture.connect({ port, ssl: true }), /self.signed/)
    await assert.rejects(fixture.connect({ ssl: true }), /does not support SSL/)
    using raw = await RawClient.connectWithoutLogin(port)
    assert.equal(await raw.exchange([encode('', 80_877_103n), query('SELECT 1')]), 'E:08P01')
  })

  test('answers unauthenticated clients according to the protocol, and closes them after the login timeout', async () => {
    const clock = createManualClock()
    const { port } = await fixture.listen({ clock, loginTimeoutMs: 5000 })
    const startup = (...words: string[]): Buffer => encode('', 3, 0, 'user', 'app', ...words, '')
    for (const [bytes, expected] of [
      [encode('', 3, 2, 'user', 'app', '_pq_.new', 'on', ''), 'v R'],
      [encode('', 2, 0), 'E:0A000'],
      [encode('', 3, 0, ''), 'E:28000'],
      [encode('', 3, 0, Buffer.from('user')), 'E:08P01'],
      [startup('client_encoding', 'LATIN1'), 'E:0A000'],
      [startup('replication', 'database'), 'E:0A000'],
      [startup('options', 'x'.repeat(20_000)), 'E:54000'],
      [Buffer.from('GET / HTTP/1.1\r\n\r\n'), 'E:08P01'],
      [query('SELECT 1'), 'E:08P01'],
    ] as const) {
      using raw = await RawClient.connectWithoutLogin(port)
      assert.equal(await raw.exchange([bytes], 'R'), expected)
    }
    using slow = await RawClient.connectWithoutLogin(port)
    assert.equal(await slow.exchange([startup()], 'R'), 'R')
    clock.advance(5000)
    assert.equal(await slow.receive(), '')
  })

  test('reports when the listener is full, and requires TLS beyond loopback', async () => {
    const { port } = await fixture.listen({ maxConnections: 1 })
    await using _first = await fixture.connect({ port })
    await assert.rejects(fixture.connect({ port }), { code: '53300' })
    await assert.rejects(fixture.listen({ host: '0.0.0.0' }), /allowPlaintext/)
    await assert.rejects(fixture.listen({ users: { app: '' } }), /needs a password/)
  })

  test('a stopping listener lets a transaction finish', async () => {
    const proxy = await fixture.listen({ drainMs: 120_000 })
    using idle = RawClient.of(await fixture.connect({ port: proxy.port }))
    using busy = RawClient.of(await fixture.connect({ port: proxy.port }))
    await busy.exchange([query('BEGIN; UPDATE items SET stock = 1 WHERE id = 150')])
    const stopped = proxy.stop()
    assert.equal(await idle.receive(), 'E:57P01')
    assert.equal(await busy.exchange([query('COMMIT')], 'E'), 'C:COMMIT Z:I E:57P01')
    await stopped
    assert.equal(await stockOf(150), 1)
  })
})

describe('with pg', () => {
  test('a prepared statement runs on each shard, and over several', async () => {
    await using client = await fixture.connect()
    const text = 'SELECT id, name FROM items WHERE id = ANY($1) ORDER BY -id'
    for (const wanted of [[1], [101], [399, 201, 7], [301], [101]]) {
      const { rows, fields } = await client.query({ name: 'some', text, values: [wanted] })
      assert.deepEqual(ids(rows), wanted)
      assert.equal(fields.length, 2)
    }
    const { rows } = await client.query('SELECT count(*), max(id) FROM items WHERE id <= $1', [250])
    assert.deepEqual(rows, [{ count: '250', max: '250' }])
  })

  test('settings of the startup and of SET hold on all shards', async () => {
    await using client = await fixture.connect({ options: '-c TimeZone=Asia/Tokyo' })
    const reported = once(client.connection, 'parameterStatus')
    await client.query("SET application_name = 'till'")
    assert.equal((await reported)[0].parameterValue, 'till')
    const { rows } = await client.query(`
      SELECT current_setting('TimeZone') AS zone, current_setting('application_name') AS name
      FROM items WHERE id % 100 = 0`)
    assert.deepEqual(rows, Array(4).fill({ zone: 'Asia/Tokyo', name: 'till' }))
  })

  test('a cross-shard transaction is atomic', async () => {
    await using client = await fixture.connect()
    const take = 'UPDATE items SET stock = stock - $2 WHERE id = $1'
    await client.query('BEGIN')
    await client.query(take, [2, 3])
    await client.query(take, [202, 4])
    await client.query('COMMIT')
    await assert.rejects(
      client.query(
        'UPDATE items SET stock = 0 WHERE id = 2; UPDATE items SET stock = -1 WHERE id = 202',
      ),
      { code: '23514', table: 'items', constraint: 'items_stock_check', detail: /Failing row/ },
    )
    await awaitBackends('EXISTS (SELECT FROM pg_prepared_xacts)', 0)
    assert.deepEqual([await stockOf(2), await stockOf(202)], [7, 6])
  })

  test('a refusal has a position and a hint, and the connection remains usable', async () => {
    await using client = await fixture.connect()
    const refusal = { code: '0A000', position: /^\d+$/, hint: /\w/, severity: 'ERROR' }
    await assert.rejects(client.query('SELECT * FROM items, tokens FOR UPDATE'), refusal)
    assert.equal((await client.query('SELECT 1')).rowCount, 1)
  })

  test('a cursor fetches in batches, both forwarded and merged', async () => {
    await using client = await fixture.connect()
    for (const last of [105, 400]) {
      const text = 'SELECT id FROM items WHERE id BETWEEN 101 AND $1 ORDER BY id'
      const cursor = client.query(new Cursor<Record<string, unknown>>(text, [last]))
      assert.deepEqual(ids(await cursor.read(2)), [101, 102])
      assert.deepEqual(ids(await cursor.read(2)), [103, 104])
      await cursor.close()
    }
  })

  test('notifications arrive while the client is idle, and a notice from all shards arrives once', async () => {
    await using client = await fixture.connect()
    await client.query('LISTEN news')
    const received = once(client, 'notification')
    await cluster.runQuery(cluster.urls['s0']!, "NOTIFY news, 'hello'")
    assert.equal((await received)[0].payload, 'hello')
    const notices: unknown[] = []
    client.on('notice', ({ code }) => notices.push(code))
    await client.query('ALTER TABLE items ADD IF NOT EXISTS stock int')
    assert.deepEqual(notices, ['42701'])
  })

  test('a cancel reaches all shards, but only with the right key', async () => {
    await using client = await fixture.connect()
    const { processID, secretKey } = client as unknown as Record<string, number>
    async function cancel(secret: number): Promise<void> {
      using raw = await RawClient.connectWithoutLogin(fixture.port)
      await raw.exchange([encode('', 80_877_102n, BigInt(processID!), BigInt(secret >>> 0))])
    }
    const sleeping = client.query('SELECT pg_sleep(600) FROM items WHERE id % 100 = 0')
    const cancelled = assert.rejects(sleeping, { code: '57014' })
    await awaitBackends("wait_event = 'PgSleep'", 4)
    await cancel(secretKey! ^ 1)
    await awaitBackends("wait_event = 'PgSleep'", 4)
    await cancel(secretKey!)
    await cancelled
    assert.equal((await client.query('SELECT id FROM items')).rowCount, 400)
  })

  test('losing a server during a result fails the statement, and losing the first shard ends the session', async () => {
    await using client = await fixture.connect()
    // Only a function that claims to be IMMUTABLE runs on each shard.
    await client.query(`CREATE FUNCTION die(bigint) RETURNS bool IMMUTABLE LANGUAGE plpgsql
      AS 'BEGIN RETURN pg_terminate_backend(pg_backend_pid()); END'`)
    const dying = (where: string): string =>
      `SELECT repeat('x', 9000), CASE WHEN id % 200 = 50 THEN die(id) END
       FROM items WHERE ${where}`
    for (const where of ['id BETWEEN 201 AND 300', 'id > 100']) {
      await assert.rejects(client.query(dying(where)), { severity: 'ERROR', code: '08006' })
      assert.equal((await client.query('SELECT id FROM items')).rowCount, 400)
    }
    await assert.rejects(client.query(dying('id < 100')), { severity: 'FATAL', code: '57P01' })
  })

  test('16 MB are sent and received, forwarded and merged; exceeding the limit disconnects the client', async () => {
    await using client = await fixture.connect()
    const large = 'ä'.repeat(8_000_000)
    for (const where of ['id = 5', 'id IN (5, 1005) ORDER BY id']) {
      const { rows } = await client.query(`SELECT $1::text AS t FROM items WHERE ${where}`, [large])
      assert.ok(rows.length === 1 && rows[0].t === large)
    }
    using raw = RawClient.of(await fixture.connect())
    assert.equal(await raw.exchange([Buffer.from('Q\x04\x00\x00\x01x')]), 'E:54000')
  })
})

test('postgres.js describes, pipelines, copies and fetches', async (t) => {
  const sql = postgres({ ...login, port: fixture.port, max: 1 })
  t.after(() => sql.end())
  const wanted = [3, 303, 103, 203, 4]
  const answers = await Promise.all(wanted.map((id) => sql`SELECT id FROM items WHERE id = ${id}`))
  assert.deepEqual(ids(answers.flat()), wanted)
  const sizes: number[] = []
  for await (const rows of sql`SELECT id FROM items ORDER BY id`.cursor(150))
    sizes.push(rows.length)
  assert.deepEqual(sizes, [150, 150, 100])
  await sql`CREATE TABLE lines (line text)`
  const text = `${'x'.repeat(999)}\n`.repeat(5000)
  await once((await sql`COPY lines FROM STDIN`.writable()).end(text), 'finish')
  const copied = await (await sql`COPY lines TO STDOUT`.readable()).toArray()
  assert.ok(copied.join('') === text)
})

describe('message by message', () => {
  const about = (type: string, what: string): Buffer => encode(type, what)
  const one = 'SELECT id FROM items WHERE id BETWEEN 101 AND 103 ORDER BY id'
  const merged = 'SELECT id FROM items WHERE id IN (1, 101, 201) ORDER BY -id'
  const write = (id: number, stock: number): string =>
    `UPDATE items SET stock = ${stock} WHERE id = ${id}`
  const fetching = (text: string, portal: string): Buffer[][] => [
    [query('BEGIN')],
    [parse(text, 'a'), bind('a', portal), about('D', `P${portal}`), execute(portal, 1n), sync],
    [parse(merged, 'b'), bind('b', 'other'), execute('other'), sync],
    [execute(portal, 1n), execute(portal), execute(portal), sync],
    [about('C', `P${portal}`), bind('a', portal), execute(portal, 2n), sync],
    [query('COMMIT')],
    [execute(portal), sync],
  ]
  const scripts: Record<string, Buffer[][]> = {
    'nothing, and several statements': [
      [query('')],
      [query(`${one}; ${merged}`)],
      [...run(''), sync],
    ],
    'a batch is one transaction, and is skipped after an error': [
      [...run(write(9, 0)), ...run(write(309, -1)), ...run(one), sync],
      [query('SELECT FROM items WHERE id = 9 AND stock = 0')],
    ],
    'a failed transaction': [
      [...run('BEGIN'), ...run(write(309, -1)), sync],
      [query(one)],
      [query('ROLLBACK')],
    ],
    'a statement survives an execution error, but not a parse error': [
      [parse(write(309, -1), 'a'), bind('a'), execute(), sync],
      [bind('a'), execute(), sync],
      [parse(one, 'a'), sync],
      [parse('SELECT nothing FROM items WHERE id = 301', 'b'), bind('b'), execute(), sync],
      [bind('b'), execute(), sync],
    ],
    'each message sent separately': [
      [
        parse(merged),
        flush,
        about('D', 'S'),
        flush,
        bind(),
        flush,
        about('D', 'P'),
        flush,
        execute(),
        sync,
      ],
    ],
    'a portal of one shard': fetching(one, 'p'),
    'a portal without a name': fetching(one, ''),
    'a merged portal': fetching(merged, 'p'),
    'names are free after Close, DEALLOCATE and DISCARD ALL': [
      about('C', 'Sa'),
      query('DEALLOCATE a'),
      query('DEALLOCATE ALL'),
      query('DISCARD ALL'),
    ].flatMap((drop, index) => [
      [parse(`${one} LIMIT ${index}`, 'a'), bind('a'), execute(), sync],
      drop[0] === 0x43 ? [drop, sync] : [drop],
      [bind('a'), execute(), sync],
    ]),
    'a cursor of DECLARE': [
      [query('BEGIN; DECLARE c CURSOR FOR SELECT 1')],
      [about('D', 'Pc'), sync],
    ],
    'statements that allow no transaction': [[...run('VACUUM settee_barrier'), flush, sync]],
    'a prepared COPY': [
      [query('CREATE TEMP TABLE numbers (n int)')],
      ...['1\n', 'x\n'].map((line) => [
        ...run('COPY numbers FROM STDIN'),
        sync,
        encode('d', Buffer.from(line)),
        encode('c'),
        sync,
      ]),
    ],
    'control characters': [[query(`SELECT '\x01', id FROM items ORDER BY id LIMIT 1`)]],
    'bytes that are not valid UTF-8': [
      [encode('Q', Buffer.from("SELECT '\xff' FROM items\0", 'latin1'))],
    ],
  }

  test('the proxy answers as one server does', async (t) => {
    const url = await cluster.createDatabase()
    await cluster.runQuery(
      url,
      `CREATE TABLE items (id bigint, stock int CHECK (stock >= 0));
       INSERT INTO items SELECT generate_series(1, 400), 10`,
    )
    for (const [name, script] of Object.entries(scripts)) {
      await t.test(name, async () => {
        const direct = new pg.Client(url).on('error', () => {})
        await direct.connect()
        using server = RawClient.of(direct)
        using proxy = RawClient.of(await fixture.connect())
        // The step at which an error is detected is up to the server.
        const tidy = (words: string): string => words.replace(/2 (E:25P02|E:23514)/, '$1')
        for (const batch of script) {
          assert.equal(tidy(await proxy.exchange(batch)), tidy(await server.exchange(batch)))
        }
      })
    }
  })

  test('a statement whose columns have changed since it was described does not run', async () => {
    using raw = RawClient.of(await fixture.connect())
    const texts = {
      passed: 'SELECT * FROM items WHERE id = $1',
      merged: 'SELECT * FROM items WHERE id IN (1, 101)',
      written: "UPDATE items SET name = 'changed' WHERE id IN (1, 101) RETURNING *",
      same: 'SELECT id, name, count(*) FROM items GROUP BY name, id ORDER BY 1 LIMIT 1',
    }
    const withKey = (id: string): Buffer => encode('B', '', 'passed', 0, 1, 3n, Buffer.from(id), 0)
    // Drivers describe the statement or its first portal once, and cache the description.
    for (const [name, text] of Object.entries(texts)) {
      const portal = [name === 'passed' ? withKey('001') : bind(name), about('D', 'P'), execute()]
      const asking = name === 'written' ? [about('D', `S${name}`)] : portal
      assert.match(await raw.exchange([parse(text, name), ...asking, sync]), /T/)
    }
    assert.equal(await raw.exchange([withKey('101'), execute(), sync]), '2 D C:SELECT 1 Z:I')
    await raw.exchange([query('ALTER TABLE items ADD more int')])
    try {
      for (const one of [withKey('201'), withKey('201'), bind('merged'), bind('written')]) {
        assert.equal(await raw.exchange([one, execute(), sync]), 'E:0A000 Z:I')
      }
      assert.match(await raw.exchange([bind('same'), execute(), sync]), /^2 .*C:SELECT/)
      assert.match(
        await raw.exchange([query("SELECT FROM items WHERE name = 'changed'")]),
        /SELECT 0/,
      )
    } finally {
      await raw.exchange([query('ALTER TABLE items DROP more')])
    }
  })

  test('binary keys find their shard, and each column has its format', async () => {
    await using client = await fixture.connect()
    const token = randomUUID()
    await client.query('INSERT INTO tokens VALUES ($1)', [token])
    await client.query("INSERT INTO visits VALUES ('1999-12-31 23:59:59.999999+00')")
    using raw = RawClient.of(await fixture.connect())
    async function runQuery(text: string, hex: string, formats: number[]): Promise<string[]> {
      const value = Buffer.from(hex, 'hex')
      const binding = encode(
        'B',
        '',
        '',
        1,
        1,
        1,
        BigInt(value.length),
        value,
        formats.length,
        ...formats,
      )
      const words = await raw.exchange([parse(text), binding, execute(), sync])
      assert.match(words, /^1 2 (D )*C/)
      return raw.bodies.slice(2, -2).map((body) => body.toString('hex', 2))
    }
    const insert = 'INSERT INTO items (id) VALUES ($1) RETURNING id'
    assert.deepEqual(await runQuery(insert, '0000000000000fff', []), ['0000000434303935'])
    assert.deepEqual(await runQuery('DELETE FROM items WHERE id = $1', '0000000000000fff', []), [])
    assert.equal(
      (await runQuery('SELECT FROM tokens WHERE id = $1', token.replaceAll('-', ''), [])).length,
      1,
    )
    assert.equal((await runQuery('SELECT FROM visits WHERE at = $1', 'f'.repeat(16), [])).length, 1)
    const two = 'SELECT stock, stock FROM items WHERE id IN (7, $1) ORDER BY id'
    const [binary, text] = ['000000040000000a', '000000023130']
    assert.deepEqual(await runQuery(two, '0000000000000133', [0, 1]), [
      text + binary,
      text + binary,
    ])
    assert.deepEqual(await runQuery(two, '0000000000000133', [1]), [
      binary + binary,
      binary + binary,
    ])
    const sum = 'SELECT max(stock) FROM items WHERE id IN (7, $1)'
    assert.deepEqual(await runQuery(sum, '0000000000000133', [1]), [binary])
  })

  test('one byte at a time', async () => {
    using raw = RawClient.of(await fixture.connect())
    for (const byte of Buffer.concat([...run(one), ...run(merged), sync])) {
      raw.socket.write(Buffer.of(byte))
      await setImmediate()
    }
    assert.equal(await raw.receive(), '1 2 D D D C:SELECT 3 1 2 D D D C:SELECT 3 Z:I')
  })

  test('garbage after the login is answered with protocol errors', async () => {
    const random = createSeededRandom(15)
    using raw = RawClient.of(await fixture.connect())
    const batch = [parse(merged), bind(), about('D', 'P'), execute(), about('C', 'S')]
    for (let round = 0; round < 80; round++) {
      const broken = batch.map((message) => Buffer.from(message))
      const victim = broken[1 + (round % 4)]!
      victim[5 + random.below(victim.length - 5)] = random.below(256)
      assert.match(await raw.exchange([...broken, sync]), /(3|E:(08P01|26000|34000|22023)) Z:I$/)
    }
    assert.equal(await raw.exchange([Buffer.from('?????')]), 'E:08P01')
  })

  for (const [name, where, count] of [
    ['passed', 'id BETWEEN 101 AND 200', 1],
    ['merged', 'true', 4],
  ] as const) {
    test(`servers wait for a client that does not read 10 million rows, ${name}`, async () => {
      using raw = RawClient.of(await fixture.connect({ application_name: name }))
      const used = (): number => process.memoryUsage().arrayBuffers + process.memoryUsage().heapUsed
      const before = used()
      const rows = `generate_series(1, ${100_000 / count}) n`
      raw.socket.pause()
      raw.socket.write(query(`SELECT id, n, repeat('x', 500) FROM items, ${rows} WHERE ${where}`))
      await awaitBackends(`application_name = '${name}' AND wait_event = 'ClientWrite'`, count, 10)
      // The rows total 5 GB.
      assert.ok(used() - before < 128 * 2 ** 20)
      raw.socket.destroy()
      await awaitBackends(`application_name = '${name}'`, 0)
    })
  }
})
