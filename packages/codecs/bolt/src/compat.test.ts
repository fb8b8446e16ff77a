import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { test } from 'node:test'
import { createManualClock, type SetteeError } from '@settee/kit'
import { ByteWriter, Connection, TimerWheel } from '@settee/wire'
import {
  BoltCall,
  BoltPeer,
  createBytesCodec,
  createHeaderKey,
  createRequestTemplate,
  frameLength,
  jsonCodec,
  responseBaggagePrefix,
  sofaHeader,
  type SofaHeaderKeys,
} from '@settee/bolt'

class UnansweredCall extends BoltCall {
  readonly template = createRequestTemplate({ codec: jsonCodec, className: 'test.Call' })
  readonly timeoutMs = 1000
  readonly content = null
  readonly failures: string[] = []
  onAnswer(): void {}
  onFailure({ code }: SetteeError): void {
    this.failures.push(code)
  }
}

test('the SOFARPC header names of the first release are still exported', () => {
  const { targetApp, app, protocol, type }: SofaHeaderKeys = sofaHeader
  assert.deepEqual(
    [targetApp, app, protocol, type],
    ['sofa_head_target_app', 'app', 'protocol', 'type'].map(createHeaderKey),
  )
  assert.equal(responseBaggagePrefix, 'rpc_resp_baggage.')
})

test('the built-in codecs encode without maxBytes', (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  const writer = new ByteWriter()
  jsonCodec.encode(writer, { a: 1 })
  createBytesCodec(1).encode(writer, Buffer.from('!'))
  assert.equal(Buffer.from(writer.bytes()).toString(), '{"a":1}!')
  assert.equal(mock.callCount(), 1)
})

test('a call knows its peer, and giveUp fails it once with a timeout', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  const server = createServer((accepted) => accepted.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  t.after(() => void (socket.destroy(), server.close()))
  await once(socket, 'connect')
  const clock = createManualClock()
  let peer!: BoltPeer
  new Connection(socket, frameLength, (connection) => {
    return (peer = new BoltPeer({ connection, clock, wheel: new TimerWheel({ clock }) }))
  })
  const call = new UnansweredCall()
  assert.equal(call.peer, undefined)
  peer.call(call)
  assert.equal(call.peer, peer)
  peer.giveUp(call)
  assert.deepEqual(call.failures, ['SETTEE_WIRE_TIMEOUT'])
  clock.advance(2000)
  assert.equal(call.failures.length, 1)
  assert.equal(Object.assign(new UnansweredCall(), { peer }).peer, peer)
  const warnings = mock.calls.map((one) => one.arguments[0]).join('\n')
  assert.match(warnings, /^BoltCall\.peer is deprecated.*\n.*giveUp.*use cancel\(\)$/)
})
