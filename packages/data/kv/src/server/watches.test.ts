import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createSeededRandom } from '@settee/kit'
import { put, TestRange } from '../../test/support/kv-machine.ts'
import type { Interval } from '../protocol/keys.ts'
import type { Reply } from '../protocol/messages.ts'
import { Watches } from './watches.ts'

function createLeader(historyBytes: number) {
  const range = new TestRange({ historyBytes })
  const { store } = range.machine
  const [watches, connection] = [new Watches(), {}]
  let lastId = 0
  return {
    range,
    store,
    watches,
    connection,
    watch(this: void, interval: Interval, respond: (reply: Reply) => void, after = store.revision) {
      const request = Object.assign(interval, { type: 'watch' as const, after })
      watches.add(store, request, respond, { connection, id: ++lastId })
      return lastId
    },
    write(this: void, key: string): void {
      range.call(put(key))
      watches.wake(store, false)
    },
  }
}

test('a write neither reads nor answers an unrelated watch', () => {
  const { store, watches, connection, watch, write } = createLeader(5000)
  const counts = { visits: 0, answers: 0, progress: 0 }
  class CountedInterval {
    readonly #start: string
    readonly end: string
    constructor(start: string, end: string) {
      this.#start = start
      this.end = end
    }
    get start(): string {
      counts.visits++
      return this.#start
    }
  }
  const nameOf = (at: number) => `k/${String(at).padStart(6, '0')}/`
  const [watchCount, writeCount] = [2000, 1000]
  for (let at = 0; at < watchCount; at++) {
    const start = `${nameOf(at)}a`
    const end = [`${start}\0`, `${start}\xFF`, `${nameOf(at)}m`][at % 3]!
    watch(new CountedInterval(start, end), () => counts.answers++)
  }
  const ask = (): void =>
    watches.awaitProgress(store, connection, [], () => {
      counts.progress++
      ask()
    })
  ask()
  counts.visits = 0
  for (let at = 0; at < writeCount; at++) write(`${nameOf(at * 2)}x`)
  watches.wake(store, true)
  assert.equal(counts.answers, 0)
  assert.equal(counts.visits, 0)
  assert.ok(counts.progress > 50 && counts.progress < 120, `${counts.progress} progress answers`)
  write(`${nameOf(77)}a`)
  assert.deepEqual([counts.answers, watches.count], [1, watchCount - 1])
})

test('each watch gets exactly the events that it selects, whenever it starts', () => {
  const random = createSeededRandom(1)
  const pick = (count: number) => Math.floor(random.float() * count)
  const pickKey = () => 'abcdef'[pick(6)]! + 'abcdef'.slice(pick(7)).slice(0, 1)
  const { range, store, watches, connection, watch } = createLeader(2 ** 20)
  const written: string[] = []
  const all: (Interval & { after: number; seen: number[] })[] = []
  const follow = (one: (typeof all)[number], after: number): number =>
    watch(
      { start: one.start, end: one.end },
      (reply) => {
        assert.equal(reply.type, 'events')
        one.seen.push(...reply.events.map((event) => event.modifyRevision))
        resumptions.push(() => follow(one, reply.revision))
      },
      after,
    )
  const resumptions: (() => void)[] = []
  const resume = () => resumptions.splice(0).map((one) => one())
  for (let step = 0; step < 1500; step++) {
    const action = pick(10)
    if (action < 5) range.call(put(written[written.push(pickKey()) - 1]!))
    else if (action === 5) {
      all.push({ start: pickKey(), end: pickKey(), after: pick(store.revision + 3), seen: [] })
      follow(all.at(-1)!, all.at(-1)!.after)
    } else if (action === 6) resume()
    else watches.wake(store, action === 7)
    if (step === 700) watches.awaitProgress(store, connection, [], () => {})
  }
  do watches.wake(store, false)
  while (resume().length > 0)
  for (const { start, end, after, seen } of all) {
    const selects = (key: string, at: number) => key >= start && key < end && at >= after
    assert.deepEqual(
      seen,
      written.flatMap((key, at) => (selects(key, at) ? at + 1 : [])),
    )
  }
})

test('a client that asks for no progress is sent a newer revision before its own is gone', () => {
  const { range, store, watches, watch, write } = createLeader(2000)
  let known = 0
  const follow = (): number =>
    watch({ start: 'a', end: 'b' }, (reply) => {
      assert.equal(reply.type, 'events')
      known = reply.revision
    })
  for (let count = 0; count < 100; count++) {
    if (watches.count === 0) follow()
    write('x')
    assert.ok(known >= store.history.oldestRevision)
  }
  // One batch of unrelated commands can replace the whole history.
  if (watches.count === 0) follow()
  for (let count = 0; count < 50; count++) range.call(put('x'))
  write('a')
  assert.equal(known, 151)
})

test('watches that a client has ended, and those of a closed connection, are dropped', () => {
  const { store, watches, connection, watch, write } = createLeader(2000)
  const ids = [1, 2, 3].map(() => watch({ start: 'a', end: 'b' }, () => assert.fail('answered')))
  watches.awaitProgress(store, connection, ids.slice(1), () => {})
  assert.equal(watches.count, 1)
  watches.dropConnection(connection)
  write('a')
  assert.equal(watches.count, 0)
})
