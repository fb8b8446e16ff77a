import assert from 'node:assert/strict'
import { test } from 'node:test'
import { struct, text } from '@settee/kit/internal/fields'
import { ByteWriter } from '@settee/wire/internal'
import { defineProtocol, exchange, isUnknownRequest, refusal, type Refusal } from './protocol.ts'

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
const oldRefusal = exchange('', text, struct({ code: text, message: text })).response

function transmit(from: typeof refusal, to: typeof refusal, sent: Refusal): Refusal {
  const writer = new ByteWriter()
  from.codec.encode(writer, sent)
  return to.codec.decode(writer.bytes(0), 0, writer.length) as Refusal
}

test('the details identify a refusal in any wording, and an old client ignores them', () => {
  const sent = { code, message: 'reworded', details: { isUnknownRequest: true } }
  assert.ok(isUnknownRequest(protocol.errorOf(transmit(refusal, refusal, sent))))
  assert.deepEqual(transmit(refusal, oldRefusal, sent), { code, message: 'reworded' })
})
