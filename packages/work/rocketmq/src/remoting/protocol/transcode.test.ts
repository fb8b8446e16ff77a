import assert from 'node:assert/strict'
import { it } from 'node:test'
import { crc32 } from 'node:zlib'
import { createSeededRandom } from '@settee/kit/internal'
import type { Envelope } from '@settee/mq/internal/protocol'
import { blankEnvelope, encodeRecord, locateFields } from '@settee/test-support/queue'
import { ByteWriter } from '@settee/wire/internal'
import * as headers from '@settee/mq/internal/protocol'
import { parsePullHeader } from './java-headers.ts'
import { encodeStoredMessage } from './stored-message.ts'
import { transcode } from './transcode.ts'

const random = createSeededRandom(1)
const pick = <Value>(...values: Value[]) => values[random.below(values.length)]!
const rarely = <Value>(rare: Value, usual: Value) => (random.below(25) === 0 ? rare : usual)
const some = <Value>(create: () => Value) =>
  Array.from({ length: rarely(pick(127, 128, 129), random.below(3)) }, create)
const word = () =>
  rarely('长'.repeat(pick(50, 90)), pick('a', 'é😀', ' x\n', `w${random.below(99)}`))
const ownHeaders = Object.values(headers).filter((one) => typeof one === 'string')

function generate(): Envelope {
  const specialName = () => pick('TAGS', 'REPLY_TO_CLIENT', 'SHARDING_KEY', 'DELAY')
  return {
    ...blankEnvelope,
    topic: pick('t', 'o'.repeat(127)),
    id: rarely('id~0123456789abcdef', pick('a', 'a~b', 'C0A8'.repeat(8))),
    tag: rarely('t'.repeat(pick(7900, 32_000)), pick('', word())),
    keys: some(word),
    orderKey: pick('', word()),
    deliverAt: pick(0, 1e12),
    properties: some(() => ({ name: rarely(specialName(), word()), value: pick('', word()) })),
    trace: some(() => ({
      name: rarely(pick(...ownHeaders), pick('traceparent', headers.queueHeader)),
      value: '3',
    })),
    xid: pick('', '127.0.0.1:8091:7'),
    producer: pick('', 'shop@host', `shop@10.0.0.${random.below(99)}:1234`),
    bornAt: pick(0, 128, 1.8e12, Number.MAX_SAFE_INTEGER),
    body: Buffer.alloc(pick(0, 127, 128, 20_000), word()),
  }
}

function locate(message: Envelope) {
  const writer = new ByteWriter()
  encodeRecord(writer, {
    kind: 'message',
    at: 1,
    steadyMs: 2,
    content: { message, checkAfterMs: 300 },
  })
  return locateFields(writer.bytes())
}

it('a copied record has the same bytes as the encoded message', () => {
  const terms = {
    topicId: 3,
    offset: 2 ** 33 + 1,
    queueId: 200,
    queueOffset: 2 ** 33 + 1,
    storedAt: 1e12,
  }
  let copiedCount = 0
  for (let i = 0; i < 2000; i++) {
    const message = generate()
    const place = {
      ...terms,
      topic: message.topic,
      storeHost: { ip: 1, port: 2 },
      reconsumeTimes: 0,
    }
    const [copied, encoded] = [new ByteWriter(), new ByteWriter()]
    const source = { fields: locate(message), bodyCrc: crc32(message.body) }
    if (transcode(copied, source, place)) {
      encodeStoredMessage(encoded, { ...place, message, extraProperties: '' })
      copiedCount++
    }
    assert.deepEqual(copied.bytes(), encoded.bytes())
  }
  assert.ok(copiedCount > 1400 && copiedCount < 1900, `${copiedCount} were copied`)
})

it('compressed messages and forwarded dead letters are always decoded', () => {
  assert.ok(locate(blankEnvelope))
  assert.equal(locate({ ...blankEnvelope, isGzip: true }), undefined)
  assert.equal(locate({ ...blankEnvelope, originTopic: 'orders' }), undefined)
})

it("the header of the Java client's pull is parsed as JSON.parse does it", () => {
  const text =
    '{"code":11,"extFields":{"queueId":"4","maxMsgBytes":"262144","maxMsgNums":"16","sysFlag":"2",' +
    '"suspendTimeoutMillis":"15000","commitOffset":"7","bname":"settee","topic":"t","queueOffset":"9",' +
    '"expressionType":"TAG","subVersion":"1798787108515","consumerGroup":"g"},"flag":0,' +
    '"language":"JAVA","opaque":326846,"serializeTypeCurrentRPC":"JSON","version":513}'
  assert.deepEqual({ ...parsePullHeader(text), serializeTypeCurrentRPC: 'JSON' }, JSON.parse(text))
  assert.equal(parsePullHeader(text.replace('"g"', String.raw`"\u0067"`)), undefined)
})
