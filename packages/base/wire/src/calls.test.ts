import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { after, describe, test } from 'node:test'
import { createManualClock, type ManualClock, type SetteeError } from '@settee/kit'
import type { ByteWriter } from './byte-writer.ts'
import { Call, Calls } from './calls.ts'
import { Connection } from './connection.ts'
import { Listener } from './listener.ts'
import { encodeTestFrame, testFrameLength } from '../test/support/protocol.ts'
import { TimerWheel } from './timer-wheel.ts'

const cleanUps: (() => unknown)[] = []
after(async () => {
  for (const cleanUp of cleanUps.toReversed()) await cleanUp()
})

const large = 'x'.repeat(100_000)

class TextCall extends Call {
  readonly text: string
  readonly timeoutMs: number
  readonly events: string[] = []
  failure: SetteeError | undefined
  constructor(text: string, timeoutMs = 5000) {
    super()
    this.text = text
    this.timeoutMs = timeoutMs
  }
  override onWait(): void {
    this.events.push('waits')
  }
  override onSent(): void {
    this.events.push('sent')
  }
  onFailure(error: SetteeError): void {
    assert.equal(this.failure, undefined)
    this.failure = error
  }
}

function encode(writer: ByteWriter, { text, requestId, sentTimeoutMs }: TextCall): void {
  if (text === 'cannot be written') throw new TypeError('a defect')
  encodeTestFrame(writer, text === large ? text : `${requestId} ${text} ${sentTimeoutMs}`)
}

interface Conversation {
  readonly clock: ManualClock
  readonly connection: Connection
  readonly calls: Calls<TextCall>
  /** The other side, which does not read. */
  readonly peer: Socket
  /** Lets the peer read. Resolves with the messages that followed the large texts. */
  read(count: number): Promise<string[]>
}

async function converse(maxPendingCalls?: number): Promise<Conversation> {
  const accepted = Promise.withResolvers<Connection>()
  const texts: string[] = []
  const listener = new Listener({
    name: 'test',
    port: 0,
    frameLength: testFrameLength,
    accept(connection) {
      accepted.resolve(connection)
      return {
        onFrame() {},
        onClose: (reason) => calls.failAll(reason),
        onWritable: () => calls.sendWaiting(),
      }
    },
  })
  await listener.start()
  const socket = connect({ port: listener.port, host: '127.0.0.1' })
  socket.on('error', () => {})
  cleanUps.push(
    () => listener.stop(),
    () => socket.destroy(),
  )
  await once(socket, 'connect')
  socket.pause()
  const connection = await accepted.promise
  const clock = createManualClock()
  const wheel = new TimerWheel({ clock })
  const calls = new Calls<TextCall>({ connection, wheel, encode, maxPendingCalls })
  return {
    clock,
    connection,
    calls,
    peer: socket,
    async read(count) {
      const got = Promise.withResolvers<string[]>()
      new Connection(socket, testFrameLength, () => ({
        onFrame(reader) {
          reader.skip(4)
          const text = reader.utf8(reader.remaining)
          if (text !== large) texts.push(text)
          if (texts.length === count) got.resolve(texts)
        },
        onClose() {},
      }))
      socket.resume()
      return await got.promise
    },
  }
}

function congest({ calls, connection }: Conversation): void {
  while (!connection.isCongested) calls.start(new TextCall(large))
}

