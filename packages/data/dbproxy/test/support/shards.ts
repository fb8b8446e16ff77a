/** Tests of shards and ids for both dialects, without an engine. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { after, before, test, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { createMemoryJournal } from '@settee/journal/internal'
import {
  createManualClock,
  currentContext,
  processLogger,
  systemClock,
  type Clock,
} from '@settee/kit'
import { createTx, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import mysql from 'mysql2'
import pg from 'pg'
import type { Ids, LocalTransaction, RunSql, Shard } from '../../src/engine/components.ts'
import type { DialectName } from '../../src/engine/ports.ts'
import { openIds } from '../../src/ids/ids.ts'
import { openServer } from '../../src/shards/server.ts'
import { openShard } from '../../src/shards/shard.ts'
import { startTestCluster, type TestCluster } from './cluster.ts'

const limits = { connectTimeoutMs: 60_000, replicaWaitMs: 20 }

/** The pool never connects, so it need not be ended. */
function poolOf(url: string): object {
  return url.startsWith('mysql') ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
}

/** @param urls the primary first. `logLines` collects the shard's log. */
export function shardOn(
  t: TestContext,
  urls: readonly string[],
  { tx, name = 's0' }: { readonly tx?: Tx; readonly name?: string } = {},
): Shard & { readonly logLines: readonly string[] } {
  const logLines: string[] = []
  const log = (line: unknown): void => void logLines.push(String(line))
  const [primary, ...replicas] = urls.map(poolOf)
  const shard = openShard({
    dialect: urls[0]!.startsWith('mysql') ? 'mysql' : 'postgres',
    rulesName: 'shop',
    name,
    pools: { primary: primary!, replicas },
    tx,
    limits,
    clock: systemClock,
    logger: { ...processLogger, warn: log, info: log },
  })
  t.after(() => shard.close())
  return Object.assign(shard, { logLines })
}

export async function beginOn(
  shard: Shard,
  ...texts: readonly string[]
): Promise<{ readonly work: LocalTransaction; readonly run: RunSql; readonly close: () => void }> {
  const link = await shard.primary.connect()
  const work = await shard.begin(link.run, 'BEGIN')
  for (const text of texts) await link.run(text)
  return { ...link, work }
}

/** Writes and reads until a replica has served 20 of them, none of which may be stale. */
export async function readOwnWrites(writer: Shard, reader: Shard): Promise<void> {
  let [value, servedCount] = [0, 0]
  await until(async () => {
    await writer.primary.runQuery(`UPDATE note SET n = ${++value}`)
    const replica = await reader.findReplica()
    if (replica === undefined) return false
    assert.notEqual(replica, reader.primary)
    assert.deepEqual(await replica.runQuery('SELECT n FROM note'), [[String(value)]])
    return ++servedCount === 20
  })
  await until(() =>
    reader.servers().some(({ state, lagMs }) => state === 'readable' && lagMs !== null),
  )
}

let cluster: TestCluster
const urlOf = (index: number): string => cluster.urls[`s${index}`]!
const add = (amount: number): string => `UPDATE account SET money = money + ${amount}`

/** @returns a function that provides the servers to further tests. */
export function testShards(kind: DialectName): () => TestCluster {
  before(
    async () =>
      void (cluster = await startTestCluster(kind, {
        shardCount: 2,
        startMysql: startMysqlFamily,
      })),
  )
  after(() => cluster[Symbol.asyncDispose]())
  testServers(kind)
  testWork(kind)
  testRecovery()
  testSequences(kind)
  testSnowflakes()
  return () => cluster
}

