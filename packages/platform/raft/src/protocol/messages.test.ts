import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isSetteeError } from '@settee/kit'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import * as fc from 'fast-check'
import type { Message, MessageBody } from '../core/types.ts'
import { readMessage, writeMessage } from './messages.ts'

function encode(term: number, body: MessageBody): Buffer {
  const writer = new ByteWriter()
  writeMessage(writer, { from: 'a', to: 'b', term, body })
  return writer.bytes()
}

const decode = (bytes: Uint8Array): Message => readMessage(new ByteReader(bytes), 'a', 'b')
const record = <Value>(model: { [Key in keyof Value]: fc.Arbitrary<Value[Key]> }) =>
  fc.record(model, { noNullPrototype: true }) as fc.Arbitrary<Value>
const of = fc.constantFrom
const index = fc.maxSafeNat()
const text = fc.string({ unit: 'grapheme', maxLength: 3 })
const ids = fc.array(text, { maxLength: 2 })
const members = fc.array(record({ id: text, address: text, priority: fc.integer() }), {
  maxLength: 2,
})
const configuration = record({ members, voters: ids, oldVoters: ids, learners: ids })
const entry = record({
  term: index,
  data: fc.uint8Array().map((data) => Buffer.from(data)),
  configuration: fc.option(configuration, { nil: undefined, freq: 2 }),
})
const body: fc.Arbitrary<MessageBody> = fc.oneof(
  record({
    type: of('append'),
    previousIndex: fc.integer({ min: 0, max: 2 ** 52 }),
    previousTerm: index,
    commitIndex: index,
    entries: fc.array(entry, { maxLength: 3 }),
  }).map((append) => ({
    ...append,
    entries: append.entries.map((one, i) => ({ ...one, index: append.previousIndex + 1 + i })),
  })),
  record({ type: of('appended', 'commit'), index }),
  record({ type: of('appendRefused'), index, hintIndex: index, hintTerm: index }),
  record({
    type: of('heartbeat'),
    round: index,
    matchIndex: index,
    commitIndex: index,
    isLast: fc.boolean(),
  }),
  record({ type: of('heartbeatAck'), round: index }),
  record({ type: of('wake', 'timeoutNow', 'resigned') }),
  record({ type: of('snapshotOffer'), snapshot: record({ index, term: index, configuration }) }),
  record({
    type: of('requestVote'),
    kind: of('pre-vote', 'vote', 'transfer'),
    lastIndex: index,
    lastTerm: index,
  }),
  record({ type: of('vote'), isPreVote: fc.boolean(), isGranted: fc.boolean() }),
  record({ type: of('read'), id: index, mode: of('quorum', 'lease') }),
  record({ type: of('readConfirmed'), id: index, index }),
)

test('a message survives encoding, and is refused if it is cut or extended', async () => {
  const property = fc.property(index, body, fc.nat(), (term, value, cutAt) => {
    const bytes = encode(term, value)
    assert.deepEqual(decode(bytes), { from: 'a', to: 'b', term, body: value })
    assert.throws(() => decode(bytes.subarray(0, cutAt % bytes.length)), {
      code: 'SETTEE_WIRE_TRUNCATED',
    })
    assert.throws(() => decode(Buffer.concat([bytes, Buffer.of(0)])), {
      code: 'SETTEE_WIRE_BAD_FRAME',
    })
  })
  await fc.assert(property, { seed: 1, numRuns: 300 })
})

test('a changed byte gives another message or a typed error', async () => {
  const property = fc.property(
    body,
    fc.nat(),
    fc.integer({ min: 1, max: 255 }),
    (value, at, mask) => {
      const bytes = encode(1, value)
      bytes[at % bytes.length]! ^= mask
      let message: Message
      try {
        message = decode(bytes)
      } catch (error) {
        return isSetteeError(error)
      }
      assert.notDeepEqual(message, { from: 'a', to: 'b', term: 1, body: value })
      return true
    },
  )
  await fc.assert(property, { seed: 1, numRuns: 300 })
})

test('the bytes of version 1 stay the same', () => {
  const [n1, n2, n3] = ['0000000000000001', '0000000000000002', '0000000000000003']
  const entries = [{ index: 2, term: 3, data: Buffer.from('hi'), configuration: undefined }]
  const one = {
    members: [{ id: 'a', address: 'h', priority: 3 }],
    voters: ['a'],
    oldVoters: [],
    learners: [],
  }
  const recorded: [MessageBody, string][] = [
    [
      { type: 'append', previousIndex: 1, previousTerm: 2, commitIndex: 3, entries },
      `00 ${n1} ${n2} ${n3} 00000001 ${n2} 0000000e 80000002 ${n3} 6869`,
    ],
    [{ type: 'appended', index: 2 ** 53 - 1 }, '01 001fffffffffffff'],
    [{ type: 'appendRefused', index: 1, hintIndex: 2, hintTerm: 3 }, `02 ${n1} ${n2} ${n3}`],
    [{ type: 'commit', index: 1 }, `03 ${n1}`],
    [
      { type: 'heartbeat', round: 1, matchIndex: 2, commitIndex: 3, isLast: true },
      `04 ${n1} ${n2} ${n3} 01`,
    ],
    [{ type: 'heartbeatAck', round: 1 }, `05 ${n1}`],
    [{ type: 'wake' }, '06'],
    [
      { type: 'snapshotOffer', snapshot: { index: 1, term: 2, configuration: one } },
      `07 ${n1} ${n2} 0001 000161 000168 ${n3} 0001 000161 0000 0000`,
    ],
    [{ type: 'requestVote', kind: 'pre-vote', lastIndex: 1, lastTerm: 2 }, `08 00 ${n1} ${n2}`],
    [{ type: 'requestVote', kind: 'transfer', lastIndex: 1, lastTerm: 2 }, `08 02 ${n1} ${n2}`],
    [{ type: 'vote', isPreVote: true, isGranted: false }, '09 01 00'],
    [{ type: 'timeoutNow' }, '0a'],
    [{ type: 'resigned' }, '0b'],
    [{ type: 'read', id: 1, mode: 'lease' }, `0c ${n1} 01`],
    [{ type: 'readConfirmed', id: 1, index: 2 }, `0d ${n1} ${n2}`],
  ]
  for (const [value, fields] of recorded) {
    const hex = `0000000000000009${fields.replaceAll(' ', '')}`
    assert.equal(encode(9, value).toString('hex'), hex)
    assert.deepEqual(decode(Buffer.from(hex, 'hex')).body, value)
  }
})