describe('calls to a peer that does not read', () => {
  test('are queued unencoded, and sent in order with their remaining timeout', async () => {
    const talk = await converse()
    congest(talk)
    const { calls, clock, connection } = talk
    const sentBefore = calls.size
    const { backlogBytes } = connection
    const waiting = Array.from({ length: 5000 }, (_, i) => new TextCall(`call${i}`, 5000 + i))
    for (const call of waiting) calls.start(call)
    assert.equal(connection.backlogBytes, backlogBytes)
    assert.equal(calls.size, sentBefore + 5000)
    assert.ok(waiting.every(({ wasSent, events }) => !wasSent && events.join() === 'waits'))
    clock.advance(1000)
    const texts = await talk.read(5000)
    // Ids continue their sequence, and the timer wheel may add 10 ms.
    for (const [i, text] of texts.entries()) {
      const [id, name, leftMs] = text.split(' ')
      assert.equal(name, `call${i}`)
      assert.equal(Number(id), sentBefore + 1 + i)
      assert.ok(Number(leftMs) >= 4000 + i && Number(leftMs) <= 4020 + i, text)
    }
    assert.ok(waiting.every(({ wasSent }) => wasSent))
    assert.equal(calls.take(sentBefore + 1), waiting[0])
  })

  test('are dropped on timeout or cancellation, and never sent', async () => {
    const talk = await converse()
    congest(talk)
    const { calls, clock } = talk
    const [late, left, stays] = [
      new TextCall('late', 100),
      new TextCall('left'),
      new TextCall('ok'),
    ]
    for (const call of [late, left, stays]) calls.start(call)
    assert.equal(calls.cancel(left), true)
    assert.equal(calls.cancel(left), false)
    clock.advance(150)
    assert.equal(late.failure?.code, 'SETTEE_WIRE_TIMEOUT')
    assert.match(late.failure.message, /did not read within 100 ms, so the call was not sent/)
    assert.equal(late.wasSent, false)
    const texts = await talk.read(1)
    assert.match(texts.join(), /^\d+ ok \d+$/)
    assert.equal(left.failure, undefined)
  })

  test('are refused beyond the limit, which counts all pending calls', async () => {
    const talk = await converse(200)
    congest(talk)
    const calls = Array.from({ length: 201 - talk.calls.size }, () => new TextCall('one more'))
    for (const call of calls) talk.calls.start(call)
    assert.equal(calls.at(-1)?.failure?.code, 'SETTEE_WIRE_OVERLOADED')
    assert.equal(calls.at(-2)?.failure, undefined)
    assert.equal(talk.calls.size, 200)
  })

  test('are marked as not sent when the connection is lost', async () => {
    const talk = await converse()
    const sent = new TextCall('sent')
    talk.calls.start(sent)
    congest(talk)
    const unsent = new TextCall('unsent')
    talk.calls.start(unsent)
    talk.calls.failAll(talk.connection.closeReason)
    assert.equal(sent.failure?.code, 'SETTEE_WIRE_CLOSED')
    assert.equal(unsent.failure?.code, 'SETTEE_WIRE_CLOSED')
    assert.deepEqual([sent.wasSent, unsent.wasSent], [true, false])
    assert.equal(talk.calls.size, 0)
    talk.clock.advance(20)
    assert.equal(talk.clock.pendingCount, 0)
  })

  test('keep their order with one-way calls', async () => {
    const talk = await converse()
    congest(talk)
    const [first, second] = [new TextCall('first'), new TextCall('second')]
    talk.calls.startOneway(first)
    talk.calls.start(second)
    assert.deepEqual(first.events, ['waits'])
    const texts = await talk.read(2)
    assert.deepEqual(
      texts.map((text) => text.split(' ')[1]),
      ['first', 'second'],
    )
    assert.deepEqual(first.events, ['waits', 'sent'])
  })
})

test('every failure is reported to the call, and none is thrown', async () => {
  const { calls, connection, clock } = await converse()
  const defect = new TextCall('cannot be written')
  calls.start(defect)
  assert.equal(defect.failure?.code, 'SETTEE_WIRE_BAD_MESSAGE')
  connection.destroy(connection.closeReason)
  const late = new TextCall('late')
  calls.start(late)
  calls.startOneway(new TextCall('late too'))
  assert.equal(late.failure?.code, 'SETTEE_WIRE_CLOSED')
  assert.equal(calls.size, 0)
  clock.advance(20)
  assert.equal(clock.pendingCount, 0)
})

test('an invalid call limit is refused by its name', async () => {
  const { connection, clock } = await converse()
  const wheel = new TimerWheel({ clock })
  assert.throws(() => new Calls({ connection, wheel, encode, maxPendingCalls: 0 }), {
    code: 'SETTEE_WIRE_BAD_OPTION',
    message: /^maxPendingCalls/,
  })
})
