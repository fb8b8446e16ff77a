/** The tests of the options `linger` and `early`, which every kind of journal must pass. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createReplica, defaultLingerMs, unpack } from '@settee/journal/internal'
import type { JournalGroup, ProposeOptions, StateMachine } from '@settee/journal/internal'
import { systemClock, type Clock } from '@settee/kit'
import { until } from './until.ts'

/** An empty place for a journal. */
export interface JournalStorage extends AsyncDisposable {
  /** Resolves when a new process leads the journal. It calls `openStreams` on the way. */
  open(clock: Clock, openStreams: (group: JournalGroup) => Promise<void>): Promise<JournalGroup>
}

const both: ProposeOptions = { linger: true, early: true }

export function checkLingerRules(createStorage: () => Promise<JournalStorage>): void {
  test('a lingering early command is applied, is in no backup, and shares the next flush', async () => {
    await using storage = await createStorage()
    await using node = await openNode(storage)
    const { replica, events, readBackup } = node
    const { flushCount } = replica.stats().journal
    const applied = replica.proposeAsync('early', both)
    assert.deepEqual(node.words, ['first'])
    await applied
    replica.whenDurable!((error) => events.push(`durable ${String(error)}`), { linger: true })
    assert.deepEqual([await readBackup(), replica.isAhead], [['first'], true])
    await replica.proposeAsync('forced')
    assert.deepEqual(events, ['first', 'early', 'durable undefined', 'forced'])
    assert.deepEqual([await readBackup(), replica.isAhead], [['first', 'early', 'forced'], false])
    assert.equal(replica.stats().journal.flushCount, flushCount + 1)
  })

  test('a command that only lingers holds back early ones until its time is over', async () => {
    await using storage = await createStorage()
    await using node = await openNode(storage)
    const { replica, readBackup } = node
    const proposals = [replica.proposeAsync('a', { linger: true }), replica.proposeAsync('b', both)]
    assert.deepEqual([await readBackup(), node.words], [['first'], ['first']])
    node.endLingerTime()
    assert.deepEqual(await Promise.all(proposals), [2, 3])
    assert.deepEqual(await readBackup(), ['first', 'a', 'b'])
  })

  test('a wait for durability, a large amount and a stop each end the lingering', async () => {
    await using storage = await createStorage()
    await using node = await openNode(storage)
    const { replica } = node
    await replica.proposeAsync('awaited', both)
    assert.equal(await new Promise((resolve) => replica.whenDurable!(resolve)), undefined)
    assert.deepEqual(await node.readBackup(), ['first', 'awaited'])
    await replica.proposeAsync('x'.repeat(100_000), { linger: true })
    await replica.proposeAsync('last', both)
    await node[Symbol.asyncDispose]()
    await using next = await openNode(storage)
    assert.deepEqual(next.words.slice(3), ['last', 'first'])
  })
}

/** Opens the journal and writes `first`. Records linger until the test ends their time. */
async function openNode(storage: JournalStorage) {
  const lingerTimers: (() => void)[] = []
  const clock: Clock = {
    ...systemClock,
    after(delayMs, run) {
      if (delayMs !== defaultLingerMs(systemClock)) return systemClock.after(delayMs, run)
      lingerTimers.push(run)
      return { cancel() {} }
    },
  }
  const words: string[] = []
  const events: string[] = []
  const machine: StateMachine<string, number> = {
    encode: (word, writer) => writer.utf8(word),
    decode: (reader) => reader.utf8(reader.remaining),
    apply: (word) => events.push(word) && words.push(word),
    snapshot: () => assert.fail('no snapshot is due'),
    restore: () => assert.fail('no snapshot was taken'),
  }
  let replica!: ReturnType<typeof createReplica<string, number>>
  const group = await storage.open(clock, (opened) => {
    replica = createReplica({ journal: opened.journal('words'), machine })
    return replica.start()
  })
  await replica.proposeAsync('first')
  // A database that was slow to take that record may still count as unavailable.
  await until(() => group.journal('words').allowsEarly)
  let stopped: Promise<void> | undefined
  return {
    replica,
    words,
    events,
    endLingerTime: (): void => lingerTimers.splice(0).forEach((run) => run()),
    readBackup: async (): Promise<string[]> =>
      (await group.cut())
        .of('words')
        .packs.flatMap((pack) => Array.from(unpack(pack), (one) => Buffer.from(one).toString())),
    [Symbol.asyncDispose]: () => (stopped ??= replica.stop().then(() => group.stop())),
  }
}
