/** The tests of table moves, for both databases. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '@settee/test-support/until'
import { mysqlFlavour } from '@settee/databases/mysql-flavour'
import { createManualClock, systemClock } from '@settee/kit'
import { compileRules } from '../../src/core/layout.ts'
import { MoveConnections, endPause } from '../../src/move/fence.ts'
import { moveTables } from '../../src/move/move.ts'
import { readProgress } from '../../src/move/progress.ts'
import { describeMove, leaseMs } from '../../src/move/state.ts'
import { watchMove } from '../../src/move/watch.ts'
import { withNewShards, type TestCluster } from './cluster.ts'
import { MoveFixture, onFirstShard, overTwo } from './move-fixture.ts'
import { testAtMode, testMovingBank, testOldSnapshot, type OpenBank } from './moving-bank.ts'

const all = [0, 1, 2]
const failed = (message: RegExp) => ({ code: 'SETTEE_DBPROXY_MOVE_FAILED', message })
const fenced = /Settee keeps this table on other shards/

async function openFixture(
  cluster: TestCluster,
  table: string,
  columns = 'id int PRIMARY KEY, v int',
) {
  const fixture = new MoveFixture(cluster, table)
  await fixture.on(all, `CREATE TABLE ${table} (${columns})`)
  const rows = Array.from({ length: 20 }, (_, id) => `(${id}, ${id})`)
  await fixture.on([0], `INSERT INTO ${table} (id, v) VALUES ${rows.join(', ')}`)
  return fixture
}

/** Calls `work` when the mover first reports a message that matches `message`. */
function onMessage(message: RegExp, work: () => Promise<unknown>) {
  let done: Promise<unknown> | undefined
  return {
    onProgress: (messages: string) => void (message.test(messages) && (done ??= work())),
    done: () => done ?? assert.fail(`the mover has not reported ${message}`),
  }
}

/**
 * Most of the time is spent waiting, so the groups run concurrently, each on separate databases.
 */
export async function testMoves(cluster: TestCluster, openBank: OpenBank): Promise<void> {
  const groups = Object.entries({
    logs: [testLog, (own: TestCluster) => testOldSnapshot(own, openBank)],
    deaths: [testDeaths],
    pauses: [testPauses, (own: TestCluster) => testAtMode(own, openBank)],
    tables: [testLifeCycle, testRefusals, testTypes, testCopies],
  })
  const clusters: TestCluster[] = []
  while (clusters.length < groups.length) clusters.push(await withNewShards(cluster, all.length))
  describe('moves', { concurrency: true }, () => {
    testMovingBank(cluster, openBank)
    for (const [at, [name, group]] of groups.entries()) {
      describe(name, { concurrency: false }, () => {
        for (const declare of group) declare(clusters[at]!)
      })
    }
  })
  // Runs separately, because it kills the server that the other tests need.
  testRestart(clusters[0]!)
}

/**
 * Changes the row with the id 7 in a transaction that is left prepared.
 * @returns a function that commits the transaction.
 */
async function leavePrepared(fixture: MoveFixture, shard: number, table: string) {
  const isMysql = fixture.target.dialect === 'mysql'
  const writer = await fixture.connect(shard)
  await writer.run(isMysql ? `XA START '${table}'` : 'BEGIN')
  await writer.run(`UPDATE ${table} SET v = 777 WHERE id = 7`)
  if (isMysql) await writer.run(`XA END '${table}'`)
  await writer.run(`${isMysql ? 'XA PREPARE' : 'PREPARE TRANSACTION'} '${table}'`)
  writer.close()
  return () => fixture.on([shard], `${isMysql ? 'XA COMMIT' : 'COMMIT PREPARED'} '${table}'`)
}

