/** The tests of the journal that run against every database. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { inspect } from 'node:util'
import { createApp, incidentsOf } from '@settee/boot'
import { until } from '@settee/test-support/until'
import { writeCut } from '../../src/backup.ts'
import { openEngine } from '../../src/server/engine/sql-engine.ts'
import { cluster } from '../../src/module.ts'
import { TestCluster } from './test-cluster.ts'
import { checkEngineRules, takeCheckpointsUnderLoad } from './engine-rules.ts'
import { away, batchOf, JournalFixture, insist, origin } from './fixture.ts'
import { checkSharedStatements } from './shared-rules.ts'
import { checkTableCreation, checkTables } from './table-rules.ts'

export interface Subject {
  /** The URL of an administrator. */
  readonly url: string
  /** Gives a row for each statement that waits for a lock. */
  readonly waiting: string
  /** Makes the user `clerk` with the password `hush-hush`, who may use the database `bare`. */
  readonly createClerk: readonly string[]
  /** The setting that makes the server skip flushing. */
  readonly unflushed: string
}

export function checkRules(subject: Subject): void {
  describe('as every engine', () => checkEngineRules(async () => new JournalFixture(subject.url)))
  describe('the fence', () => checkFence(subject))
  describe('commits', () => checkCommits(subject))
  describe('shared statements', () => checkSharedStatements(subject.url, subject.waiting))
  describe('checkpoints', () => checkCheckpoints(subject))
  describe('what cannot be trusted', () => checkDamage(subject))
  describe('the tables', () => checkTables(subject.url))
  describe('the start', () => checkStart(subject))
}

function checkFence({ url, waiting }: Subject): void {
  test('a claim waits for the commit of an append, and an append after it is refused', async () => {
    await using fixture = new JournalFixture(url)
    const [{ engine, fence }, other] = [await fixture.writer(), await fixture.engine()]
    const batch = batchOf(origin, 'x')
    await engine.atomically(async () => {
      assert.ok(await engine.append(fence, batch))
      await assert.rejects(other.claim(fence, 'next', ''), away)
    })
    await until(async () => {
      await insist(() => other.claim(fence, 'next', ''))
      return (await other.readLease(0)).leader === 'next'
    })
    assert.equal(await engine.append(fence, batchOf(batch, 'y')), false)
    assert.equal(await engine.beat(fence, 1, ''), false)
    assert.equal((await other.readLease(0)).last, 1)
  })

  test('an append that has waited for a claim is refused', async () => {
    await using fixture = new JournalFixture(url)
    const [{ engine, fence }, other] = [await fixture.writer(), await fixture.engine()]
    const sql = await fixture.sql()
    let appended: Promise<boolean> | undefined
    await other.atomically(async () => {
      await other.claim(fence, 'next', '')
      appended = insist(() => engine.append(fence, batchOf(origin, 'x')))
      await until(async () => (await sql(waiting)).length > 0)
    })
    assert.equal(await appended, false)
  })

  test('a deletion does not block appends, and a paused leader cannot write into the deleted range', async () => {
    await using fixture = new JournalFixture(url)
    const [sleeper, { engine, fence }] = [await fixture.writer(), await fixture.writer()]
    const append = (number: number) => engine.append(fence, batchOf({ number, sum: 0 }, 'x'))
    for (const number of [0, 1]) await append(number)
    const sweeper = await fixture.engine()
    await sweeper.atomically(async () => {
      await sweeper.dropBatches(2)
      assert.ok(await append(2))
    })
    assert.equal(await sleeper.engine.append(sleeper.fence, batchOf(origin, 'late')), false)
    assert.partialDeepStrictEqual(await engine.readLease(1), { first: 2, last: 3, sum: undefined })
  })

  test('a leader that is cut off stops being current, and learns that it was replaced', async () => {
    await using fixture = new JournalFixture(url)
    const relay = await fixture.relay()
    const first = await fixture.leader({ url: relay.url })
    await first.a.add('x')
    relay.cutWhen(() => true, 'end')
    const second = await fixture.leader()
    await second.a.add('y')
    assert.equal(first.journal.isCurrent, false)
    relay.cutWhen(() => false, 'end')
    assert.match((await first.ended).message, /another node has taken the lead/)
    assert.deepEqual(second.a.words, ['x', 'y'])
  })
}

