/**
 * The least that a Node server does for a durable send over gRPC: it appends each request to a file
 * without decoding it, flushes in groups, and sends a constant response. The argument is its folder.
 */
import { createServer, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { reportReady } from '@settee/bench'
import { createGroupCommit, FloorLog } from '@settee/bench/floor-log'
import { calls, pathOf } from '../../../packages/work/rocketmq/src/grpc/protocol/messages.ts'
import { queueOf } from '../../../packages/work/rocketmq/src/grpc/server/routes.ts'
import { ok as status } from '../../../packages/work/rocketmq/src/grpc/server/status-codes.ts'

const headers = { ':status': 200, 'content-type': 'application/grpc' }
const sendPath = pathOf('SendMessage')
const stored = frameOf(calls.SendMessage.response.encode({ status, entries: [{ status }] }))
const unwritten: Buffer[] = []
const answerWhenDurable = createGroupCommit<ServerHttp2Stream>({
  log: new FloorLog(join(process.argv[2]!, 'log'), { flush: 'fdatasync', waitsIn: 'thread pool' }),
  takeBytes: () => unwritten.splice(0),
  onDurable: (stream) => answer(stream, stored),
  isEager: true,
})

function frameOf(message: Buffer): Buffer {
  const frame = Buffer.concat([Buffer.alloc(5), message])
  frame.writeUInt32BE(message.length, 1)
  return frame
}

function sendStatus(this: ServerHttp2Stream): void {
  this.sendTrailers({ 'grpc-status': 0 })
}

function answer(stream: ServerHttp2Stream, frame: Buffer): void {
  if (stream.destroyed) return
  stream.respond(headers, { waitForTrailers: true })
  stream.on('wantTrailers', sendStatus).end(frame)
}

function keep(chunk: Buffer): void {
  unwritten.push(chunk)
}

function enqueue(this: ServerHttp2Stream): void {
  answerWhenDurable(this)
}

/** Answers the calls that a producer makes besides its sends. */
function serveOther(stream: ServerHttp2Stream, path: unknown): void {
  if (path === pathOf('Telemetry')) {
    stream.resume().respond(headers)
    stream.write(frameOf(calls.Telemetry.response.encode({ status, settings: {} })))
  } else if (path === pathOf('QueryRoute')) {
    stream.once('data', (frame: Buffer) => {
      const messageQueues = [queueOf(calls.QueryRoute.request.decode(frame.subarray(5)))]
      answer(stream, frameOf(calls.QueryRoute.response.encode({ status, messageQueues })))
    })
  } else answer(stream.resume(), frameOf(calls.Heartbeat.response.encode({ status })))
}

/** A client that stops resets its streams. */
function ignore(): void {}

const server = createServer({ maxSessionMemory: 64 })
  .on('session', (session) => session.setLocalWindowSize(2 ** 20))
  .on('stream', (stream: ServerHttp2Stream, { ':path': path }) => {
    stream.on('error', ignore)
    if (path === sendPath) stream.on('data', keep).on('end', enqueue)
    else serveOther(stream, path)
  })
  .listen(0, '127.0.0.1', () =>
    reportReady({ pid: process.pid, port: (server.address() as AddressInfo).port }),
  )
