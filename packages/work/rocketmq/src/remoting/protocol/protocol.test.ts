import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Secret } from '@settee/kit'
import { checkEnvelope } from '@settee/mq/internal/protocol'
import { blankEnvelope } from '@settee/test-support/queue'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import * as fc from 'fast-check'
import { decodeMessages } from '../../../test/support/remoting-fixture.ts'
import { decodeFrame, encodeFrame, type Frame } from './frame.ts'
import { decodeHeartbeat } from './heartbeat.ts'
import { decodeProperties } from './properties.ts'
import { parseSendHeader } from './java-headers.ts'
import { isSigned } from './signature.ts'
import { encodeStoredMessage, hostOf } from './stored-message.ts'

const options = { seed: 54, numRuns: 100 }
const int32 = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 })
const text = fc.string({ unit: 'binary' })
const frames = fc.record({
  command: fc.record({
    code: fc.integer({ min: 0, max: 32_767 }),
    remark: text,
    fields: fc.dictionary(text, text),
    body: fc.uint8Array(),
  }),
  opaque: int32,
  flag: fc.integer({ min: 0, max: 3 }),
  isBinary: fc.boolean(),
})

function encode(frame: Parameters<typeof encodeFrame>[1]): Buffer {
  const writer = new ByteWriter()
  encodeFrame(writer, frame)
  return writer.bytes()
}

test('a frame survives both header formats', async () => {
  const property = fc.property(frames, ({ command, ...framing }) => {
    const { code, remark, fields, body, opaque, flag, isBinary } = decodeFrame(
      new ByteReader(encode({ command, ...framing })),
    )
    assert.deepEqual({ opaque, flag, isBinary }, { ...framing })
    assert.deepEqual(
      [code, remark, { ...fields }, new Uint8Array(body)],
      [command.code, command.remark, { ...command.fields }, command.body],
    )
  })
  await fc.assert(property, options)
})

test('a damaged frame is decoded or refused with a typed error', async () => {
  const property = fc.property(frames, fc.nat(), fc.nat(255), (frame, position, byte) => {
    const bytes = encode(frame)
    bytes[position % bytes.length] = byte
    try {
      decodeFrame(new ByteReader(bytes))
    } catch (error) {
      assert.match((error as { code: string }).code, /^SETTEE_WIRE_(BAD_FRAME|TRUNCATED)$/)
    }
  })
  await fc.assert(property, options)
})

test("the Java client's send header is parsed as JSON.parse does, or left to it", async () => {
  const awkward = fc.string({
    unit: fc.constantFrom('"', '\\', '\u0001', '\n', ',', ':', 'j', '东'),
  })
  const groups = fc.oneof(fc.constant('shop'), awkward)
  const property = fc.property(groups, awkward, fc.boolean(), fc.nat(), (a, i, hasKey, opaque) => {
    const extFields = {
      AccessKey: hasKey ? 'key' : undefined,
      a,
      b: 'orders',
      c: 'TBW102',
      d: '4',
      e: '6',
      f: '0',
      g: '17',
      h: '-7',
      i,
      j: '1',
      k: 'true',
      m: 'false',
      n: hasKey ? undefined : 'settee',
      Signature: hasKey ? 's/8=' : undefined,
    }
    const header = { code: 310, extFields, flag: 2, language: 'JAVA', opaque }
    const json = JSON.stringify({ ...header, serializeTypeCurrentRPC: 'JSON', version: 513 })
    const hasEscape = JSON.stringify(a).includes('\\')
    assert.deepEqual(parseSendHeader(json), hasEscape ? undefined : { ...header, version: 513 })
  })
  await fc.assert(property, options)
})

test('properties are sorted into the kinds of an envelope, and broken items are skipped', () => {
  const list = 'TAGS=a;broken;=x;__proto__=1;empty=;traceparent=t;settee-xid=x;last=值'
  const decoded = decodeProperties(list.replaceAll('=', '\u0001').replaceAll(';', '\u0002'))
  assert.deepEqual(decoded, {
    system: new Map([['TAGS', 'a']]),
    properties: [
      { name: '__proto__', value: '1' },
      { name: 'empty', value: '' },
      { name: 'last', value: '值' },
    ],
    trace: [{ name: 'traceparent', value: 't' }],
    xid: 'x',
  })
})

test("the largest names and properties fit the stored form, and cannot pose as the protocol's", () => {
  const topic = 't'.repeat(127)
  const properties = [{ name: 'RETRY_TOPIC', value: 'other' }]
  const keys = Array.from({ length: 16_300 }, () => 'k')
  const message = { ...blankEnvelope, topic, id: 'i'.repeat(128), keys, properties }
  checkEnvelope({ ...message, body: Buffer.from('a') })
  const writer = new ByteWriter()
  encodeStoredMessage(writer, {
    message,
    topic,
    topicId: 3,
    offset: 2 ** 33 + 5,
    queueId: 1,
    queueOffset: 7,
    storedAt: 1,
    storeHost: hostOf('10.0.0.1:9876'),
    reconsumeTimes: 0,
    extraProperties: `last\u0001${'x'.repeat(1000)}\u0002`,
  })
  const [decoded] = decodeMessages(writer.bytes())
  assert.deepEqual(
    [decoded!.topic, decoded!.physicalOffset],
    [topic, `${3 * 2 ** 40 + 2 ** 33 + 5}`],
  )
  assert.deepEqual(Object.keys(decoded!.properties), ['UNIQ_KEY', 'KEYS', 'last'])
})

test('a signature covers the fields and the body, with or without the security token', () => {
  // From `printf keyordersbody | openssl dgst -sha1 -hmac secret -binary | base64`.
  const fields = { b: 'orders', AccessKey: 'key', Signature: 'acuhJSi1fH/CtRrRJ1GC/qfS85k=' }
  const [secret, body] = [new Secret('secret'), Buffer.from('body')]
  assert.ok(isSigned(secret, fields, body))
  assert.ok(isSigned(secret, { ...fields, SecurityToken: 'unsigned' }, body))
  assert.ok(!isSigned(secret, { ...fields, b: 'other' }, body))
  assert.ok(!isSigned(secret, fields, Buffer.from('other')))
  assert.ok(!isSigned(new Secret('other'), fields, body))
  assert.ok(!isSigned(secret, { ...fields, Signature: undefined }, body))
})

test('the heartbeats of all clients name the broadcast model in their own way', () => {
  const decode = (content: object) =>
    decodeHeartbeat({ code: 34, body: Buffer.from(JSON.stringify(content)) } as Frame)
  const models = ['BROADCASTING', 'BroadCasting', 0, 'CLUSTERING', 'Clustering', 1]
  const consumerDataSet = models.map((messageModel) => ({ groupName: 'mail', messageModel }))
  assert.deepEqual(
    decode({ clientID: 'a', consumerDataSet }).consumers.map(({ isBroadcast }) => isBroadcast),
    [true, true, true, false, false, false],
  )
  assert.throws(() => decode({ clientID: 'a', producerDataSet: [7] }), /producerDataSet\.0/)
})