function testRestart(cluster: TestCluster): void {
  test('a transaction that is prepared when its server is killed blocks installing and moving back, and is not lost', async () => {
    await using fresh = await openFixture(cluster, 'fresh')
    await using moved = await openFixture(cluster, 'moved')
    await moved.move('forward')
    const shard = moved.target.rules.to.get('moved')!.shardOf(7)!
    const commits = [
      await leavePrepared(fresh, 0, 'fresh'),
      await leavePrepared(moved, shard, 'moved'),
    ]
    await cluster.servers[0]!.killAndRestart()
    const early = onMessage(/blocks installing/, commits[0]!)
    const late = onMessage(/blocks the switch/, commits[1]!)
    await fresh.move('forward', { onProgress: early.onProgress })
    await moved.move('back', { onProgress: late.onProgress })
    await Promise.all([early.done(), late.done()])
    assert.ok((await fresh.rows([1, 2])).includes('7 777'))
    assert.ok((await moved.rows([0])).includes('7 777'))
  })
}

function testPauses(cluster: TestCluster): void {
  test('a large transaction that commits during the pause aborts the pause, and is copied while the tables are in service', async () => {
    await using fixture = await openFixture(cluster, 'crowd')
    await assert.rejects(fixture.move('forward', { dieAt: /^comparing/ }))
    const writer = await fixture.connect(0)
    const messages: string[] = []
    // Its commit may come too late for the pause.
    for (let run = 0; !messages.some((one) => one.includes('during the pause')); run++) {
      assert.ok(run < 10, messages.join('\n'))
      await writer.run('BEGIN')
      for (let round = 0; round < 6; round++) await writer.run('UPDATE crowd SET v = v + 1')
      const commit = onMessage(/^switching/, () => writer.run('COMMIT'))
      const onProgress = (message: string) => {
        messages.push(message)
        commit.onProgress(message)
      }
      await assert.rejects(
        fixture.move('forward', { onProgress, batchRows: 5, dieAt: /trying again/ }),
      )
      await commit.done()
    }
    assert.equal((await fixture.status()).stage, 'copied')
    await fixture.move('forward')
    assert.deepEqual(await fixture.rows([1, 2]), await fixture.rows([0]))
  })

  test('a process that loses the first shard while ending a pause does not reopen a side that is no longer current', async () => {
    await using fixture = new MoveFixture(cluster, 'healed', overTwo, onFirstShard)
    await fixture.on(all, 'CREATE TABLE healed (id int PRIMARY KEY)')
    await assert.rejects(fixture.move('forward', { dieAt: /are fenced/ }))
    const end =
      cluster.kind === 'mysql'
        ? 'KILL CONNECTION_ID()'
        : 'SELECT pg_terminate_backend(pg_backend_pid())'
    class SlowConnections extends MoveConnections {
      override async lock(indexes: readonly number[]): Promise<boolean> {
        if (!indexes.includes(0)) {
          await assert.rejects(this.on(0)(end))
          await fixture.move('forward')
        }
        return until(() => super.lock(indexes))
      }
    }
    const move = describeMove(fixture.target)
    using connections = new SlowConnections(move)
    await assert.rejects(endPause(move, connections))
    assert.equal((await fixture.status()).side, 'to')
    await assert.rejects(fixture.on([1], 'INSERT INTO healed VALUES (1)'), fenced)
  })
}

function testCopies(cluster: TestCluster): void {
  test('tables do not move to shards whose copy of a broadcast table differs', async () => {
    await using fixture = await openFixture(cluster, 'joined')
    const tables = { ...fixture.rules.tables, land: { everywhere: true } }
    const target = { ...fixture.target, rules: compileRules({ ...fixture.rules, tables }) }
    const move = () => moveTables({ ...target, direction: 'forward', maxAttempts: 50 })
    const fill = (shards: number[], rows: string) =>
      fixture.on(shards, 'DELETE FROM land', `INSERT INTO land VALUES ${rows}`)
    await fixture.on(all, ...allowKeyless(cluster), 'CREATE TABLE land (id int, area float)')
    await fill([0, 1], '(1, 1), (1, 1), (2, NULL)')
    // Copies with fewer rows, with different duplicates, and with a value that differs only in
    // digits that MySQL does not print.
    for (const rows of [
      '(2, NULL)',
      '(3, 1), (3, 1), (2, NULL)',
      '(1, 1), (1, 1.000001), (2, NULL)',
    ]) {
      await fill([2], rows)
      await assert.rejects(move(), failed(/"s2" needs the table "land", with the same rows/))
    }
    await fill([2], '(2, NULL), (1, 1), (1, 1)')
    assert.equal((await move()).copied, 20)
  })
}

