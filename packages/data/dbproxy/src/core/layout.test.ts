import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { periodOf, readArray, readKey } from './keys.ts'
import { compileRules } from './layout.ts'

const shards = ['a', 'b', 'c', 'd']
const rulesOf = (t: object): object => ({ name: 'shop', shards, tables: { t } })
const hashed = { key: 'k', type: 'integer', hash: shards }

test('the shard of a key is stable, because stored rows depend on it', () => {
  const integers = compileRules(rulesOf(hashed)).to.get('t')!
  const texts = compileRules(rulesOf({ ...hashed, type: 'text' })).to.get('t')!
  const keys = [0, 1, 2, 3, -1, 1e15, 2n ** 62n + 1n]
  assert.equal(keys.map((key) => integers.shardOf(key)).join(''), '0311131')
  assert.equal(
    ['', 'ann', 'ANN  ', 'bo', '\u4e2d'].map((key) => texts.shardOf(key)).join(''),
    '03311',
  )
})

test('a hash spreads ids evenly, also those whose low bits are all 0', () => {
  const table = compileRules(rulesOf(hashed)).to.get('t')!
  for (const step of [1n, 2n ** 22n]) {
    const counts = [0, 0, 0, 0]
    for (let id = 0n; id < 8000n; id++) counts[table.shardOf(id * step)!]!++
    assert.ok(Math.min(...counts) > 1850, counts.join())
  }
})

test('an integer is the same key however it is written', () => {
  const read = (value: unknown): unknown => readKey(value, { type: 'integer' })
  assert.deepEqual(['007', '+7', 7n, '-0'].map(read), [7, 7, 7, 0])
  assert.equal(read('9007199254740993'), 9_007_199_254_740_993n)
  for (const odd of ['7.0', '7x', '', 2 ** 53, 0.5]) assert.equal(read(odd), undefined)
})

test('timestamps are converted by the Gregorian calendar', async () => {
  const range = { min: new Date('1700-01-01Z'), max: new Date('2200-01-01Z'), noInvalidDate: true }
  const holds = fc.property(fc.date(range), (date) => {
    const us = readKey(date.toISOString(), { type: 'timestamptz' }) as number
    assert.equal(us, date.getTime() * 1000)
    assert.equal(periodOf(us, 'month'), (date.getUTCFullYear() - 1970) * 12 + date.getUTCMonth())
    assert.equal(periodOf(us, 'year'), date.getUTCFullYear() - 1970)
  })
  await fc.assert(holds, { seed: 1, numRuns: 2000 })
  assert.equal(readKey('1970-01-01 05:30+05:30', { type: 'timestamptz' }), 0)
  assert.equal(readKey('1970-01-01 00:00', { type: 'timestamptz' }), undefined)
})

test('a flat array is parsed, and any other array is unknown', () => {
  assert.deepEqual(readArray('{1,"a,\\"b",NULL,"NULL"}'), ['1', 'a,"b', null, 'NULL'])
  for (const odd of ['{{1},{2}}', '{a b}', '[1:1]={1}']) assert.equal(readArray(odd), undefined)
})

for (const [rule, words] of [
  [{ ...hashed, hash: ['a', 'x'] }, 'tables.t.hash[1] cannot be "x"; the choices are: a, b, c, d'],
  [{ ...hashed, kye: 'k' }, 'did you mean "key"?'],
  [{ ...hashed, everywhere: true }, 'exactly one of'],
  [{ key: 'k', with: 'other' }, 'must name a table'],
  [
    { key: 'k', type: 'integer', range: [{ shard: 'a' }, { below: 5, shard: 'b' }] },
    'must have ascending bounds',
  ],
  [{ key: 'k', type: 'text', list: { a: ['de'], b: ['DE'] } }, 'twice'],
  [{ ...hashed, from: { shard: 'a' } }, 'must move to shards that it is not on yet'],
] as const) {
  test(`wrong rules are refused: ${words}`, () => {
    assert.throws(
      () => compileRules(rulesOf(rule)),
      (error: Error) => error.message.includes(words),
    )
  })
}
