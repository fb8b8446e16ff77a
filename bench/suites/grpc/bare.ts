/** The least that `node:http2` needs for a unary call: no limits, deadlines, promises or parsing. */
import { once } from 'node:events'
import { createServer, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { openGrpc } from '@settee/bench/clients'
import { message, path, timeoutMs, traceparent, type System } from './system.ts'

const headers = { ':status': 200, 'content-type': 'application/grpc' }

function sendStatus(this: ServerHttp2Stream): void {
  this.sendTrailers({ 'grpc-status': 0 })
}

function echo(stream: ServerHttp2Stream): void {
  const chunks: Buffer[] = []
  stream.on('data', (chunk: Buffer) => chunks.push(chunk))
  stream.on('end', () => {
    stream.respond(headers, { waitForTrailers: true })
    stream.on('wantTrailers', sendStatus).end(Buffer.concat(chunks))
  })
}

export const system: System = {
  version: process.version,

  async serve() {
    const server = createServer().on('stream', echo).listen(0, '127.0.0.1')
    await once(server, 'listening')
    return (server.address() as AddressInfo).port
  },

  async connect(port) {
    const frame = Buffer.concat([Buffer.alloc(5), message])
    frame.writeUInt32BE(message.length, 1)
    const exchange = { path, request: frame, response: frame, timeoutMs, traceparent }
    const connection = await openGrpc(port, exchange)
    return (done) => connection.call(done)
  },
}