function testLog(cluster: TestCluster): void {
  test('a transaction that is open does not hold up the work on a long log', async () => {
    await using fixture = await openFixture(cluster, 'backlog')
    await assert.rejects(fixture.move('forward', { dieAt: /^comparing/ }))
    await fixture.on([0], ...Array.from({ length: 5 }, () => 'UPDATE backlog SET v = v + 1'))
    const writer = await fixture.connect(0)
    await writer.run('BEGIN')
    await writer.run('UPDATE backlog SET v = 777 WHERE id = 7')
    const commit = onMessage(/^comparing/, () => writer.run('COMMIT'))
    assert.equal((await fixture.move('forward', { onProgress: commit.onProgress })).replayed, 101)
    await commit.done()
  })

  test('changes after the comparison are copied: new keys, deletions, and unique values that move between rows', async () => {
    await using fixture = await openFixture(cluster, 'late', 'id int PRIMARY KEY, v int UNIQUE')
    await assert.rejects(fixture.move('forward', { dieAt: /^comparing/ }))
    const writer = await fixture.connect(0)
    await writer.run('BEGIN')
    await writer.run('UPDATE late SET id = 100 WHERE id = 0')
    await writer.run('DELETE FROM late WHERE id = 1')
    // Each row is logged before the row whose value it takes.
    for (let id = 2; id < 10; id++) await writer.run(`UPDATE late SET v = -v WHERE id = ${id}`)
    for (let id = 10; id < 18; id++) await writer.run(`UPDATE late SET v = -v WHERE id = ${id}`)
    for (let id = 2; id < 10; id++) await writer.run(`UPDATE late SET v = id + 8 WHERE id = ${id}`)
    // A later entry, which commits first.
    await fixture.on([0], 'INSERT INTO late VALUES (101, 101)')
    assert.equal((await fixture.status()).backlog, 1)
    const { side, stage, tables } = await readProgress(fixture.target)
    const [{ name, from, to, backlog, servedRows, copiedRows }] = tables as [(typeof tables)[0]]
    assert.deepEqual(
      [side, stage, name, from, to, backlog],
      ['from', 'copied', 'late', ['s0'], ['s1', 's2'], 1],
    )
    assert.ok(Number.isInteger(servedRows) && Number.isInteger(copiedRows))
    const commit = onMessage(/^switching/, () => writer.run('COMMIT'))
    await fixture.move('forward', { onProgress: commit.onProgress, batchRows: 3 })
    await commit.done()
    assert.deepEqual(await fixture.rows([1, 2]), await fixture.rows([0]))
    assert.equal((await fixture.rows([1, 2])).length, 20)
  })

  for (const [table, step, isInstalled] of [
    ['early', 'installing', false],
    ['doubt', 'the switch', true],
  ] as const) {
    test(`a prepared transaction without a connection holds up ${step}, and is not lost`, async () => {
      await using fixture = await openFixture(cluster, table)
      if (isInstalled) await assert.rejects(fixture.move('forward', { dieAt: /^copying/ }))
      const commit = onMessage(new RegExp(`blocks ${step}`), await leavePrepared(fixture, 0, table))
      await fixture.move('forward', { onProgress: commit.onProgress })
      await commit.done()
      assert.ok((await fixture.rows([1, 2])).includes('7 777'))
    })
  }
}

