import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createSeededRandom } from '@settee/kit'
import type { StubOf } from './stub-page.ts'
import { Stubs } from './stubs.ts'

const jobs = [{ name: 'a@1' }, { name: 'a@2' }]
type Job = (typeof jobs)[number]

it('stubs are found by id, name, order and due time, while pages split and merge', () => {
  const random = createSeededRandom(1)
  const stubs = new Stubs<Job>()
  const model = new Map<number, StubOf<Job>>()
  const toggle = (id: number, addShare: number): void => {
    const stub = model.get(id)
    if (stub === undefined && random.float() < addShare) {
      const row = { write: 2 ** 51 + id, checksum: random.u32() }
      model.set(id, { job: jobs[id % 2]!, id, dueAt: random.below(1000), ...row })
      stubs.add(model.get(id)!, `a@/${id}`)
    } else if (stub !== undefined && random.float() >= addShare) {
      model.delete(id)
      stubs.remove(stub)
    }
  }
  for (let id = 1; id < 3000; id++) toggle(id, 0.6)
  for (const addShare of [0.95, 0.05, 0.5]) {
    for (let i = 0; i < 9000; i++) toggle(1 + random.below(3000), addShare)
    assert.equal(stubs.size, model.size)
    for (let id = 1; id <= 3000; id++) {
      assert.deepEqual(stubs.find(`a@/${id}`), model.get(id))
      assert.deepEqual(stubs.get(jobs[id % 2]!, id), model.get(id))
    }
    const even = [...model.values()].filter(({ id }) => id % 2 === 0 && id > 700)
    even.sort((one, other) => one.id - other.id)
    assert.deepEqual(stubs.tableOf(jobs[0]!).list(700, 300), even.slice(0, 300))
    assert.equal(stubs.tableOf(jobs[0]!).countAfter(700), even.length)
  }
  const due = new Set<number>()
  for (const now of [0, 300, 999]) {
    for (const table of stubs.tables.values())
      while (table.nextAt <= now) for (const id of table.takeDue(now)) due.add(id)
    const expected = model.values().filter(({ dueAt }) => dueAt <= now)
    assert.deepEqual(due, new Set(expected.map(({ id }) => id)))
  }
  for (const stub of model.values()) stubs.remove(stub)
  assert.deepEqual([stubs.size, stubs.tables.size, stubs.find('a@/2')], [0, 0, undefined])
})

it('an early due time survives when its page takes in later ones', () => {
  const [stubs, job] = [new Stubs<Job>(), jobs[0]!]
  const all = Array.from({ length: 3000 }, (_, i) => ({
    job,
    id: i + 1,
    dueAt: i,
    write: 1,
    checksum: 1,
  }))
  for (const stub of all) stubs.add(stub, `a@/${stub.id}`)
  for (const stub of all) if (stub.id % 100 !== 1) stubs.remove(stub)
  assert.deepEqual([...stubs.tableOf(job).takeDue(0)], [1])
})
