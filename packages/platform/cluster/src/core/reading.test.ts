import assert from 'node:assert/strict'
import { it } from 'node:test'
import { nextBatch, isEngineUnavailable, outdated, readBatches, verify } from './reading.ts'
import { away, instantEngine, Tables } from '../../test/support/core/tables.ts'

const whole = new Tables().write(12)

/** Has the batches 2 to 4, in history 1. */
function truncated(): Tables {
  const tables = new Tables().write(4, { history: 1, leader: 'other' })
  tables.batches = tables.batches.slice(2)
  return tables
}

it('the sum of a batch is the CRC32C of all bytes up to it', () => {
  const first = nextBatch({ number: 0, sum: 0 }, Buffer.from('1234'))
  assert.partialDeepStrictEqual(nextBatch(first, Buffer.from('56789')), {
    number: 2,
    sum: 0xe3069283,
  })
})

for (const [what, known] of Object.entries({
  'is there': { ...whole.batch(3)!, history: 1 },
  'was dropped': { number: 1, sum: 7, history: 1 },
  'is of a loss that was accepted': { number: 9, sum: 7, history: 0 },
})) {
  it(`a known batch that ${what} raises no alarm`, async () => {
    assert.equal((await verify(instantEngine(truncated()), known)).last, 4)
  })
}

for (const [number, history, found] of [
  [5, 1, 'ends at 4'],
  [4, 2, 'has another one'],
  [2, 1, 'has another one'],
] as const) {
  it(`the loss is recorded for all nodes when batch ${number} was confirmed and the journal ${found}`, async () => {
    const tables = truncated()
    const message = new RegExp(`batch ${number}, and now ${found}.*accept-loss 2 `)
    for (const known of [
      { number, history },
      { number: 0, history: -1 },
      { number: 9, history },
    ]) {
      await assert.rejects(verify(instantEngine(tables), { ...known, sum: 7 }), {
        code: 'SETTEE_CLUSTER_COMMITS_LOST',
        message,
      })
    }
    assert.equal(tables.lease.leader, '')
  })
}

it('a dropped batch is lost when the checkpoint contradicts it', async () => {
  const known = { number: 1, sum: 7, history: 1 }
  await assert.rejects(
    verify(instantEngine(truncated()), known, () => true),
    /has another one/,
  )
})

it('batches are handed over once and in order, over several reads', async () => {
  const taken: unknown[] = []
  await readBatches(instantEngine(whole), whole.batch(2)!, 11, (batch) => taken.push(batch))
  assert.deepEqual(taken, whole.batches.slice(3, 12))
})

for (const [what, code, batches] of [
  ['changed', 'CORRUPT', whole.batches.with(3, { ...whole.batch(3)!, bytes: Uint8Array.of(2) })],
  ['missing', 'CORRUPT', whole.batches.toSpliced(3, 1)],
  ['dropped', 'OUTDATED', whole.batches.slice(4)],
  ['dropped with all requested batches', 'OUTDATED', whole.batches.slice(9)],
  ['gone with the tail', 'OUTDATED', whole.batches.slice(0, 3)],
] as const) {
  it(`a batch that is ${what} ends the reading as ${code}`, async () => {
    const engine = instantEngine(Object.assign(new Tables(), { batches }))
    await assert.rejects(
      readBatches(engine, whole.batch(2)!, 5, () => assert.fail()),
      { code: `SETTEE_CLUSTER_${code}`, message: /^batch 3 / },
    )
  })
}

it('only an unavailable database is retried', () => {
  assert.deepEqual([away(''), outdated('')].map(isEngineUnavailable), [true, false])
})

it('the error names a loss that the database does not record', async () => {
  const engine = { ...instantEngine(truncated()), reportLoss: () => Promise.reject(away('silent')) }
  await assert.rejects(verify(engine, { number: 5, sum: 7, history: 1 }), {
    code: 'SETTEE_CLUSTER_ENGINE_AWAY',
    message: /silent; it lacks commits \(it had confirmed batch 5, and now ends at 4\)/,
  })
})

it('a journal whose restore did not finish is refused', async () => {
  const engine = instantEngine(new Tables().write(0, { checkpoint: '{"format":0}' }))
  await assert.rejects(verify(engine, { number: 0, sum: 0, history: 0 }), {
    code: 'SETTEE_CLUSTER_OTHER_JOURNAL',
  })
})
