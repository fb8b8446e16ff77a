import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isSetteeError, Secret, Span, writeTrace } from '@settee/kit'
import { latestTime, type Envelope } from '@settee/mq/internal/protocol'
import { blankEnvelope } from '@settee/test-support/queue'
import * as fc from 'fast-check'
import { toEnvelope, toMessage } from './mapping.ts'
import { calls, messageQueue, retryPolicy, systemProperties, wireMessage } from './messages.ts'
import { formatDateTime, isSigned, sign } from './signature.ts'

const text = fc.string({ unit: 'grapheme', maxLength: 200, size: 'max' })
const time = fc.integer({ min: 0, max: latestTime })
const span = new Span('0ad1348f1403169275002100356696', '0.1', { isSampled: true })
const trace = Object.entries(writeTrace({ span, baggage: { user: 'ada' } }, 'message')).map(
  ([name, value]) => ({ name, value }),
)

test('an envelope round-trips through a RocketMQ message, with its trace separate from its properties', async () => {
  const parts = fc.record({
    topic: text,
    id: text,
    tag: text,
    orderKey: text,
    xid: text,
    originTopic: text,
    keys: fc.array(text, { maxLength: 3 }),
    properties: fc.array(
      text.map((value) => ({ name: 'own', value })),
      { maxLength: 3 },
    ),
    deliverAt: time,
    bornAt: time,
    isGzip: fc.boolean(),
    body: fc.uint8Array().map((bytes) => Buffer.from(bytes)),
  })
  const roundTrip = fc.property(parts, (some) => {
    const envelope: Envelope = { ...blankEnvelope, ...some, trace }
    assert.deepEqual(
      toEnvelope(wireMessage.decode(wireMessage.encode(toMessage(envelope)))),
      envelope,
    )
  })
  await fc.assert(roundTrip, { seed: 1, numRuns: 30 })
})

test('high fields, negative numbers, packed lists and floats have the bytes of Protocol Buffers', () => {
  const system = systemProperties.encode({ deliveryAttempt: 3, messageGroup: 'a' })
  assert.equal(system.toString('hex'), '8001038a010161')
  const queue = { id: -1, acceptMessageTypes: ['NORMAL', 'DELAY'] } as const
  assert.equal(messageQueue.encode(queue).toString('hex'), '10ffffffffffffffffff012a020103')
  assert.partialDeepStrictEqual(messageQueue.decode(messageQueue.encode(queue)), queue)
  const policy = retryPolicy.encode({ exponentialBackoff: { multiplier: 2 } })
  assert.equal(policy.toString('hex'), '12051d00000040')
  assert.equal(retryPolicy.decode(policy).exponentialBackoff?.multiplier, 2)
})

test('a truncated message and an endless list are format errors', () => {
  const { request } = calls.SendMessage
  const whole = request.encode({ messages: [toMessage(blankEnvelope)] })
  for (const bytes of [whole.subarray(0, -1), Buffer.alloc(40_000, '0a00', 'hex')]) {
    assert.throws(
      () => request.decode(bytes),
      (error) => isSetteeError(error, 'SETTEE_MQ_FORMAT'),
    )
  }
})

test('a signature is valid only for its key, secret and time', () => {
  const own = { accessKey: 'ada', secret: new Secret('one') }
  const dateTime = formatDateTime(1500)
  const header = sign(own, dateTime)
  assert.equal(dateTime, '19700101T000001Z')
  assert.ok(isSigned(own, dateTime, header))
  assert.ok(isSigned(own, dateTime, header.replace('ada', 'ada//Rocketmq')))
  assert.ok(!isSigned(own, formatDateTime(0), header))
  assert.ok(!isSigned({ ...own, accessKey: 'bob' }, dateTime, header))
  assert.ok(!isSigned({ ...own, secret: new Secret('two') }, dateTime, header))
  assert.ok(!isSigned(own, dateTime, ''))
})

test('lists within lists cannot make millions of objects of one request', () => {
  const { request } = calls.SendMessage
  const userProperties = Array.from({ length: 16_000 }, () => ({}))
  const one = request.encode({ messages: [{ userProperties }] })
  const many = Buffer.concat(Array.from({ length: 9 }, () => one))
  assert.throws(() => request.decode(many), { code: 'SETTEE_MQ_FORMAT' })
  assert.equal(request.decode(one).messages.length, 1)
})