function testServers(kind: DialectName): void {
  test('a server returns text cells, and handles concurrent and long queries', async (t) => {
    const { primary } = shardOn(t, [urlOf(0)])
    assert.match(primary.name, /^s0 \(127\.0\.0\.1:\d+\/db0\)$/)
    await assert.rejects(primary.runQuery('SELECT nothing'), /nothing/)
    const long = `SELECT length('${'x'.repeat(3e6)}'), NULL, 9007199254740993, 'é?'`
    assert.deepEqual(await primary.runQuery(long), [['3000000', null, '9007199254740993', 'é?']])
    const who = kind === 'mysql' ? 'SELECT connection_id()' : 'SELECT pg_backend_pid()'
    const answers = await Promise.all(Array.from({ length: 40 }, () => primary.runQuery(who)))
    assert.ok(new Set(answers.flat(2)).size <= 4)
  })

  test('a query to an unresponsive server times out, and the next query reconnects', async (t) => {
    const url = new URL(urlOf(0))
    const relay = await startRelay(t, Number(url.port))
    url.port = String(relay.port)
    const clock = createManualClock()
    const server = openServer(kind, 's0', poolOf(url.href), { clock })
    t.after(() => server.close())
    await server.runQuery('SELECT 1')
    const silence = relay.silence()
    const asking = server.runQuery('SELECT 2')
    await silence
    clock.advance(60_000)
    await assert.rejects(asking, { code: 'SETTEE_DBPROXY_UNAVAILABLE', message: /60000 ms/ })
    relay.restore()
    assert.deepEqual(await server.runQuery('SELECT 3'), [['3']])
  })

  test('a read is repeated if its idle connection was lost, but a write is not', async (t) => {
    const url = new URL(urlOf(0))
    const relay = await startRelay(t, Number(url.port))
    url.port = String(relay.port)
    const server = openServer(kind, 's0', poolOf(url.href))
    t.after(() => server.close())
    function runWithLoss(text: string): Promise<unknown> {
      let count = 0
      relay.cutWhen((bytes) => bytes.includes(text) && count++ === 0, 'end')
      return server.runQuery(text)
    }
    await server.runQuery('SELECT 1')
    assert.deepEqual(await runWithLoss('SELECT 2'), [['2']])
    await assert.rejects(runWithLoss('DROP TABLE IF EXISTS absent'))
  })

  test('an unclosed shard does not keep the process alive', async () => {
    const program = `
      import { shardOn } from '${import.meta.url}'
      const shard = shardOn({ after() {} }, [process.argv[1], process.argv[1].replace(/:\\d+\\//, ':1/')])
      await shard.ready()
      await shard.primary.connect()
      console.log(String(await shard.primary.runQuery('SELECT 7')))`
    const args = ['--conditions=@settee/source', '--input-type=module', '-e', program, urlOf(0)]
    assert.equal((await promisify(execFile)(process.execPath, args)).stdout, '7\n')
  })
}

/** Two shards with an account of 100 each. */
async function openTwo(t: TestContext, tx = cluster.tx): Promise<readonly [Shard, Shard]> {
  const make = `DROP TABLE IF EXISTS account; CREATE TABLE account (money int PRIMARY KEY);
    INSERT INTO account VALUES (100); DELETE FROM settee_barrier`
  for (const index of [0, 1]) await cluster.runQuery(urlOf(index), make)
  return [shardOn(t, [urlOf(0)], { tx }), shardOn(t, [urlOf(1)], { tx, name: 's1' })]
}

async function expectMoney(...money: readonly number[]): Promise<void> {
  await until(() => cluster.coordinator.state.transactions.size === 0)
  const rows = await Promise.all(
    [0, 1].map((at) => cluster.runQuery(urlOf(at), 'SELECT * FROM account')),
  )
  const list = cluster.kind === 'mysql' ? 'XA RECOVER' : 'TABLE pg_prepared_xacts'
  assert.deepEqual(
    [rows.flat().map((row) => row['money']), await cluster.runQuery(urlOf(0), list)],
    [money, []],
  )
}

export function prepareAll(
  tx: Tx,
  links: readonly { work: LocalTransaction }[],
  then = async (): Promise<void> => {},
): Promise<void> {
  return tx.run({ name: 'transfer' }, async () => {
    const xid = currentContext().xid!
    await Promise.all(links.map(({ work }) => work.prepare(xid)))
    await then()
  })
}

