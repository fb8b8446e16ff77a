import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { parseWithLongNumbers } from './long-numbers.ts'

test('only long numbers outside of strings are converted', () => {
  const json = String.raw`{"a\"1e200": [1.5, -9007199254740993, "\\", 1e200], "__proto__": 1e-999}`
  assert.deepEqual(Object.entries(parseWithLongNumbers(json, String) as object), [
    ['a"1e200', [1.5, '-9007199254740993', '\\', '1e200']],
    ['__proto__', '1e-999'],
  ])
})

test('a long number is found wherever a value can begin', () => {
  const numbers = ['9007199254740993', '-0.12345678901234', '1e200', '-1.2345678901234E-100']
  for (const place of ['#', ' #', '[#]', '[1,#]', '[1,\r\n\t #]', '{"a":#}', '{"a" : #}']) {
    for (const number of numbers) {
      const expected: unknown = JSON.parse(place.replace('#', `"${number}"`))
      assert.deepEqual(parseWithLongNumbers(place.replace('#', number), String), expected)
    }
  }
})

test('it accepts and refuses the same texts as JSON.parse', () => {
  const unit = fc.constantFrom('12345678901234567', '1e200', ...'0 1 - . e " \\ , [ ]'.split(' '))
  const outcomeOf = (parse: () => unknown) => Promise.try(parse).catch((error: Error) => error.name)
  const property = fc.property(
    fc.oneof(fc.json(), fc.string({ unit, maxLength: 4 })),
    async (json) =>
      assert.deepEqual(
        await outcomeOf(() => parseWithLongNumbers(json, Number)),
        await outcomeOf(() => JSON.parse(json)),
      ),
  )
  return fc.assert(property, { seed: 1, numRuns: 2000 })
})

test('deep nesting does not overflow the stack', () => {
  let value = parseWithLongNumbers(`${'['.repeat(50_000)}1e200${']'.repeat(50_000)}`, String)
  while (Array.isArray(value)) value = value[0]
  assert.equal(value, '1e200')
})
