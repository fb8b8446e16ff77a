import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createMemoryJournal, createReplica } from '@settee/journal/internal'
import { createManualClock } from '@settee/kit'
import { seal } from './change-chain.ts'
import { ChangeMachine } from './change-machine.ts'
import { ReplicatedChangeLog } from './changes.ts'

const start = {
  by: 'ada',
  why: '夜\u001f\ufffd',
  module: 'tx',
  method: 'repair',
  request: { n: 1e21 },
  sentence: '',
}
const end = { sentence: 'repaired', before: '1', after: '2', undo: null }

/** Records changes concurrently, including one that the journal refuses. */
async function fill(machine: ChangeMachine, count: number, by = 'ada'): Promise<ChangeMachine> {
  const replica = createReplica({ journal: createMemoryJournal({ maxRecordBytes: 1000 }), machine })
  await replica.start()
  const log = new ReplicatedChangeLog(machine, replica, createManualClock())
  const names = Array<string>(count).fill(by).toSpliced(1, 0, 'x'.repeat(1000))
  await Promise.allSettled(
    names.map((name) => log.record({ ...start, by: name }, async () => ({ result: 0, end }))),
  )
  await replica.stop()
  return machine
}

function replay(lines: readonly string[]): ChangeMachine {
  const machine = new ChangeMachine()
  for (const line of lines) machine.apply(line)
  return machine
}

function restore(bytes: Uint8Array, maxChanges?: number): ChangeMachine {
  const machine = new ChangeMachine(maxChanges)
  machine.restore(bytes)
  return machine
}

function* alter(bytes: Uint8Array): Generator<Buffer> {
  for (const [at, byte] of bytes.entries()) {
    for (const mask of [1, 0x1f, 0x20, 0x80]) yield Buffer.from(bytes).fill(byte ^ mask, at, at + 1)
  }
}

test('each changed byte of each record is found at its link, and a snapshot does not hide it', async () => {
  const { lines } = (await fill(new ChangeMachine(), 2)).export()
  assert.partialDeepStrictEqual(replay(lines).chain, { linkCount: 4, break: null })
  for (const [index, line] of lines.entries()) {
    for (const bytes of alter(Buffer.from(line))) {
      const machine = replay(lines.with(index, bytes.toString()))
      assert.equal(machine.chain.break?.link, index + 1, bytes.toString())
      assert.deepEqual(restore(machine.snapshot()).chain, machine.chain)
    }
  }
})

test('the chain continues beyond the limit, and each changed byte of its snapshot is detected', async () => {
  const machine = await fill(await fill(new ChangeMachine(2), 3), 2)
  const copy = restore(machine.snapshot(), 2)
  assert.deepEqual([...copy.changes.keys()], [4, 5])
  assert.deepEqual(copy.changes, machine.changes)
  assert.equal(copy.doubt(machine.chain.head), undefined)
  assert.match(copy.doubt('1:00')!, /older than all/)
  for (const bytes of alter(machine.snapshot())) {
    assert.throws(() => assert.equal(restore(bytes, 2).doubt(), undefined), Error, bytes.toString())
  }
})

test('missing links are detected; a truncated or rewritten chain is detected only with a saved head', async () => {
  const machine = await fill(new ChangeMachine(), 2)
  const [{ lines }, { head }] = [machine.export(), machine.chain]
  assert.match(replay(lines.toSpliced(1, 1)).doubt()!, /link 2/)
  machine.load({ base: replay(lines.slice(0, 1)).head, lines: lines.slice(1) })
  assert.match(machine.doubt()!, /link 1/)
  const [cut, anew] = [replay(lines.slice(0, 3)), await fill(new ChangeMachine(), 2, 'eve')]
  assert.deepEqual([cut.doubt(), anew.doubt()], [undefined, undefined])
  assert.match(cut.doubt(head)!, /ends at link 3/)
  assert.match(anew.doubt(head)!, /rewritten/)
})

test('entries without hashes are sealed by the first link, and are refused after it', () => {
  const begin = JSON.stringify({ kind: 'begin', at: 1, start })
  function former(by: string): ChangeMachine {
    const machine = restore(Buffer.from(JSON.stringify([7, { id: 7, at: 1, ...start, by }])))
    machine.apply(begin)
    machine.apply(JSON.stringify({ kind: 'end', id: 8, end }))
    return machine
  }
  const [honest, forged] = [former('ada'), former('eve')]
  assert.equal(honest.changes.get(8)?.after, '2')
  const { line } = seal(honest.head, { kind: 'begin', id: 9, at: 2, start })
  for (const machine of [honest, forged]) machine.apply(line)
  assert.equal(restore(honest.snapshot()).doubt(), undefined)
  assert.match(forged.doubt()!, /link 4/)
  honest.apply(begin)
  assert.match(honest.doubt()!, /link 5/)
})

test('a valid link of a newer release is refused, not skipped', () => {
  const { line } = seal(new ChangeMachine().head, { kind: 'sign' })
  assert.throws(() => replay([line]), /newer release/)
})
