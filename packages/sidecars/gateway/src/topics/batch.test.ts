import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatVersion, struct, text } from '@settee/kit/internal/fields'
import { blankEnvelope, checkEnvelope, checkImported } from '@settee/mq/internal/relay'
import { position, transferItems } from '@settee/mq/internal/relay'
import { batchField, decode, encode } from './batch.ts'

test('odd messages cross unchanged, and in a form that release 0.3.0 accepts', () => {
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

  const format = formatVersion('a batch', 1)
  const old = decode(
    struct({ format, topic: text, expected: position, items: transferItems }),
    bytes,
  )
  for (const { message } of old.items) checkEnvelope(message!)
  assert.deepEqual(
    old.items.map(({ message }) => message!.tag),
    ['', '_a_b_', '', ''],
  )
  assert.throws(() => checkImported({ ...plain, tag: 'a\u0002b' }), {
    code: 'SETTEE_MQ_BAD_OPTION',
  })
})