function testDeaths(cluster: TestCluster): void {
  test('if a mover dies at any step, the application ends the pause and the next run continues', async () => {
    await using fixture = await openFixture(cluster, 'dying')
    const watch = watchMove({ ...fixture.target, clock: systemClock })
    const steps = [
      /triggers for "dying" on "s1"/,
      /^copying/,
      /^replaying/,
      /^comparing/,
      /are fenced/,
    ]
    try {
      for (const [at, dieAt] of steps.entries()) {
        await assert.rejects(fixture.move('forward', { dieAt }), { code: /^SETTEE_DBPROXY_/ })
        await whilePaused(fixture)
        await fixture.on([0], `UPDATE dying SET v = v + 100 WHERE id = ${at}`)
        if (at > 0)
          await assert.rejects(fixture.on([1], 'INSERT INTO dying VALUES (99, 0)'), fenced)
      }
      await assert.rejects(fixture.move('forward', { dieAt: /are selected/ }))
      await whilePaused(fixture)
    } finally {
      await watch.close()
    }
    assert.equal((await fixture.status()).side, 'to')
    assert.deepEqual(await fixture.rows([1, 2]), await fixture.rows([0]))
    await fixture.on([1, 2], 'UPDATE dying SET v = 0')
    await assert.rejects(fixture.on([0], 'UPDATE dying SET v = 0'), fenced)
  })

  test('a watcher blocks new statements during a pause, expires after its lease, and does not treat an error as "no move"', async () => {
    await using fixture = await openFixture(cluster, 'watched')
    const clock = createManualClock()
    const sides = async () => {
      const watch = watchMove({ ...fixture.target, clock })
      // Closing waits for the first poll.
      await watch.close()
      return { watch, sides: [watch.side(false), watch.side(true)] }
    }
    const before = await sides()
    assert.deepEqual(before.sides, ['from', 'from'])
    clock.advance(leaseMs)
    assert.equal(before.watch.side(true), undefined)

    await assert.rejects(fixture.move('forward', { dieAt: /^switching/ }))
    assert.deepEqual((await sides()).sides, [undefined, 'from'])
    await fixture.move('forward')
    assert.deepEqual((await sides()).sides, ['to', 'to'])

    await fixture.on([0], 'ALTER TABLE settee_move RENAME COLUMN stage TO hidden')
    const blind = await sides()
    await fixture.on([0], 'ALTER TABLE settee_move RENAME COLUMN hidden TO stage')
    assert.deepEqual(blind.sides, [undefined, undefined])
    await assert.rejects(blind.watch.wait(), { code: 'SETTEE_DBPROXY_MOVING' })
  })
}

async function whilePaused(fixture: MoveFixture): Promise<void> {
  await until(async () => (await fixture.status()).stage !== 'paused')
}

