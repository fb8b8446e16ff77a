import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatBody } from './body-text.ts'

test('formatting a body does not change its values', () => {
  const cases = [
    ['{"id":9007199254740993, "id":1.10}', '{\n  "id": 9007199254740993,\n  "id": 1.10\n}'],
    ['["a, \\"b\\": {",[]]', '[\n  "a, \\"b\\": {",\n  []\n]'],
    ['{"cut": [1,', '{"cut": [1,'],
  ] as const
  for (const [body, shown] of cases) assert.equal(formatBody({ body, encoding: 'text' }), shown)
  assert.equal(formatBody({ body: '00ff10', encoding: 'hex' }), '00ff 10')
  const deep = '['.repeat(2000) + ']'.repeat(2000)
  assert.ok(formatBody({ body: deep, encoding: 'text' }).length < 2 * deep.length)
})
