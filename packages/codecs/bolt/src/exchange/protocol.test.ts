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

function transmit<Value>({ codec }: { readonly codec: ContentCodec }, sent: Value): Value {
  const writer = new ByteWriter()
  codec.encode(writer, sent, Infinity)
  return codec.decode(writer.bytes(0), 0, writer.length) as Value
}

test('the details identify a refusal in any wording', () => {
  const sent = { code, message: 'reworded', details: { cause: 'noModule' } }
  assert.deepEqual(protocol.errorOf(transmit(refusal, sent)).details, sent.details)
})

test('a hello states the release after the fields that release 0.4.0 sends and reads', () => {
  const previous = exchange('hello', struct({ token: text, client: text }), text).request.codec
  const [current, fields] = [hello.request.codec, { token: 't', client: 'c' }]
  const sent = { ...fields, release: '0.5.0' }
  assert.deepEqual(transmit(hello.request, sent), sent)
  assert.deepEqual(transmit({ codec: { ...previous, encode: current.encode } }, sent), fields)
  assert.deepEqual(transmit({ codec: { ...current, encode: previous.encode } }, fields), {
    ...fields,
    release: undefined,
  })
})
