import assert from 'node:assert/strict'
import { it } from 'node:test'
import { defineSaga } from '../client/define.ts'
import { checkSaga } from './check.ts'

it('a step that can be compensated belongs before the pivot, with what it reads', () => {
  const { graph } = defineSaga('pay')
    .step('wire', { kind: 'pivot', run() {} })
    .step('price', { kind: 'query', run: () => 1 })
    .step('hold', { run: ({ price }) => price, compensate() {} })
  assert.deepEqual(
    checkSaga(graph).map(({ rule, betterOrder }) => [rule, betterOrder]),
    [['compensable-after-pivot', ['price', 'hold', 'wire']]],
  )
})
