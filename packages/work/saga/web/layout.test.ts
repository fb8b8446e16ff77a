import assert from 'node:assert/strict'
import { it } from 'node:test'
import * as fc from 'fast-check'
import type { StateView } from '../src/api.ts'
import { layOut } from './layout.ts'
import { progressOf } from './progress.ts'

function stateOf(name: string, targets: readonly string[] = [], flow = ''): StateView {
  const ways = targets.map((to) => ({ to, label: '', isCatch: false }))
  return { flow, name, type: 'choice', marks: [], event: '', undo: '', writes: [], ways }
}

it('in any graph, states do not overlap and every transition has an arrow', async () => {
  const graphs = fc.array(fc.array(fc.nat(9), { maxLength: 3 }), { minLength: 1, maxLength: 10 })
  const property = fc.property(graphs, (all) => {
    const states = all.map((targets, i) => stateOf(String(i), targets.map(String)))
    const { boxes, arrows, width, height } = layOut([
      ...states,
      stateOf('a', ['a'], '1[0]/'),
      stateOf('b', [], '1[1]/'),
    ])
    assert.equal(arrows.length, all.flat().filter((to) => to < all.length).length)
    for (const { path } of arrows) assert.match(path, /^M[\d. ]+V[\d. CHVv]+$/)
    for (const [i, one] of boxes.entries()) {
      assert.ok(
        one.x >= one.width / 2 && one.x + one.width / 2 <= width && one.y + one.height <= height,
      )
      for (const other of boxes.slice(i + 1))
        assert.ok(
          other.y > one.y + one.height || 2 * Math.abs(one.x - other.x) > one.width + other.width,
        )
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 300 })
})

it('a loop shows its failed iteration, and a cycle shows its last visit', () => {
  const statusAfter = (...steps: string[]) => {
    const kinds = ['end.failed', 'end.succeeded']
    const entries = steps.map((step, at) => ({
      at,
      kind: kinds[at]!,
      step,
      state: 'each[0]/pay',
      name: '',
      why: '',
      result: '',
    }))
    const states = [{ ...stateOf('each'), type: 'loop' }, stateOf('pay', [], 'each[0]/')]
    return progressOf(states, entries).visits.get('each[0]/pay')?.status
  }
  assert.equal(statusAfter('each[0]/pay', 'each[1]/pay'), 'failed')
  assert.equal(statusAfter('each[0]/pay', 'each[0]/pay#2'), 'succeeded')
})
