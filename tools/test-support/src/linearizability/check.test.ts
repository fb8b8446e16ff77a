import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createSeededRandom } from '@settee/kit'
import { checkLinearizability, type Model } from './check.ts'
import { registerModel } from './registers.ts'
import { generateHistory, parseHistory, testChecker } from './self-test.ts'

it('the verdict is right for known histories, and equals that of brute force', () => {
  const { goodCount, badCount } = testChecker(1500)
  assert.ok(goodCount > 300 && badCount > 300, `${goodCount} good, ${badCount} bad`)
})

it('a long history with unknown outcomes is accepted', () => {
  const history = generateHistory(createSeededRandom(2), 400, 1e6)
  assert.equal(checkLinearizability(registerModel, history).explanation, '')
})

it('a counterexample shows the valid order and the operation that cannot follow', () => {
  const { explanation } = checkLinearizability(registerModel, parseHistory('0-1 x=1, 2-3 x:null'))
  assert.deepEqual(explanation.split('\n'), [
    '"x" is not linearizable. The longest valid order has 1 of 2 answered operations, and ends with:',
    "  [0, 1] c0: { type: 'write', key: 'x', value: 1 } returns true",
    'The state is then 1. One of these must be the next answered operation:',
    "  [2, 3] c1: { type: 'read', key: 'x' } returns null; the model returns 1",
  ])
})

it('a search that reaches its limit is undecided, even if a later key passes', () => {
  const history = parseHistory('0-9 x=1, 0-9 x=2, 0-9 x=3, 10-11 x:1, 0-1 y=1')
  assert.equal(checkLinearizability(registerModel, history, { maxSteps: 3 }).kind, 'undecided')
  assert.equal(checkLinearizability(registerModel, history).kind, 'linearizable')
})

it('a model may have structured states', () => {
  const queue: Model<readonly number[], number | 'take', number | undefined> = {
    initial: [],
    apply: (items, input) =>
      input === 'take' ? [items.slice(1), items[0]] : [[...items, input], undefined],
  }
  const check = (secondStart: number): string =>
    checkLinearizability(queue, [
      { client: 'a', input: 1, start: 0, response: { end: 2, output: undefined } },
      { client: 'b', input: 2, start: secondStart, response: { end: 4, output: undefined } },
      { client: 'c', input: 'take', start: 5, response: { end: 6, output: 2 } },
    ]).kind
  assert.deepEqual([check(1), check(3)], ['linearizable', 'not-linearizable'])
})

it('an operation that ends before it starts is refused', () => {
  assert.throws(() => checkLinearizability(registerModel, parseHistory('2-1 x=1')), RangeError)
})
