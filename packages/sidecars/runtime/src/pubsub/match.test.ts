import assert from 'node:assert/strict'
import { test } from 'node:test'
import { toQueueName } from '@settee/access/internal'
import { toStoredTopic } from '@settee/mq/internal'
import * as fc from 'fast-check'
import { parseExactly, parseMatch } from './match.ts'

test('rules are evaluated as in CEL', () => {
  const event = parseExactly(
    `{"type":"it's","data":{"sum":1.5,"id":9007199254740993,"isVip":true,"note":null}}`,
  )
  for (const [rule, expected] of [
    [`event.type == "it's" && event.type == 'it\\'s'`, true],
    ['event.data.sum > 1 && event.data.sum <= 1.5 && -2 < event.data.sum', true],
    ['event.data.id == 9007199254740992', false],
    ['event.data.id > 9007199254740992', true],
    ['true || false && false', true],
    ['(true || false) && !event.data.isVip', false],
    ['event.data.note == null && event.type != 1', true],
    ['has(event.data.none) || has(event.data.constructor)', false],
    ['event.data.none != 1', undefined],
    ['event.type < 1', undefined],
    ['event.data.none == 1 || event.data.isVip', true],
    ['event.data.none == 1 && false', false],
  ] as const)
    assert.equal(parseMatch(rule)(event), expected, rule)
})

test('other CEL is refused by name', () => {
  for (const [rule, part] of [
    ['int(event.data.sum) > 1', 'int'],
    ['event.type.startsWith("a")', 'event.type.startsWith'],
    ['event.type in ["a"]', 'in'],
    ['event.data.sum + 1 > 2', '+'],
    ['event.type = "a"', '='],
    ['event.type == "a', '"'],
    ['(event.type == "a"', 'its end'],
  ] as const) {
    assert.throws(
      () => parseMatch(rule),
      ({ message }: Error) => message.includes(`not supported at ${part};`),
    )
  }
})

test("a topic's name in the queue can be decoded again", async () => {
  const unit = fc.constantFrom(...'%2EeD./ é😀_-'.match(/./gu)!)
  const property = fc.property(fc.string({ unit }), (name) => {
    const encoded = toQueueName(name)
    assert.match(encoded, /^[\w%|-]*$/)
    assert.equal(encoded.replaceAll(/(?:%[\dA-F]{2})+/g, decodeURIComponent), name)
  })
  await fc.assert(property, { seed: 1, numRuns: 300 })
  assert.equal(toQueueName('%DLQ%accounts'), '%DLQ%accounts')
})

test('the SDK and the runtime store a topic with a dot under the same name', async () => {
  const piece = fc.string({ unit: fc.constantFrom('a', '.', '%', '2E', '25', '|') })
  const property = fc.property(
    piece,
    piece,
    (start, end) => toStoredTopic(`${start}.${end}`) === toQueueName(`${start}.${end}`),
  )
  await fc.assert(property, { seed: 1 })
})
