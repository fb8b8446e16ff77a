import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createJournal, createReader } from '../../test/support/core/journal-reader.ts'
import { Tables } from '../../test/support/core/tables.ts'
import { findCompleteServers, hasReached, type JournalReader } from './primary.ts'
import { nextBatch } from './reading.ts'

/** Returns the indexes of the complete servers. */
async function compare(...readers: JournalReader[]): Promise<number[]> {
  const servers = readers.map((reader, index) => ({ reader, index }))
  return (await findCompleteServers(servers)).map(({ index }) => index)
}

/** Appends a batch that no other journal has. */
function diverge(journal: Tables, isAcknowledged: boolean): Tables {
  const batch = nextBatch(journal.batches.at(-1)!, Uint8Array.of(2))
  journal.batches = [...journal.batches, batch]
  return journal.write(0, isAcknowledged ? { acknowledged: batch.number } : {})
}

function truncate(journal: Tables, first: number): Tables {
  journal.batches = journal.batches.filter(({ number }) => number >= first)
  return journal
}

describe('findCompleteServers', () => {
  // prettier-ignore
  const cases: [name: string, one: Tables, other: Tables, complete: 'one' | 'both' | 'none'][] = [
    ['equal journals prove nothing', createJournal(5), createJournal(5), 'both'],
    ['the newest batch proves nothing', createJournal(5).write(1), createJournal(5), 'both'],
    ['the newest renewal proves nothing', createJournal(5, 11), createJournal(5), 'both'],
    ['a claim proves nothing', createJournal(5).write(0, { epoch: 9 }), createJournal(5), 'both'],
    ['a batch with a successor is proof', createJournal(5).write(2), createJournal(5), 'one'],
    ['an acknowledged batch is proof', createJournal(6), createJournal(5), 'one'],
    ['a renewal with a successor is proof', createJournal(5, 12), createJournal(5), 'one'],
    ['an unconfirmed batch of the old primary does not count', createJournal(6), diverge(createJournal(5), false), 'one'],
    ['different confirmed batches have diverged', createJournal(9), diverge(createJournal(5), true), 'none'],
    ['more batches against more renewals have diverged', createJournal(9), createJournal(5, 20), 'none'],
    ['a checkpoint may have replaced the batch of the other', truncate(createJournal(9), 7), createJournal(5), 'one'],
    ['an accepted loss outweighs further commits', createJournal(3).write(0, { history: 1 }), createJournal(9, 20), 'one'],
    ['a batch is proof before the second renewal', createJournal(1, 1), createJournal(0, 1), 'one'],
    ['a second renewal is proof before the first batch', createJournal(0, 2), createJournal(0, 0), 'one'],
    ['a journal that was only created has confirmed nothing', createJournal(5), new Tables(), 'one'],
  ]
  for (const [name, one, other, complete] of cases) {
    it(name, async () => {
      const readers = [createReader({ main: one }), createReader({ main: other })]
      assert.deepEqual(await compare(...readers), { one: [0], both: [0, 1], none: [] }[complete])
      const reversed = await compare(...readers.toReversed())
      assert.deepEqual(reversed, { one: [1], both: [0, 1], none: [] }[complete])
    })
  }

  it('compares the journal of each partition', async () => {
    const create = (main: number, partition: number) =>
      createReader({ main: createJournal(main), 'main.1': createJournal(partition) })
    assert.deepEqual(await compare(create(5, 5), create(5, 6)), [1])
    assert.deepEqual(await compare(create(6, 5), create(5, 6)), [])
    assert.deepEqual(await compare(createReader({ main: createJournal(5) }), create(5, 1)), [1])
  })

  it('prefers a journal to an empty server, but not to that of another cluster', async () => {
    const reader = createReader({ main: createJournal(9) })
    assert.deepEqual(await compare(createReader({}), reader), [1])
    assert.deepEqual(await compare(createReader({ main: createJournal(5) }, 'other'), reader), [])
  })

  it('does not miss a journal whose creation may be unconfirmed', async () => {
    const reader = createReader({ main: createJournal(0, 1) })
    assert.deepEqual(await compare(createReader({}), reader), [0, 1])
  })

  it('keeps the source of a writable replica while both advance', async () => {
    const journal = createJournal(5)
    const reader = createReader({ main: journal })
    const advancing: JournalReader = {
      ...reader,
      readLease: (name, number) => (journal.write(3), reader.readLease(name, number)),
    }
    assert.deepEqual(await compare(advancing, advancing), [0, 1])
  })
})

it('hasReached needs the epoch and the last batch of each journal', async () => {
  const reader = createReader({ main: createJournal(5) })
  const check = (journal: string, epoch: number, last: number) =>
    hasReached(reader, new Map([[journal, { epoch, last }]]))
  assert.equal(await check('main', 1, 5), true)
  assert.equal(await check('main', 2, 5), false)
  assert.equal(await check('main', 1, 6), false)
  assert.equal(await check('main.1', 0, 0), false)
})
