/** Bolt and Dubbo peers on plain sockets, for what a real client or server never does. */
import { connect, createServer, type Socket } from 'node:net'
import type { TestContext } from 'node:test'
import * as bolt from '@settee/bolt/internal'
import * as dubbo from '@settee/dubbo/internal'
import { createManualClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { ByteWriter } from '@settee/wire/internal'
import type { SidecarOptions } from '../../src/sidecar.ts'
import type { Scheme } from './rpc.ts'
import { listenFor, startSidecar, type TestConfig } from './sidecar.ts'

export interface RequestOptions {
  readonly method?: string
  readonly headers?: Record<string, string>
  readonly sizeBytes?: number
  readonly timeoutMs?: number
  readonly isOneway?: boolean
  readonly dialect?: bolt.BoltDialect
}

export interface Wire {
  request(id: number, options?: RequestOptions): Buffer
  response(request: Buffer, status?: 'ok' | 'busy' | 'error', sizeBytes?: number): Buffer
  readonly heartbeat: Buffer
  measure(bytes: Buffer): number
  idOf(frame: Buffer): number
  isHeartbeat(frame: Buffer): boolean
  timeoutOf(request: Buffer): number
}

/** Throws if the checksum is wrong. */
export function loadBolt(bytes: Buffer): bolt.BoltFrame {
  const frame = new bolt.BoltFrame()
  frame.load(bytes, 0, bytes.length)
  return frame
}

export function loadDubbo(bytes: Buffer): dubbo.DubboFrame {
  return new dubbo.DubboFrame().load(bytes, 0, bytes.length)
}

function encode(write: (writer: ByteWriter, encoder: bolt.FrameEncoder) => void): Buffer {
  const writer = new ByteWriter()
  write(writer, new bolt.FrameEncoder({ maxFrameBytes: 2 ** 25 }))
  return Buffer.from(writer.bytes())
}

const codec = bolt.createBytesCodec(bolt.codecId.protobuf)

const boltWire: Wire = {
  request: (id, options = {}) =>
    encode((writer, encoder) => {
      const { method = 'pay', dialect = bolt.boltV1, isOneway: oneway = false } = options
      const names = { service: 'shop.Bank:1.0', sofa_head_method_name: method }
      const headers = Object.entries({ ...names, ...options.headers })
      const className = bolt.sofaRequestClass
      const template = bolt.createRequestTemplate({ className, codec, headers, dialect, oneway })
      encoder.beginRequest(writer, template, id, options.timeoutMs ?? 600_000)
      encoder.finish(Buffer.alloc(options.sizeBytes ?? 4, 'q'))
    }),
  response: (request, status = 'ok', sizeBytes = 4) =>
    encode((writer, encoder) => {
      const { dialect, requestId, isHeartbeat } = loadBolt(request)
      if (isHeartbeat) return bolt.encodeHeartbeatAck(writer, dialect, requestId)
      const template = bolt.createResponseTemplate({ className: 'Response', codec, dialect })
      encoder.beginResponse(writer, template, requestId, { ok: 0, busy: 4, error: 2 }[status])
      encoder.finish(Buffer.alloc(sizeBytes, 'r'))
    }),
  heartbeat: encode((writer) => bolt.encodeHeartbeat(writer, bolt.boltV1, 77)),
  measure: (bytes) => bolt.frameLength(bytes, 0, bytes.length, Infinity, true),
  idOf: (frame) => frame.readInt32BE(4 + frame[0]!),
  isHeartbeat: (frame) => frame.readInt16BE(1 + frame[0]!) === 0,
  timeoutOf: (request) => loadBolt(request).timeoutMs,
}

const dubboWire: Wire = {
  request: (requestId, options = {}) =>
    encode((writer) => {
      const template = dubbo.createRequestTemplate({
        interfaceName: 'shop.Bank',
        version: '1.0',
        methodName: options.method ?? 'pay',
        descriptor: '[B',
        isOneway: options.isOneway ?? false,
        attachments: { timeout: String(options.timeoutMs ?? 600_000), ...options.headers },
      })
      const argument = Buffer.alloc(options.sizeBytes ?? 4, 'q')
      const writeArguments: dubbo.DubboRequest['writeArguments'] = (hessian) =>
        hessian.write(argument)
      dubbo.encodeRequest(
        writer,
        { template, requestId, writeArguments, writeAttachments() {} },
        2 ** 25,
      )
    }),
  response(request, status = 'ok', sizeBytes = 4) {
    const frame = Buffer.concat([request.subarray(0, 16), Buffer.alloc(sizeBytes, 'r')])
    frame[2] = request[2]! & 0x3f
    frame[3] = { ok: 20, busy: 100, error: 70 }[status]
    frame.writeUInt32BE(sizeBytes, 12)
    return frame
  },
  heartbeat: Buffer.from('dabbe200000000000000004d000000014e', 'hex'),
  measure: (bytes) => dubbo.frameLength(bytes, 0, bytes.length, Infinity),
  idOf: (frame) => frame.readInt32BE(8),
  isHeartbeat: (frame) => loadDubbo(frame).isEvent,
  timeoutOf: (request) =>
    Number(new dubbo.RequestReader(loadDubbo(request)).readAttachments()['timeout']),
}

export const wires: Record<Scheme, Wire> = { bolt: boltWire, dubbo: dubboWire }

/** The cause of a failure of the sidecar, or `forwarded`. */
export function causeOf(response: Buffer): string {
  return /SETTEE_MESH_([A-Z_]+): /.exec(response.toString('latin1', 0, 1000))?.[1] ?? 'forwarded'
}

function take<Item>(items: Item[]): Promise<Item> {
  return until(() => items.shift(), { intervalMs: 0, what: 'the next frame' })
}

function readFrames(socket: Socket, wire: Wire, onFrame: (frame: Buffer) => void): void {
  let rest: Buffer = Buffer.alloc(0)
  socket.setNoDelay(true).on('error', () => {})
  socket.on('data', (chunk: Buffer) => {
    rest = Buffer.concat([rest, chunk])
    for (let size; rest.length > 0 && (size = wire.measure(rest)) > 0 && size <= rest.length;) {
      onFrame(rest.subarray(0, size))
      rest = rest.subarray(size)
    }
  })
}

export function openClient(t: TestContext, wire: Wire, port: number) {
  const socket = connect(port, '127.0.0.1')
  const frames: Buffer[] = []
  t.after(() => socket.destroy())
  readFrames(socket, wire, (frame) => frames.push(frame))
  const send = (frame: Buffer): Promise<Buffer> => (socket.write(frame), take(frames))
  const call = async (options?: RequestOptions) => causeOf(await send(wire.request(1, options)))
  return { socket, frames, send, call, next: () => take(frames) }
}

export interface Received {
  readonly frame: Buffer
  readonly socket: Socket
  readonly respond: (status?: 'ok' | 'busy' | 'error', sizeBytes?: number) => void
}

/** It answers heartbeats unless it is frozen, and passes requests to `onRequest`. */
export async function startServer(t: TestContext, wire: Wire, onRequest?: (one: Received) => void) {
  const received: Received[] = []
  const state = { received, sockets: [] as Socket[], heartbeatCount: 0, isFrozen: false }
  const server = createServer((socket) => {
    state.sockets.push(socket)
    readFrames(socket, wire, (frame) => {
      const respond: Received['respond'] = (...how) =>
        void socket.write(wire.response(frame, ...how))
      if (wire.isHeartbeat(frame)) {
        state.heartbeatCount++
        if (!state.isFrozen) respond()
        return
      }
      received.push({ frame, socket, respond })
      onRequest?.({ frame, socket, respond })
    })
  })
  return Object.assign(state, {
    server,
    port: await listenFor(t, server),
    next: () => take(received),
  })
}

/** Starts a sidecar whose time passes only by `clock.advance`, and connects a client to it. */
export async function startTimed(
  t: TestContext,
  wire: Wire,
  config: TestConfig,
  options: Partial<SidecarOptions> = {},
) {
  const clock = createManualClock()
  const { sidecar, port } = await startSidecar(t, config, { clock, ...options })
  const { runtime } = sidecar.proxy
  /** Lets time pass, in steps between which the sockets are served. */
  const advanceUntil = <Value>(check: () => Value, stepMs = 1000) =>
    until(check, { intervalMs: 1, onPoll: () => clock.advance(stepMs) })
  return { sidecar, runtime, port, clock, advanceUntil, client: openClient(t, wire, port) }
}