function checkCommits({ url }: Subject): void {
  for (const [lost, passing] of [
    ['statement', 0],
    ['answer', 1],
  ] as const) {
    test(`a batch whose ${lost} is lost is written once, in a new epoch`, async () => {
      await using fixture = new JournalFixture(url)
      const relay = await fixture.relay()
      const { a } = await fixture.leader({ url: relay.url })
      await a.add('x')
      let count = 0
      relay.cutWhen((bytes) => (count > 0 || bytes.includes('doubt')) && count++ === passing, 'end')
      for (const word of ['doubt', 'y']) await a.add(word)
      const [x, doubt, y] = await (
        await fixture.sql()
      )(`SELECT epoch FROM settee_batch WHERE ${fixture.own} AND number > 0 ORDER BY number`)
      assert.notDeepEqual(doubt, lost === 'answer' ? y : x)
      const follower = await fixture.node()
      await until(() => follower.a.words.includes('y'))
      for (const { words } of [a, follower.a]) assert.deepEqual(words, ['x', 'doubt', 'y'])
    })
  }

  test('while the database is unavailable, work is refused as retryable, and then continues', async () => {
    await using fixture = new JournalFixture(url)
    const relay = await fixture.relay()
    const { a, journal } = await fixture.leader({ url: relay.url })
    relay.cutWhen(() => true, 'resetAndDestroy')
    const underWay = a.add('x')
    await until(() => journal.databaseProblem && !journal.isCurrent)
    await assert.rejects(a.propose('no'), {
      retryable: true,
      message: /journal in .* cannot be used/,
    })
    relay.cutWhen(() => false, 'end')
    await underWay
    await a.add('y')
    assert.deepEqual(a.words, ['x', 'y'])
    await until(() => journal.databaseProblem === undefined)
  })
}

function checkCheckpoints({ url }: Subject): void {
  test('a thread takes them in parts under load; old rows go, a slow follower ends, a backup has all', async () => {
    await using fixture = new JournalFixture(url)
    const { a, fresh } = await takeCheckpointsUnderLoad(fixture)

    await using restored = new JournalFixture(url)
    const target = restored.adopt(await openEngine(restored.url), (one) => one.close())
    const cut = await fresh.journal.cut()
    await writeCut(target, 'secret', cut)
    const twin = await restored.node()
    assert.ok(twin.a.words.join() === a.words.join())
    assert.equal(await twin.b.add('more'), 2)
    await assert.rejects(writeCut(target, 'another', cut), /rows of another journal/)

    await (
      await fixture.sql()
    )(`DELETE FROM settee_snapshot WHERE ${fixture.own} AND part = 1`)
    await assert.rejects(fixture.node(), /the snapshot of a of the journal is missing/)
  })
}

function checkDamage({ url }: Subject): void {
  test('an emptied database is not taken for a new one', async () => {
    await using fixture = new JournalFixture(url)
    const [{ a, ended }, sql] = [await fixture.leader({ folder: 'kept' }), await fixture.sql()]
    await a.add('x')
    for (const table of ['lease', 'batch'])
      await sql(`DELETE FROM settee_${table} WHERE ${fixture.own}`)
    assert.match((await ended).message, /the lease of the journal is missing/)
    await assert.rejects(fixture.node({ folder: 'kept' }), /database may have been emptied/)
  })
}

function checkStart({ url, createClerk, unflushed }: Subject): void {
  const asClerk = (address: string, password: string) =>
    address.replace(/\/\/.*@/, `//clerk:${password}@`)

  test('three nodes create the tables concurrently; a user who may not gets an error, and can use them later', async () => {
    await using fixture = new JournalFixture(url.replace(/\w+$/, 'bare'))
    const sql = await fixture.sql(url)
    await sql('CREATE DATABASE bare')
    for (const text of createClerk) await sql(text)
    const clerk = asClerk(fixture.url, 'hush-hush')
    await assert.rejects(
      fixture.node({ url: clerk }),
      /denied.*start once as a user who may create/,
    )
    const engines = await Promise.all([fixture.engine(), fixture.engine(), fixture.engine()])
    assert.equal(new Set(await Promise.all(engines.map((one) => one.findSecret()))).size, 1)
    const nodes = await Promise.all(engines.map(() => insist(() => fixture.node({ url: clerk }))))
    const [leader, ...others] = nodes.filter(({ journal }) => journal.state === 'open')
    assert.equal(others.length, 0)
    await leader!.a.add('x')
    assert.equal((await (await fixture.engine(clerk)).findRisks())[0]?.setting, unflushed)
    await checkTableCreation(fixture, clerk)
  })

  test('a wrong password or address is reported without any secret', async () => {
    await using fixture = new JournalFixture(url)
    for (const [address, message] of [
      [asClerk(url, 'hush'), /authentication failed|Access denied/],
      [asClerk(url, 'hush/hush'), /--journal has the form/],
      [asClerk(url, 'hush%zz'), /cannot be used/],
      [`${asClerk(url, 'hush')}?ssl-mode=PREFERRED`, /TLS in --journal is/],
      [`${asClerk(url, 'hush')}?sslmode=verify-full`, /SSL|secure connection|certificate/],
    ] as const) {
      const logged = inspect(await fixture.engine(address).catch((error: unknown) => error))
      assert.match(logged, message)
      assert.doesNotMatch(logged, /hush/)
    }
  })

  test('a database that does not flush raises an incident', async () => {
    await using nodes = new TestCluster(url, createApp({ name: 'a' }).use(cluster))
    const node = await nodes.start(0, { 'cluster.accept-risks': 'asynchronous' })
    await until(() =>
      node.context.modules.flatMap(incidentsOf).some(({ message }) => message.includes(unflushed)),
    )
  })
}
