/** The tests of the statements that a node's journals share. They run against every database. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { nextBatch } from '../../src/core/reading.ts'
import { away, batchOf, insist, origin } from './fixture.ts'
import { createJournals, openLeaders, openWriters, relayJournals } from './shared-fixture.ts'

type Writer = Awaited<ReturnType<typeof openWriters>>[number]

const writes = {
  append: ({ engine, fence }: Writer) => engine.append(fence, batchOf(origin, 'x')),
  renewal: ({ engine, fence }: Writer) => engine.beat(fence, 0, ''),
}

export function checkSharedStatements(url: string, waiting: string): void {
  checkCounts(url)
  for (const [name, write] of Object.entries(writes)) checkVerdicts(url, waiting, name, write)
  checkFailures(url)
}

function checkCounts(url: string): void {
  test('one statement appends, renews or reads for all journals, and keeps every byte', async () => {
    await using stack = new AsyncDisposableStack()
    const { journals, statements } = await relayJournals(stack, url)
    const writers = await openWriters(journals)
    let batches = writers.map(() => ({ ...origin, bytes: new Uint8Array() as Uint8Array }))
    // The server must not derive the type of the bytes from the first row or the first execution.
    for (const sizes of [
      [1, 2, 3],
      [5, 2 ** 18, 70_000],
      [2 ** 18, 300, 1],
    ]) {
      batches = batches.map((last, i) => nextBatch(last, randomBytes(sizes[i]!)))
      const { number } = batches[0]!
      statements.length = 0
      await Promise.all(writers.map(({ engine, fence }, i) => engine.append(fence, batches[i]!)))
      await Promise.all(writers.map(({ engine, fence }) => engine.beat(fence, number, '')))
      const views = await Promise.all(writers.map(({ engine }) => engine.readLease(number)))
      assert.equal(statements.length, 3)
      for (const [i, { engine, fence }] of writers.entries()) {
        const { sum } = batches[i]!
        assert.deepEqual(views[i], {
          ...fence,
          beat: number,
          acknowledged: number,
          last: number,
          sum,
        })
        const { bytes } = (await engine.read(number - 1, number))[0]!
        assert.equal(bytes.length, sizes[i])
        assert.equal(Buffer.compare(bytes, batches[i]!.bytes), 0)
      }
    }
    const lone = nextBatch(batches[0]!, randomBytes(2 ** 18))
    statements.length = 0
    await writers[0]!.engine.append(writers[0]!.fence, lone)
    await writers[0]!.engine.beat(writers[0]!.fence, 4, '')
    assert.equal(statements.length, 2)
    assert.equal(Buffer.compare((await writers[0]!.engine.read(3, 4))[0]!.bytes, lone.bytes), 0)
    await Promise.all(writers.map(({ engine, fence }, i) => engine.beat(fence, 1, 'c'.repeat(i))))
    for (const [i, { engine }] of writers.entries())
      assert.equal((await engine.readLease(0)).checkpoint, 'c'.repeat(i))
  })

  test('journals write in step, and a huge batch has its own statement', async () => {
    await using stack = new AsyncDisposableStack()
    const { journals, statements } = await relayJournals(stack, url)
    const leaders = await openLeaders(journals)
    const countWith = (word: string) => statements.filter((one) => one.includes(word)).length
    await Promise.all(
      leaders.map(async ({ a }) => {
        for (let i = 0; i < 10; i++) await a.add('step')
      }),
    )
    assert.equal(countWith('step'), 10)
    await Promise.all(leaders.map(({ a }, i) => a.add('word'.repeat(i === 1 ? 2 ** 17 : 1))))
    assert.equal(countWith('word'), 2)
  })
}

function checkVerdicts(
  url: string,
  waiting: string,
  name: string,
  write: typeof writes.append,
): void {
  test(`a lost lease or a missing batch refuses only its own ${name}`, async () => {
    await using stack = new AsyncDisposableStack()
    const writers = await openWriters(createJournals(stack, url, 5))
    const sql = await writers[0]!.fixture.sql()
    // The successor has even written the same batch.
    await writes.append({ ...writers[0]!, ...(await writers[0]!.fixture.writer()) })
    await sql(`UPDATE settee_lease SET leader = 'other' WHERE ${writers[2]!.fixture.own}`)
    await sql(`UPDATE settee_lease SET epoch = epoch + 1 WHERE ${writers[3]!.fixture.own}`)
    await sql(`DELETE FROM settee_batch WHERE ${writers[4]!.fixture.own}`)
    assert.deepEqual(await Promise.all(writers.map(write)), [false, true, false, false, false])
    for (const { engine } of writers.slice(2))
      assert.partialDeepStrictEqual(await engine.readLease(0), { beat: 0, last: 0 })
  })

  test(`a claim waits for the commit of a shared ${name}`, async () => {
    await using stack = new AsyncDisposableStack()
    const journals = createJournals(stack, url)
    const writers = await openWriters(journals)
    // The pool has one connection, so the shared statement runs in this transaction.
    const session = journals[0]!.owner.borrowEach({ kind: 'log', subject: undefined })
    const sql = await writers[0]!.fixture.sql()
    await session.query('BEGIN')
    await Promise.all(writers.map(write))
    for (const { fixture } of writers)
      await assert.rejects(
        sql(`SELECT 1 FROM settee_lease WHERE ${fixture.own} FOR UPDATE NOWAIT`),
        /lock/i,
      )
    await session.query('COMMIT')
  })

  test(`a claim in progress delays only its own journal's ${name}, and then refuses it`, async () => {
    await using stack = new AsyncDisposableStack()
    const journals = createJournals(stack, url)
    const writers = await openWriters(journals)
    const { fixture, fence } = writers[1]!
    const [other, sql] = [await fixture.engine(), await fixture.sql()]
    const failures = test.mock.method(journals[0]!.owner.health, 'onFailed').mock
    let outcomes: Promise<boolean>[] = []
    await other.atomically(async () => {
      await other.claim(fence, 'next', '')
      outcomes = writers.map((one) => insist(() => write(one)))
      assert.deepEqual([await outcomes[0], await outcomes[2]], [true, true])
      await until(async () => (await sql(waiting)).length > 0)
    })
    assert.equal(await outcomes[1], false)
    for (const call of failures.calls) assert.equal(call.arguments[0].subject, fixture.name)
  })
}

function checkFailures(url: string): void {
  test('a row that the server refuses, or a journal that closes, fails no other journal', async () => {
    await using stack = new AsyncDisposableStack()
    const writers = await openWriters(createJournals(stack, url))
    await writes.append(writers[0]!)
    const [duplicate, closed, other] = writers.map(writes.append)
    writers[1]!.engine.close()
    await Promise.all([assert.rejects(duplicate!, away), assert.rejects(closed!, away)])
    assert.equal(await other, true)
  })

  test('after a change of the server, the next call of each journal fails', async () => {
    await using stack = new AsyncDisposableStack()
    const journals = createJournals(stack, url)
    const writers = await openWriters(journals)
    journals[0]!.owner.generation++
    await Promise.all(writers.map((one) => assert.rejects(writes.append(one), /has restarted/)))
    assert.deepEqual(await Promise.all(writers.map(writes.append)), [true, true, true])
  })

  for (const [passing, lost] of ['statement', 'answer'].entries()) {
    test(`if the ${lost} is lost, each batch is written once, and a renewal is in doubt`, async () => {
      await using stack = new AsyncDisposableStack()
      const { journals, relay } = await relayJournals(stack, url, 5)
      const cutAt = (word: string, count = 0) =>
        relay.cutWhen((bytes) => (count > 0 || bytes.includes(word)) && count++ === passing, 'end')
      const writers = await openWriters(journals.slice(3))
      cutAt(writers[0]!.fixture.name)
      await Promise.all(writers.map((one) => assert.rejects(writes.renewal(one), away)))
      const leaders = await openLeaders(journals.slice(0, 3))
      cutAt('doubt')
      for (const word of ['x', 'doubt', 'y']) await Promise.all(leaders.map(({ a }) => a.add(word)))
      for (const { fixture, journal, a } of leaders) {
        assert.ok(journal.fence.epoch > journal.epoch)
        await journal.stop()
        for (const { words } of [a, (await fixture.node()).a])
          assert.deepEqual(words, ['x', 'doubt', 'y'])
      }
    })
  }
}
