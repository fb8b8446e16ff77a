import assert from 'node:assert/strict'
import { it } from 'node:test'
import {
  contradictsWatermark,
  decodeCheckpoint,
  dropBefore,
  encodeCheckpoint,
} from './checkpoint.ts'
import { readSnapshot, writeSnapshot } from './checkpoint.ts'
import { instantEngine, Tables } from '../../test/support/core/tables.ts'

const key = { stream: 'tx', number: 5, epoch: 2, index: 9 }
const mebibyte = 2 ** 20

it('a checkpoint keeps its format, and one of a newer release is refused', () => {
  const checkpoint = { number: 5, sum: 7, snapshots: [] }
  const text = '{"format":1,"number":5,"sum":7,"snapshots":[]}'
  assert.equal(encodeCheckpoint(checkpoint), text)
  assert.deepEqual(decodeCheckpoint(text), checkpoint)
  assert.deepEqual(decodeCheckpoint(''), { number: 0, sum: 0, snapshots: [] })
  assert.throws(() => decodeCheckpoint('{"format":2}'), { code: 'SETTEE_CLUSTER_NEWER_RELEASE' })
  assert.throws(() => decodeCheckpoint('{"format":0}'), /has the format 0/)
})

it('a dropped batch must lie in the term of the leader that wrote it, as far as terms are kept', () => {
  const terms = [
    { number: 3, sum: 30 },
    { number: 5, sum: 50 },
  ]
  const text = encodeCheckpoint({ number: 9, sum: 0, snapshots: [], terms })
  const judged = [2, 3, 4, 5, 6].map((number) =>
    contradictsWatermark(text, { history: 0, number, sum: 0, term: 30 }),
  )
  assert.deepEqual(judged, [false, false, false, true, true])
  assert.equal(contradictsWatermark('', { history: 0, number: 1, sum: 0 }), false)
})

for (const sizes of [[], [3], [mebibyte], [mebibyte, 3]]) {
  it(`a snapshot comes back from parts of [${sizes.join(', ')}] bytes`, async () => {
    const tables = new Tables()
    let callCount = 0
    const engine = instantEngine(tables, () => assert.ok(++callCount <= 2 * sizes.length))
    const bytes = Buffer.concat(sizes.map((size) => Buffer.alloc(size, `${size}`)))
    const snapshot = await writeSnapshot(engine, key, bytes)
    assert.deepEqual(
      tables.parts.map((one) => [one.part, one.bytes.length]),
      [...sizes.entries()],
    )
    assert.ok(bytes.equals(await readSnapshot(engine, snapshot)))
  })
}

it('an incomplete snapshot is corrupt only while the lease references it', async () => {
  const tables = new Tables()
  const engine = instantEngine(tables)
  const snapshot = await writeSnapshot(engine, key, Buffer.alloc(mebibyte + 1, 1))
  const others = [
    { ...snapshot, number: 6 },
    { ...snapshot, stream: 'mq' },
  ]
  for (const parts of [[], [{ ...key, part: 1, bytes: Uint8Array.of(2, 2) }]]) {
    for (const [code, snapshots] of Object.entries({
      OUTDATED: others,
      CORRUPT: [...others, snapshot],
    })) {
      tables.write(0, { checkpoint: encodeCheckpoint({ number: 6, sum: 0, snapshots }) }).parts =
        parts
      await assert.rejects(readSnapshot(engine, snapshot), { code: `SETTEE_CLUSTER_${code}` })
    }
  }
})

for (const [number, successor, firsts, kept] of [
  [1500, 'next', [0, 1000, 1500], [5]],
  [1000, 'next', [0, 1000], [5]],
  [1000, 'lost', [0], [4, 5]],
] as const) {
  it(`rows before ${number} go in slices, unless the next checkpoint is lost: ${successor}`, async () => {
    const tables = new Tables().write(1600, { checkpoint: 'next' })
    const seen: number[] = []
    const engine = instantEngine(
      tables,
      (name) => name === 'dropBatches' && seen.push(tables.readLease(0).first),
    )
    await writeSnapshot(engine, { ...key, number: 4 }, Uint8Array.of(1))
    const snapshots = [await writeSnapshot(engine, key, Uint8Array.of(1))]
    await dropBefore(engine, { number, sum: 0, snapshots }, successor)
    assert.deepEqual([...seen, tables.readLease(0).first], firsts)
    assert.deepEqual(
      tables.parts.map((one) => one.number),
      kept,
    )
  })
}
