import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test, type TestContext } from 'node:test'
import { createManualClock } from '@settee/kit'
import { Listener, watchIdle, type Connection, type ConnectionLimits } from '@settee/wire'
import { encodeTestFrames, testFrameLength } from '../test/support/protocol.ts'

/** Collects the warnings of one test instead of printing them. */
function recordWarnings(t: TestContext): () => string {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  return () => mock.calls.map((call) => String(call.arguments[0])).join('\n')
}

/** An accepted connection, and a function that makes its peer send one frame. */
async function accept(t: TestContext, limits: ConnectionLimits = {}) {
  const accepted = Promise.withResolvers<Connection>()
  let onFrame = (): void => {}
  const listener = new Listener({
    ...limits,
    name: 'test',
    port: 0,
    frameLength: testFrameLength,
    accept(connection) {
      accepted.resolve(connection)
      return { onFrame: () => onFrame(), onClose() {} }
    },
  })
  await listener.start()
  const socket = connect(listener.port, '127.0.0.1').resume()
  t.after(() => listener.stop())
  await once(socket, 'connect')
  const receive = (): Promise<void> =>
    new Promise((resolve) => {
      onFrame = resolve
      socket.write(encodeTestFrames(['hello']))
    })
  return { connection: await accepted.promise, receive }
}

test('pauseAboveBytes is accepted, and takeHasRead reports each arrival once', async (t) => {
  const warnings = recordWarnings(t)
  const { connection, receive } = await accept(t, { pauseAboveBytes: 1024 })
  await receive()
  assert.deepEqual([connection.takeHasRead(), connection.takeHasRead()], [true, false])
  await receive()
  assert.equal(connection.takeHasRead(), true)
  assert.match(warnings(), /^.*"pauseAboveBytes".*"maxBacklogBytes".*\n.*use takeSignOfLife\(\)$/)
})

test('watchIdle with callbacks reports silence and leaves the connection open', async (t) => {
  const warnings = recordWarnings(t)
  const { connection, receive } = await accept(t)
  const clock = createManualClock()
  const events: string[] = []
  const watch = watchIdle(connection, {
    clock,
    writeIdleMs: 5000,
    readIdleMs: 10_000,
    onWriteIdle: () => events.push(`write ${clock.monotonic()}`),
    onReadIdle: () => events.push(`read ${clock.monotonic()}`),
  })
  clock.advance(6000)
  await receive()
  clock.advance(11_000)
  assert.deepEqual(events, ['write 6000', 'write 11000', 'write 16000', 'read 17000'])
  assert.equal(connection.isOpen, true)
  watch.cancel()
  assert.equal(clock.pendingCount, 0)
  assert.match(warnings(), /^watchIdle.*"sendHeartbeat".*$/)
})
