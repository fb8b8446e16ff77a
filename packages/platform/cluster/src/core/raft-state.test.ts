import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { instantEngine, Tables } from '../../test/support/core/tables.ts'
import { createLocalLog, pieceBytes, RaftEngine } from '../server/raft/raft-engine.ts'
import type { Engine, LeaseView } from './engine.ts'
import { RaftState, type Command } from './raft-state.ts'
import { nextBatch } from './reading.ts'

const fence = { epoch: 0, leader: '' }
const key = (number: number) => ({ stream: 'a', number, epoch: 0 })
/** Each call gets a view that may be outdated, as a command that takes effect late does. */
const calls: readonly ((engine: Engine, view: LeaseView, last: number) => Promise<unknown>)[] = [
  (engine, view) => engine.claim(view, `n${view.last}`, 'address'),
  (engine, view, last) =>
    engine.append(view, nextBatch({ number: last, sum: 0 }, Uint8Array.of(1))),
  (engine, view) => engine.beat(view, view.last, `checkpoint ${view.first}`),
  (engine, view) => engine.resign(view),
  (engine, view) => engine.reportLoss(view.history, 'loss'),
  (engine, view) => engine.acceptLoss(view.history),
  (engine, view) => engine.dropBatches(view.last),
]

test('any calls have the same results as on the tables of a database', async () => {
  const step = fc.tuple(fc.constantFrom(...calls), fc.nat(3))
  const property = fc.property(fc.array(step, { size: 'medium' }), async (steps) => {
    const [tables, state] = [new Tables(), new RaftState()]
    const [model, engine] = [instantEngine(tables), new RaftEngine(createLocalLog(state))]
    const views = [tables.readLease(0)]
    for (const [call, age] of steps) {
      const [view, { last }] = [views.at(-age) ?? views.at(-1)!, views.at(-1)!]
      assert.equal(await call(engine, view, last), await call(model, view, last))
      assert.ok(state.restore([...state.capture()]))
      assert.deepEqual(state.readLease(view.last), tables.readLease(view.last))
      views.push(tables.readLease(0))
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 40 })
})

async function splitLargeBatch() {
  const batch = nextBatch({ number: 0, sum: 0 }, new Uint8Array(2 * pieceBytes + 1).fill(7))
  const pieces: Command[] = []
  const submit = async (command: Command) => pieces.push(command) > 0
  await new RaftEngine({ ...createLocalLog(new RaftState()), submit }).append(fence, batch)
  return { batch, pieces: pieces as [Command, Command, Command] }
}

test('a large batch exists after its last piece, across a snapshot and repeated pieces', async () => {
  const { batch, pieces } = await splitLargeBatch()
  const [state, copy] = [new RaftState(), new RaftState()]
  assert.equal(state.apply(pieces[1]), false)
  for (const piece of [pieces[0], pieces[1], pieces[0]]) assert.ok(state.apply(piece))
  const captured = state.capture()
  assert.ok(state.apply(pieces[2]))
  copy.restore(captured)
  assert.equal(copy.readLease(0).last, 0)
  for (const piece of [pieces[2], pieces[1]]) assert.ok(copy.apply(piece))
  for (const one of [state, copy]) assert.deepEqual(one.read(0, 9), [batch])
})

test('a claim between two pieces discards the batch', async () => {
  const [{ pieces }, state] = [await splitLargeBatch(), new RaftState()]
  for (const piece of pieces.slice(0, 2)) state.apply(piece)
  state.apply({ op: 'claim', fence, beat: 0, leader: 'next', address: '' })
  assert.equal(state.apply(pieces[2]), false)
  assert.deepEqual(
    [...state.capture()].map(({ op }) => op),
    ['batch', 'head'],
  )
})

test('only the older snapshots of the named stream are dropped', () => {
  const state = new RaftState()
  const keys = [key(1), key(2), { ...key(1), stream: 'b' }]
  for (const one of keys) state.apply({ op: 'writePart', ...one, part: 0, bytes: Uint8Array.of(1) })
  state.apply({ op: 'dropSnapshots', stream: 'a', before: 2 })
  assert.deepEqual(
    keys.map((one) => state.readPart(one, 0)?.length),
    [undefined, 1, 1],
  )
})

test('a journal opens when all founders are ready, and never with half a backup', () => {
  const ready = (state: RaftState, name: string) =>
    state.apply({ op: 'ready', name, founders: ['a', 'b'], secret: name }) && state.isOpen
  const empty = new RaftState()
  assert.deepEqual([ready(empty, 'a'), ready(empty, 'a'), ready(empty, 'b')], [false, false, true])
  assert.equal(empty.apply({ op: 'reserve', secret: 'backup' }), false)

  const restored = new RaftState()
  assert.ok(restored.apply({ op: 'reserve', secret: 'backup' }))
  assert.deepEqual([ready(restored, 'a'), ready(restored, 'b')], [false, false])
  restored.apply({ op: 'beat', fence, acknowledged: 0, checkpoint: '{}' })
  assert.deepEqual([ready(restored, 'a'), restored.secret], [true, 'backup'])
})

function append(state: RaftState, number: number, sum: number, sizeBytes = 1): boolean {
  const bytes = new Uint8Array(sizeBytes)
  return state.apply({ op: 'append', fence, offset: 0, sizeBytes, number, sum, bytes })
}

test('a batch may be repeated, but not replaced, and may not leave a gap', () => {
  const state = new RaftState()
  assert.equal(append(state, 1, 7), true)
  assert.equal(append(state, 1, 7), true)
  assert.equal(append(state, 1, 8), false)
  assert.equal(append(state, 3, 7), false)
  assert.equal(state.apply({ op: 'beat', fence, acknowledged: 2 }), false)
  assert.equal(state.readLease(0).last, 1)
})

test('a read ends at the requested batch, after 2,000 batches, or after 2 MiB', () => {
  const [small, large] = [new RaftState(), new RaftState()]
  for (let number = 1; number <= 2001; number++) append(small, number, number)
  for (let number = 1; number <= 3; number++) append(large, number, number, 2 ** 20)
  assert.equal(small.read(2, 5).length, 3)
  assert.equal(small.read(0, 2001).length, 2000)
  assert.equal(large.read(0, 3).length, 2)
})

test('a loss is reported once and accepted once, and only in the current history', () => {
  const state = new RaftState()
  assert.equal(state.apply({ op: 'acceptLoss', history: 0 }), false)
  assert.equal(state.apply({ op: 'reportLoss', history: 0, loss: 'first' }), true)
  assert.equal(state.apply({ op: 'reportLoss', history: 0, loss: 'second' }), false)
  assert.equal(state.apply({ op: 'acceptLoss', history: 1 }), false)
  assert.equal(state.lease.loss, 'first')
  assert.equal(state.apply({ op: 'acceptLoss', history: 0 }), true)
  assert.equal(state.apply({ op: 'reportLoss', history: 0, loss: 'late' }), false)
  assert.partialDeepStrictEqual(state.lease, { history: 1, loss: '' })
})

test('a Raft snapshot has the parts of checkpoints, and is refused without its last item', () => {
  const [state, copy] = [new RaftState(), new RaftState()]
  state.apply({ op: 'writePart', ...key(1), part: 0, bytes: Uint8Array.of(1) })
  assert.equal(copy.restore([...state.capture()].slice(0, -1)), false)
  assert.equal(copy.restore(state.capture()), true)
  assert.deepEqual(copy.readPart(key(1), 0), Uint8Array.of(1))
})
