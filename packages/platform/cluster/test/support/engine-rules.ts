/** The tests of the journal that need no SQL, and run against every database and against Raft. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkLingerRules } from '@settee/test-support/linger-rules'
import { until } from '@settee/test-support/until'
import { decodeCheckpoint } from '../../src/core/checkpoint.ts'
import type { Engine } from '../../src/core/engine.ts'
import { nextBatch } from '../../src/core/reading.ts'
import { batchOf, origin, type JournalFixture } from './fixture.ts'

type CreateFixture = () => Promise<JournalFixture<Engine>>

export function checkEngineRules(create: CreateFixture): void {
  checkWrites(create)
  checkUnreadableBatches(create)
  checkEarlyCommands(create)
}

function checkEarlyCommands(create: CreateFixture): void {
  checkLingerRules(async () => {
    const fixture = await create()
    return {
      async open(clock, openStreams) {
        const { journal } = await fixture.node({ clock, openStreams })
        await until(() => journal.state === 'open')
        return journal
      },
      [Symbol.asyncDispose]: () => fixture.disposeAsync(),
    }
  })

  test('an early command of a replaced leader reaches no other node', async () => {
    await using fixture = await create()
    const { a, journal, ended } = await fixture.node()
    await a.add('x')
    await until(() => journal.allowsEarly)
    await fixture.writer()
    await a.replica.proposeAsync('early', { linger: true, early: true })
    const code = await new Promise((resolve) => a.replica.whenDurable!((one) => resolve(one?.code)))
    assert.equal(code, 'SETTEE_JOURNAL_NOT_LEADER')
    assert.match((await ended).message, /another node has taken the lead/)
    const next = await fixture.leader()
    await next.a.add('y')
    assert.deepEqual(
      [a.words, next.a.words],
      [
        ['x', 'early'],
        ['x', 'y'],
      ],
    )
  })
}

function checkWrites(create: CreateFixture): void {
  test('a beat invalidates the claim of a node that has not seen it', async () => {
    await using fixture = await create()
    const { engine, fence } = await fixture.writer()
    assert.ok(await engine.beat(fence, 0, ''))
    assert.equal(await engine.claim(fence, 'next', ''), false)
  })

  test('a replaced leader can neither append nor renew the lease, and no batch leaves a gap', async () => {
    await using fixture = await create()
    const [former, { engine, fence }] = [await fixture.writer(), await fixture.writer()]
    const batch = batchOf(origin, 'x')
    assert.equal(await former.engine.append(former.fence, batch), false)
    assert.equal(await former.engine.beat(former.fence, 0, ''), false)
    assert.equal(await engine.append(fence, batchOf(batch, 'y')), false)
    assert.equal(await engine.beat(fence, 1, ''), false)
    assert.equal((await engine.readLease(0)).last, 0)
  })

  test('a follower applies no batch before it is acknowledged', async () => {
    await using fixture = await create()
    const [{ engine, fence }, follower] = [await fixture.writer(), await fixture.node()]
    await engine.append(fence, batchOf(origin, 'x'))
    await follower.lookAgain()
    assert.equal(follower.a.words.length, 0)
    await engine.beat(fence, 1, '')
    await until(() => follower.a.words.includes('x'))
  })

  test('streams share a batch, and the largest record has its own', async () => {
    await using fixture = await create()
    const [{ a, b, journal }, follower] = [await fixture.leader(), await fixture.node()]
    const largest = "\\'\0é".padEnd(8 * 2 ** 20 - 1)
    await Promise.all([a.add('x'), b.add('y'), a.add('z'), b.add(largest)])
    assert.equal(journal.batch, 2)
    await assert.rejects(a.add(`${largest}.`), { code: 'SETTEE_JOURNAL_RECORD_TOO_LARGE' })
    await until(() => follower.b.words[1] === largest)
    assert.deepEqual([follower.a.words, follower.b.words[0]], [['x', 'z'], 'y'])
  })
}

function checkUnreadableBatches(create: CreateFixture): void {
  const newer = /a newer release of Settee has written it; upgrade this node/
  const changed = { ...batchOf(origin, 'x'), bytes: batchOf(origin, 'y').bytes }
  for (const [what, batch, message] of [
    ['a changed byte', changed, /batch 1 of the journal is missing or was altered/],
    [
      'a newer batch',
      nextBatch(origin, Uint8Array.of(200)),
      /a batch .* newer release .* version 200, .* up to version 1/,
    ],
    ['a newer stream', batchOf(origin, 'x', 'c'), newer],
    ['a newer record', batchOf(origin, 'of the future'), newer],
  ] as const) {
    test(`${what} ends a follower, and refuses a start`, async () => {
      await using fixture = await create()
      const [{ engine, fence }, follower] = [await fixture.writer(), await fixture.node()]
      await engine.append(fence, batch)
      await engine.beat(fence, 1, '')
      assert.match((await follower.ended).message, message)
      await assert.rejects(fixture.node(), message)
    })
  }
}

/** Returns the leader's stream `a`, and a follower that has started from a checkpoint. */
export async function takeCheckpointsUnderLoad(fixture: JournalFixture<Engine>) {
  const { a, b, counts } = await fixture.leader({ checkpointBytes: 2 ** 20 })
  const pause = Promise.withResolvers<void>()
  const slow = await fixture.node({ defer: (work) => void pause.promise.then(work) })
  fixture.defer(pause.resolve)
  const engine = await fixture.engine()
  const loadUntil = (isSo: (view: { checkpoint: string; first: number }) => boolean) =>
    until(async () => (await a.add(String(a.words.length))) && isSo(await engine.readLease(0)))
  await Promise.all([b.add('quiet'), a.add('')])
  await a.add('x'.repeat(2 ** 20))
  await loadUntil(({ checkpoint }) => checkpoint !== '')
  await a.add('y'.repeat(2 ** 21))
  await loadUntil(({ first }) => first > 1)
  assert.ok(counts.threads >= 2)
  const { snapshots } = decodeCheckpoint((await engine.readLease(0)).checkpoint)
  assert.ok(
    await engine.readPart(
      snapshots.find(({ stream }) => stream === 'a')!,
      3,
    ),
  )

  pause.resolve()
  assert.match((await slow.ended).message, /dropped before this node had read it/)
  const fresh = await fixture.node()
  await until(() => fresh.a.words.join() === a.words.join())
  assert.deepEqual(fresh.b.words, ['quiet'])

  return { a, fresh }
}