function testWork(kind: DialectName): void {
  test('a single-shard transaction commits without a coordinator or a proof row', async (t) => {
    const [shard] = await openTwo(t)
    for (const one of [shard, shardOn(t, [urlOf(0)])]) {
      await (await beginOn(one, add(1))).work.commit()
      await (await beginOn(one, add(10))).work.rollback()
    }
    await expectMoney(102, 100)
    assert.deepEqual(await cluster.runQuery(urlOf(0), 'SELECT * FROM settee_barrier'), [])
  })

  test('a prepared transaction frees its link, and only the coordinator ends it', async (t) => {
    const [from, to] = await openTwo(t)
    const links = [await beginOn(from, add(-30)), await beginOn(to, add(30))]
    await prepareAll(cluster.tx, links, async () => {
      await links[0]!.work.rollback()
      assert.deepEqual(await links[0]!.run('SELECT money FROM account'), [['100']])
    })
    await expectMoney(70, 130)
    const again = [await beginOn(from, add(-30)), await beginOn(to, add(30))]
    await assert.rejects(
      prepareAll(cluster.tx, again, () => assert.fail('on purpose')),
      /on purpose/,
    )
    await expectMoney(70, 130)
  })

  test('losing a link before it has prepared rolls back the other shard', async (t) => {
    const [from, to] = await openTwo(t)
    const [first, second] = [await beginOn(from, add(-30)), await beginOn(to, add(30))]
    second.close()
    await assert.rejects(
      prepareAll(cluster.tx, [first], () => second.work.prepare(currentContext().xid!)),
    )
    await assert.rejects(second.work.rollback())
    await expectMoney(100, 100)
  })

  test('a read-only transaction does not prevent the others from committing', async (t) => {
    const [from, to] = await openTwo(t)
    const { run } = await to.primary.connect()
    if (kind === 'mysql') await run('SET TRANSACTION READ ONLY')
    const work = await to.begin(run, 'BEGIN READ ONLY')
    await run('SELECT * FROM account')
    await prepareAll(cluster.tx, [await beginOn(from, add(-30)), { work }])
    await run(add(1))
    await expectMoney(70, 101)
  })
}

function testRecovery(): void {
  test('a name may be shared on the same servers, and is free after its close', async (t) => {
    const [from, to] = await openTwo(t)
    const { tx } = cluster
    assert.throws(() => shardOn(t, [urlOf(1)], { tx }), /give these rules another name/)
    const twin = shardOn(t, [urlOf(0)], { tx })
    await from.close()
    const links = [await beginOn(twin, add(-30)), await beginOn(to, add(30))]
    await prepareAll(tx, links, async () => {
      await Promise.all([twin.close(), to.close()])
    })
    await expectMoney(70, 130)
    await prepareAll(tx, [await beginOn(shardOn(t, [urlOf(1)], { tx }), add(5))])
    await expectMoney(70, 135)
  })

  test('the next coordinator finds the branches of a lost coordinator, and an operator ends them', async (t) => {
    const [from, to] = await openTwo(t)
    const next = createTxServer({
      port: 0,
      journal: createMemoryJournal(),
      onFailed: assert.ifError,
    })
    await next.start()
    const tx = createTx({ applicationId: 'next', address: next.address })
    t.after(() => tx.close().then(() => next.stop()))
    const links = [await beginOn(from, add(-30)), await beginOn(to, add(30))]
    await prepareAll(cluster.tx, links, async () => {
      for (const index of [0, 1]) shardOn(t, [urlOf(index)], { tx, name: `s${index}` })
      await until(() => next.orphans.length === 2)
      const ids = next.orphans.map(({ resourceId }) => resourceId)
      assert.deepEqual(ids.toSorted(), ['dbproxy:shop/s0', 'dbproxy:shop/s1'])
      for (const orphan of next.orphans) await next.settleOrphan(orphan, 'keep')
      assert.deepEqual(await from.primary.runQuery('SELECT money FROM account'), [['70']])
    })
    await expectMoney(70, 130)
  })
}

function idsOn(firstShard: Shard, clock: Clock, highest = 0n): Ids {
  return openIds({
    dialect: cluster.kind,
    firstShard,
    clock,
    highest: async () => highest,
    exist: async () => false,
  })
}

