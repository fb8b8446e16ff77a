import assert from 'node:assert/strict'
import { test } from 'node:test'
import { struct, text } from '@settee/kit/internal/fields'
import { ByteWriter } from '@settee/wire/internal'
import type { ContentCodec } from '../content-codec.ts'
import { defineProtocol, exchange, hello, refusal } from './protocol.ts'

const code = 'X_REFUSED'
const errors = { [code]: { retryable: false, summary: '' } } as never
const protocol = defineProtocol({
  server: 'x',
  exchanges: {},
  maxFrameBytes: 1,
  windowBytes: 1,
  errors,
  codePrefix: 'X_',
})

function transmit<Value>(sent: Value, from: ContentCodec, to = from): Value {
  const writer = new ByteWriter()
  from.encode(writer, sent, Infinity)
  return to.decode(writer.bytes(0), 0, writer.length) as Value
}

test('the details identify a refusal in any wording', () => {
  const sent = { code, message: 'reworded', details: { cause: 'noModule' } }
  assert.deepEqual(protocol.errorOf(transmit(sent, refusal.codec)).details, sent.details)
})

test('a hello states the release after the fields that release 0.4.0 sends and reads', () => {
  const previous = exchange('hello', struct({ token: text, client: text }), text).request.codec
  const [current, fields] = [hello.request.codec, { token: 't', client: 'c' }]
  const sent = { ...fields, release: '0.5.0' }
  assert.deepEqual(transmit(sent, current), sent)
  assert.deepEqual(transmit(sent, current, previous), fields)
  assert.deepEqual(transmit(fields, previous, current), { ...fields, release: undefined })
})
