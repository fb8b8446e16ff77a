import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { splitJsonArray, splitJsonObject } from './json.ts'

test('the parts of any array or object are its elements or fields', async () => {
  const property = fc.property(
    fc.dictionary(fc.string(), fc.jsonValue()),
    fc.nat(2),
    (object, indent) => {
      const write = (value: unknown) => JSON.stringify(value, null, indent)
      const compact = (text: string) => JSON.stringify(JSON.parse(text))
      const expected = Object.values(object).map((value) => JSON.stringify(value))
      assert.deepEqual(splitJsonArray(write(Object.values(object)))!.map(compact), expected)
      const fields = splitJsonObject(write(object))!
      assert.deepEqual([...fields.keys()], Object.keys(object))
      assert.deepEqual([...fields.values()].map(compact), expected)
    },
  )
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

test('numbers keep their digits, and another kind of value is not split', () => {
  assert.deepEqual(splitJsonArray(' [9007199254740993, {"a": 1.10}] '), [
    '9007199254740993',
    '{"a": 1.10}',
  ])
  assert.equal(splitJsonArray('{}'), undefined)
  assert.equal(splitJsonObject('"{}"'), undefined)
})
