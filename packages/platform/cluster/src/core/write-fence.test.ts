import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { instantEngine, Tables } from '../../test/support/core/tables.ts'
import type { CheckpointEngine } from './engine.ts'
import { fenceCheckpoints, findServerProblem, isLeaseHolder } from './write-fence.ts'
import type { FencedLease, WriteFence } from './write-fence.ts'

const fence: WriteFence = { leader: 'a', epoch: 3, last: 5 }
const lease: FencedLease = { leader: 'a', epoch: 3, last: 5, loss: '' }

it('a leader holds the lease in its later epochs too', () => {
  assert.equal(isLeaseHolder(fence, { ...lease, epoch: 4 }), true)
  assert.equal(isLeaseHolder(fence, { ...lease, leader: 'b' }), false)
  assert.equal(isLeaseHolder({ ...fence, leader: undefined }, { ...lease, leader: '' }), false)
})

it('a server may be ahead of the node, but must not lack commits', () => {
  for (const change of [{}, { epoch: 4 }, { last: 6 }, { leader: 'b' }])
    assert.equal(findServerProblem(fence, { ...lease, ...change }), undefined)
  for (const change of [{ epoch: 2 }, { last: 4 }, { loss: 'batch 6' }])
    assert.match(findServerProblem(fence, { ...lease, ...change })!, /lacks commits/)
})

it('nothing is written beside a journal that cannot be written', () => {
  assert.equal(findServerProblem({ ...fence, problem: 'no answer' }, lease), 'no answer')
})

describe('fenceCheckpoints', () => {
  const key = { stream: 'tx', number: 1, epoch: 1 }
  const writes: Record<string, (engine: CheckpointEngine) => Promise<void>> = {
    writePart: (engine) => engine.writePart(key, 1, Uint8Array.of(2)),
    dropSnapshots: (engine) => engine.dropSnapshots({ ...key, number: 2 }),
    dropBatches: (engine) => engine.dropBatches(3),
  }

  function createTables(change: Partial<Tables['lease']> = {}): Tables {
    const tables = new Tables().write(5, { leader: 'a', epoch: 3, ...change })
    tables.parts = [{ ...key, part: 0, bytes: Uint8Array.of(1) }]
    return tables
  }

  for (const [name, write] of Object.entries(writes)) {
    it(`${name} works after the leader has claimed a further epoch`, async () => {
      const tables = createTables({ epoch: 4 })
      await write(fenceCheckpoints(instantEngine(tables), () => fence))
      assert.notDeepEqual(tables, createTables({ epoch: 4 }))
    })

    it(`${name} changes nothing under another leader, or on an old primary`, async () => {
      for (const change of [{ leader: 'b', epoch: 4 }, { epoch: 2 }]) {
        const tables = createTables(change)
        const engine = fenceCheckpoints(instantEngine(tables), () => fence)
        await assert.rejects(write(engine), { code: 'SETTEE_CLUSTER_ENGINE_AWAY' })
        assert.deepEqual(tables, createTables(change))
      }
    })
  }

  it('does not take a batch that follows the read of the lease for a lost one', async () => {
    let current = fence
    const engine = instantEngine(createTables(), () => (current = { ...fence, last: 6 }))
    await fenceCheckpoints(engine, () => current).dropBatches(3)
  })

  it('lets a follower read', async () => {
    const engine = fenceCheckpoints(instantEngine(createTables({ leader: 'b' })), () => fence)
    assert.deepEqual(await engine.readPart(key, 0), Uint8Array.of(1))
    assert.deepEqual(await engine.read(0, 2), createTables().batches.slice(1, 3))
  })
})
