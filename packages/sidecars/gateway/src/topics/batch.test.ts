import assert from 'node:assert/strict'
import { test } from 'node:test'
import { flag, list, struct, uint } from '@settee/kit/internal/fields'
import { blankEnvelope, checkImported } from '@settee/mq/internal/relay'
import { envelope, toStrict } from '@settee/mq/internal/relay'
import { batchField, decode, encode } from './batch.ts'

test('odd messages cross unchanged, also from a gateway of 0.4.0', () => {
  const properties = Array.from({ length: 300 }, (_, i) => ({ name: `p${i}`, value: 'a\nb' }))
  const plain = { ...blankEnvelope, topic: 'orders', id: '1', body: Buffer.from('a') }
  const changes = [
    {},
    { tag: ' a|b ', keys: ['\t', '\u3000', 'k'.repeat(20_000)] },
    { properties },
    { body: Buffer.alloc(0) },
  ]
  const items = changes.map((one, i) => ({ next: i + 1, mark: 'm', message: { ...plain, ...one } }))
  const batch = { format: 1, topic: 'orders', expected: { serial: 0, next: 0, mark: '' }, items }
  const bytes = Buffer.from(encode(batchField, batch))
  assert.deepEqual(decode(batchField, bytes), batch)
  for (const { message } of items) checkImported(message)

  const replaced = items.map((item) => ({ ...item, message: toStrict(item.message) }))
  const originals = items.map(({ message }, index) => ({
    index,
    message: { ...message, body: Buffer.alloc(0) },
    hasBody: message.body.length > 0,
  }))
  const withOriginals = Buffer.concat([
    encode(batchField, { ...batch, items: replaced }),
    encode(list(struct({ index: uint, message: envelope, hasBody: flag })), originals),
  ])
  assert.deepEqual(decode(batchField, withOriginals), batch)
  assert.throws(() => checkImported({ ...plain, tag: 'a\u0002b' }), {
    code: 'SETTEE_MQ_BAD_OPTION',
  })
})