function testLifeCycle(cluster: TestCluster): void {
  test('the old shards accept no writes, even from an old snapshot, and a finished move allows the next', async () => {
    await using fixture = await openFixture(cluster, 'cycle')
    assert.equal((await fixture.status()).stage, 'declared')
    await assert.rejects(fixture.move('forward', { dieAt: /^copying/ }))
    await assert.rejects(fixture.on([0], 'TRUNCATE TABLE cycle'), /moving cycle|foreign key/)
    const old = await fixture.connect(0)
    await old.run(
      'SET SESSION ' +
        (cluster.kind === 'mysql' ? '' : 'CHARACTERISTICS AS ') +
        'TRANSACTION ISOLATION LEVEL REPEATABLE READ',
    )
    await old.run('BEGIN')
    await old.run('SELECT * FROM settee_move_fence')
    const { copied, compared } = await fixture.move('forward')
    assert.deepEqual({ copied, compared }, { copied: 20, compared: 40 })
    await assert.rejects(old.run('UPDATE cycle SET v = 1'), /other shards|could not serialize/)
    old.close()

    await using home = new MoveFixture(cluster, 'cycle', overTwo, onFirstShard)
    await assert.rejects(home.move('forward'), failed(/finish it first/))
    await fixture.finish()
    await assert.rejects(fixture.move('back'), failed(/is finished/))
    await assert.rejects(fixture.on([0], 'DELETE FROM cycle'), fenced)
    if (cluster.kind === 'mysql') {
      await assert.rejects(fixture.on([0], 'INSERT IGNORE INTO cycle VALUES (99, 0)'), fenced)
    }
    await assert.rejects(home.move('forward'), failed(/"cycle" on "s0" has rows/))
    await fixture.on([0], 'TRUNCATE TABLE cycle')
    await fixture.on([1, 2], 'UPDATE cycle SET v = 5')
    await home.move('forward')
    await home.finish()
    assert.deepEqual(await fixture.rows([0], 'COUNT(*), SUM(v)'), ['20 100'])
    assert.equal((await fixture.status()).stage, 'declared')
  })

  test('only one mover runs at a time, a signal stops it, and finishing on the old side abandons the move', async () => {
    await using fixture = await openFixture(cluster, 'given')
    await assert.rejects(fixture.finish(), failed(/no move has been started/))
    using other = new MoveConnections(describeMove(fixture.target))
    await until(() => other.lock([2]))
    await assert.rejects(
      fixture.move('forward', { maxAttempts: 1 }),
      failed(/already running a move/),
    )
    other[Symbol.dispose]()
    const stop = new AbortController()
    const onProgress = (message: string) => {
      if (message.startsWith('copying')) stop.abort()
    }
    await assert.rejects(
      fixture.move('forward', { onProgress, signal: stop.signal }),
      failed(/aborted/),
    )
    assert.deepEqual(await fixture.finish(), { side: 'from' })
    await fixture.on([0], 'TRUNCATE TABLE given', 'INSERT INTO given VALUES (1, 1)')
  })
}

function testRefusals(cluster: TestCluster): void {
  const plain = 'CREATE TABLE @ (id int PRIMARY KEY, v int)'
  const child = 'CREATE TABLE @_child (id int, FOREIGN KEY (id) REFERENCES @ (id))'
  const cases: (readonly [RegExp, ...(readonly [number[], string])[]])[] = [
    [/the table "\w+" on "s2" does not exist/, [[0, 1], plain]],
    [/on "s2" has .?v.? bigint/, [[0, 1], plain], [[2], plain.replace('v int', 'v bigint')]],
    [
      /on "s2" has its columns in a different order/,
      [[0, 1], plain],
      [[2], 'CREATE TABLE @ (v int, id int PRIMARY KEY)'],
    ],
    [/no primary key/, [all, 'CREATE TABLE @ (id int)']],
    [/has the type text/, [all, 'CREATE TABLE @ (id char(2) PRIMARY KEY)']],
    [/no column "id"/, [all, 'CREATE TABLE @ (v int PRIMARY KEY)']],
    [/foreign key of "\w+_child"/, [all, plain], [[0], child]],
    [
      /no shard to the "id" of the row \('?4'?\)/,
      [all, 'CREATE TABLE @ (id int, v int PRIMARY KEY)'],
      [[0], 'INSERT INTO @ VALUES (NULL, 4)'],
    ],
    [
      /rows conflict with each other/,
      [all, plain],
      [[1, 2], 'CREATE UNIQUE INDEX @_v ON @ (v)'],
      [[0], 'INSERT INTO @ VALUES (1, 0), (2, 0), (3, 0)'],
    ],
  ]
  const trigger = 'CREATE TRIGGER @_t BEFORE INSERT ON @ FOR EACH ROW'
  if (cluster.kind === 'mysql') {
    const cascade = 'ALTER TABLE @ ADD FOREIGN KEY (v) REFERENCES @ (id) ON DELETE CASCADE'
    cases.push(
      [/without firing triggers/, [all, plain], [[0], cascade]],
      [/would fire for the copied rows/, [all, plain], [[1], `${trigger} SET NEW.v = 1`]],
      [
        /was stored on the shard "s\d" with different values/,
        [all, plain],
        [[1, 2], `${trigger} SET NEW.v = @settee_mover`],
        [[0], 'INSERT INTO @ VALUES (1, 0)'],
      ],
    )
  }
  test('a table that cannot be moved is refused with the reason, and stays in service', async () => {
    for (const [at, [reason, ...steps]] of cases.entries()) {
      const table = `refused${at}`
      await using fixture = new MoveFixture(cluster, table)
      for (const [shards, text] of steps) {
        await fixture.on(shards, ...allowKeyless(cluster), text.replaceAll(/@(?!s)/g, table))
      }
      await assert.rejects(fixture.move('forward'), reason)
      await fixture.on([0], `DELETE FROM ${table}`)
      assert.equal((await fixture.status()).side, 'from')
    }
    await using fixture = new MoveFixture(cluster, 'twins', overTwo, onFirstShard)
    await fixture.on(all, plain.replace('@', 'twins'))
    await fixture.on([1, 2], 'INSERT INTO twins VALUES (1, 1)')
    await assert.rejects(fixture.move('forward'), failed(/exists on the shards "s1" and "s2"/))
    if (cluster.kind === 'postgres') return
    const byText = { key: 'id', type: 'text', hash: ['s1', 's2'] } as const
    await using loose = new MoveFixture(cluster, 'loose', onFirstShard, byText)
    await loose.on(all, 'CREATE TABLE loose (id char(2) COLLATE utf8mb4_general_ci PRIMARY KEY)')
    await loose.on([0], "INSERT INTO loose VALUES ('é')")
    await assert.rejects(loose.move('forward'), failed(/binary collation/))
  })
}

