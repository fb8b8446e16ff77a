import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SetteeError } from '@settee/kit/internal'
import type { Kind } from '../server/kind.ts'
import { parseJsonOption } from './parse-json.ts'

const kind = { badOption: (message: string) => new SetteeError('BAD', false, message) } as Kind
const parse = (text: string) => parseJsonOption(kind, 'input', text)
const nest = (depth: number) => `${'['.repeat(depth)}1e200${']'.repeat(depth)}`

it('deep nesting is refused as such, and not as invalid JSON', () => {
  assert.ok(Array.isArray(parse(nest(1000))))
  for (const text of [nest(1001), nest(20_000), `~${nest(20_000)}`])
    assert.throws(() => parse(text), /nested more than 1000 levels/)
  assert.throws(() => parse(nest(3).slice(1)), /not valid JSON/)
})

it('no number is rounded', () => {
  assert.deepEqual(parse('[1.10, 9007199254740993]'), [1.1, 9_007_199_254_740_993n])
  for (const text of ['0.12345678901234567890', '1e999'])
    assert.throws(() => parse(text), /more digits/)
})

it('a mistake is named with its position, and without the text', () => {
  for (const [text, mistake] of [
    ["{by: 'ada'}", 'line 1, column 2: keys and strings need double quotes'],
    ['{\n"by": "ada",}', 'line 2, column 13: a key in double quotes is expected'],
    ['~[1 2]', 'line 1, column 5: a comma is expected'],
  ] as const)
    assert.throws(() => parse(text), { message: `the input is not valid JSON at ${mistake}` })
})