function testSequences(kind: DialectName): void {
  test('a sequence begins above the existing ids, and processes get disjoint ids', async (t) => {
    const firstShard = shardOn(t, [await cluster.createDatabase()])
    const highest = 2n ** 60n
    const taking = [1, 2, 3].map(async () => {
      const ids = idsOn(firstShard, systemClock, highest)
      const take = (count: number) => ids.take('sequence', "o'rder\\s", 'id', count)
      return [...(await take(1)), ...(await take(2500))]
    })
    const all = (await Promise.all(taking)).flat().map(BigInt)
    assert.equal(new Set(all).size, 7503)
    assert.ok(all.includes(highest + 1n) && all.every((id) => id > highest))
    assert.deepEqual(await idsOn(firstShard, systemClock).take('sequence', 'a', 'id', 2), [
      '1',
      '2',
    ])
    const full = idsOn(firstShard, systemClock, 2n ** 63n - 2n).take('sequence', 'b', 'id', 2)
    await assert.rejects(full, { code: 'SETTEE_DBPROXY_NO_ID' })
  })

  test('a table of sequences from a newer release is refused, and stays as it is', async (t) => {
    const firstShard = shardOn(t, [await cluster.createDatabase()])
    const take = () => idsOn(firstShard, systemClock).take('sequence', 'orders', 'id', 1)
    await take()
    await firstShard.primary.runQuery("INSERT INTO settee_sequence VALUES ('#settee-v2', 0)")
    const read = () => firstShard.primary.runQuery('SELECT SUM(next_value) FROM settee_sequence')
    const before = await read()
    await assert.rejects(take(), /settee_sequence .* format version 2, and this release reads/)
    assert.deepEqual(await read(), before)
  })

  test('a user who may not create the sequence table gets the DDL in the error', async (t) => {
    const url = new URL(await cluster.createDatabase())
    const mysqlUser = `CREATE USER clerk IDENTIFIED BY 'pw';
      GRANT SELECT, INSERT, UPDATE ON ${url.pathname.slice(1)}.* TO clerk`
    const admin = url.href
    await cluster.runQuery(admin, kind === 'mysql' ? mysqlUser : "CREATE USER clerk PASSWORD 'pw'")
    Object.assign(url, { username: 'clerk', password: 'pw' })
    const ids = idsOn(shardOn(t, [url.href]), systemClock)
    const take = () => ids.take('sequence', 'orders', 'id', 1)
    const message = await take().then(String, (error: Error) => error.message)
    await cluster.runQuery(admin, message.split('; run:\n')[1]!)
    if (kind === 'postgres') await cluster.runQuery(admin, 'GRANT ALL ON settee_sequence TO clerk')
    assert.deepEqual(await take(), ['1'])
  })
}

function testSnowflakes(): void {
  test('no clock, restart or shared worker repeats a snowflake', async (t) => {
    const firstShard = shardOn(t, [await cluster.createDatabase()])
    const startMs = Date.UTC(2027, 0, 1)
    let nowMs = startMs
    const clock = { ...systemClock, now: () => nowMs }
    const seen: bigint[] = []
    const take = async (ids: Ids): Promise<readonly bigint[]> => {
      const taken = (await ids.take('snowflake', 'orders', 'id', 5000)).map(BigInt)
      assert.ok(taken.every((id, at) => id > (taken[at - 1] ?? 0n)))
      seen.push(...taken)
      return taken
    }
    const timeOf = ([id]: readonly bigint[]): number => Number(id! >> 22n) + Date.UTC(2025, 0, 1)
    const paused = idsOn(firstShard, clock)
    const first = await take(paused)
    assert.equal(timeOf(first), startMs)
    nowMs -= 3_600_000
    assert.ok((await take(paused))[0]! > first.at(-1)!)
    // Simulates the wraparound after 1,024 starts: each start gets the same worker numbers at the
    // same time.
    for (let starts = 0; starts < 6; starts++) {
      await firstShard.primary.runQuery(
        "UPDATE settee_sequence SET next_value = 1024 WHERE name = 'snowflake workers'",
      )
      nowMs = startMs
      await take(idsOn(firstShard, clock))
      await take(paused)
    }
    nowMs = startMs + 3_600_000
    assert.equal(timeOf(await take(paused)), nowMs)
    assert.equal(new Set(seen).size, seen.length)
    nowMs = Date.UTC(2100, 0, 1)
    await assert.rejects(take(paused), { code: 'SETTEE_DBPROXY_NO_ID', message: /2094/ })
  })
}