/** For tables of the test that have no primary key on purpose. */
function allowKeyless({ kind }: TestCluster): readonly string[] {
  return kind === 'mysql' && mysqlFlavour() === 'mysql' ? ['SET sql_require_primary_key = OFF'] : []
}

const oddTables = {
  postgres: {
    columns: `id bigint GENERATED ALWAYS AS IDENTITY, "K ey" bytea, f real, d float8, n numeric,
      t text, c char(4), at timestamptz, span interval, j json, a text[], ip inet, bits varbit, m money,
      twice bigint GENERATED ALWAYS AS (2 * id) STORED, parent bigint UNIQUE REFERENCES odd (parent),
      PRIMARY KEY ("K ey", id)`,
    insert: String.raw`INSERT INTO odd ("K ey", f, d, n, t, c, at, span, j, a, ip, bits, m, parent) VALUES
      ('\x00ff27', 1.0000001, 0.1::float8 + 0.2, 1.10, E'it''s \\ \n 😀', 'a', '2024-03-31 01:30:00.000001+05:45',
        '-1 year 2 days -3 s', '{"b": 1,  "b": 1e400}', '[2:3]={"NULL",NULL}', '::1/64', '0010', 1.5, 1),
      ('\x00ff27', 'NaN', '-0', 'Infinity', '', '', '-infinity', '0', 'null', '{}', '10.0.0.1', '', -1, 2),
      ('', 1e-45, 5e-324, NULL, NULL, NULL, '0044-03-15 BC', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
      ('\x5c', NULL, NULL, 0, repeat('x', 100000), NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)`,
    bytes: `id, twice, "K ey", float4send(f), float8send(d), n, md5(t), bpcharsend(c), timestamptz_send(at),
      interval_send(span), j, a, ip, bits, cash_send(m), parent`,
  },
  mysql: {
    columns: `id bigint unsigned AUTO_INCREMENT, \`K ey\` varbinary(9), e enum('2', '1'), f float, d double,
      n decimal(40, 20), t mediumtext CHARSET utf8mb4, l varchar(4) CHARSET latin1, w char(2) CHARSET utf16,
      at timestamp(6) NULL DEFAULT NULL ON UPDATE CURRENT_TIMESTAMP(6), day date, span time(3), y year,
      j json, bits bit(64), s set('a', 'b'), g point, ${mysqlFlavour() === 'mariadb' ? 'u uuid, ip inet6' : 'u char(36), ip varchar(45)'}, hidden int INVISIBLE,
      twice double AS (2 * d) STORED, KEY (id), PRIMARY KEY (\`K ey\`, e, id)`,
    insert: String.raw`/*M! SET STATEMENT sql_mode = 'NO_AUTO_VALUE_ON_ZERO', time_zone = '+05:45' FOR */
      INSERT /*+ SET_VAR(sql_mode = 'NO_AUTO_VALUE_ON_ZERO') SET_VAR(time_zone = '+05:45') */ INTO odd (id, ${'`K ey`'}, e, f, d, n, t, l, w, at, day, span, y, j, bits, s, g, u, ip, hidden) VALUES
      (0, X'00ff27', '1', 1.0000001, 0.1e0 + 0.2e0, 1.00000000000000000001, 'it''s \\ \0 😀 ', X'81e9', '😀',
        '2024-03-31 01:30:00.000001', '0000-00-00', '-838:59:58.5', 0, '{"b": 1,  "b": 2}', ~0, 'a,b',
        ST_GeomFromText('POINT(1 2)', 4326), '123e4567-e89b-12d3-a456-426655440000', '::1', 7),
      (9007199254740993, X'00ff27', '2', 3.40282e38, 5e-324, 0, '', '', '', 0, '2024-00-01', 0, 2155, 'null', 0, '',
        NULL, NULL, NULL, NULL),
      (2, '', 'none', 1e-45, NULL, NULL, REPEAT('x', 100000), NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL,
        NULL, NULL, NULL, NULL),
      (3, X'00ff27', '2', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL,
        NULL, NULL, NULL, NULL)`,
    bytes: `id, twice, HEX(\`K ey\`), e, CAST(f AS DOUBLE), d, n, MD5(t), HEX(l), HEX(w), UNIX_TIMESTAMP(at), day,
      span, y, j, HEX(bits), s, HEX(g), u, ip, hidden`,
  },
}

