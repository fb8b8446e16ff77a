/** The request for a confirm or cancel, and the incidents about those that fail. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createManualClock, Span } from '@settee/kit'
import { FailingActions } from './failing-actions.ts'
import { decodePhaseTwo, encodePhaseTwo } from './phase-two.ts'

const request = {
  phase: 'cancel',
  service: 'bank.Account:1.0',
  method: 'charge',
  key: 'a'.repeat(32),
  caller: 'order',
  span: undefined,
  from: 'shop',
  isGuess: false,
} as const

test('a request carries its position in the trace, but no baggage', () => {
  const span = new Span('abc', '0.1', { baggage: 'user=ada&' })
  const body = encodePhaseTwo({ ...request, span })
  assert.doesNotMatch(body.toString(), /ada/)
  assert.deepEqual(decodePhaseTwo(body), { ...request, span: new Span('abc', '0.1') })
})

test('a malformed or newer request is refused', () => {
  const decode = (fields: object) => () =>
    decodePhaseTwo(Buffer.from(JSON.stringify({ version: 1, ...request, ...fields })))
  const code = 'SETTEE_GATEWAY_BAD_MESSAGE'
  for (const fields of [
    { phase: 'try' },
    { key: 'x' },
    { service: 1 },
    { caller: 'a\nb' },
    { from: undefined },
  ]) {
    assert.throws(decode(fields), { code })
  }
  for (const text of ['', 'null', '{'])
    assert.throws(() => decodePhaseTwo(Buffer.from(text)), { code })
  assert.throws(decode({ version: 2 }), { code: 'SETTEE_FORMAT_NEWER' })
})

test('a failure is an incident after a minute, until it succeeds or is no longer repeated', () => {
  const clock = createManualClock()
  const failing = new FailingActions('out', clock)
  const list = () => failing.incidents().map(({ kind, values }) => `${kind} ${values['count']}`)
  const other = { ...request, key: 'b'.repeat(32) }
  for (const one of [request, other]) failing.record('bank', one, 'SETTEE_GATEWAY_LINK_DOWN')
  assert.deepEqual(list(), [])
  clock.advance(60_000)
  failing.record('bank', request, 'SETTEE_GATEWAY_LINK_DOWN')
  assert.deepEqual(list(), ['importedActionFailing 2'])
  failing.record('bank', other, '')
  assert.deepEqual(list(), ['importedActionFailing 1'])
  clock.advance(600_001)
  assert.deepEqual(list(), [])
})