function testTypes(cluster: TestCluster): void {
  test('values of unusual types are copied exactly, regardless of the defaults of the servers', async () => {
    const { columns, insert, bytes } = oddTables[cluster.kind]
    await using fixture = new MoveFixture(cluster, 'odd')
    await fixture.on(all, `CREATE TABLE odd (${columns})`)
    await fixture.on([0], insert)
    const before = await fixture.rows([0], bytes)
    if (cluster.kind === 'postgres') {
      const database = new URL(cluster.urls['s0']!).pathname.slice(1)
      const settings = [
        'extra_float_digits = -3',
        "DateStyle = 'SQL, DMY'",
        'IntervalStyle = sql_standard',
      ]
      await fixture.on([0], ...settings.map((one) => `ALTER DATABASE ${database} SET ${one}`))
      await fixture.on(
        [1, 2],
        `CREATE FUNCTION spoil() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.t = 1; RETURN NEW; END';
        CREATE TRIGGER spoil BEFORE INSERT ON odd FOR EACH ROW EXECUTE FUNCTION spoil()`,
      )
    }
    const { copied, compared } = await fixture.move('forward', { batchRows: 2, batchBytes: 1000 })
    assert.deepEqual({ copied, compared }, { copied: 4, compared: 8 })
    assert.deepEqual(await fixture.rows([1, 2], bytes), before)
    if (cluster.kind === 'postgres') {
      assert.deepEqual(await fixture.on([1], `INSERT INTO odd ("K ey") VALUES ('') RETURNING id`), [
        ['5'],
      ])
    }
  })
}
