/** The load of each case. A response with another status, id or body fails the benchmark. */
import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import { connect } from 'node:net'
import type { Workload } from '@settee/bench'
import { BoltFrame, responseStatus } from '@settee/bolt'
import { body, boltIdOffset, createBoltRequest, grpcMessage, path } from './messages.ts'
import { readMessages, timeoutMs, traceparent, type CaseName } from './messages.ts'

export const loads: Record<CaseName, { connections: number; callsEach: number }> = {
  http1: { connections: 32, callsEach: 1 },
  bolt: { connections: 32, callsEach: 1 },
  grpc: { connections: 4, callsEach: 16 },
}

type Done = Parameters<Workload['start']>[0]

interface Connection {
  call(done: Done): void
  close(): void
}

export interface Client extends Pick<Workload, 'inFlight' | 'start'>, Disposable {
  countSent(): number
}

export async function openClient(name: CaseName, port: number): Promise<Client> {
  const { connections, callsEach } = loads[name]
  const open = () => (name === 'grpc' ? openGrpc(port) : openSocket(name, port))
  const all = await Promise.all(Array.from({ length: connections }, open))
  const free = Array.from({ length: callsEach }, () => all).flat()
  let sentCount = 0
  return {
    inFlight: free.length,
    start(done) {
      const connection = free.pop()!
      sentCount++
      connection.call((error) => {
        free.push(connection)
        done(error)
      })
    },
    countSent: () => sentCount,
    [Symbol.dispose]() {
      for (const connection of all) connection.close()
    },
  }
}

async function openSocket(name: 'http1' | 'bolt', port: number): Promise<Connection> {
  const socket = connect({ host: '127.0.0.1', port, noDelay: true })
  await once(socket, 'connect')
  const head = `GET ${path} HTTP/1.1\r\nhost: account\r\naccept: */*\r\ntraceparent: ${traceparent}\r\n\r\n`
  const request = name === 'bolt' ? createBoltRequest() : Buffer.from(head)
  const frame = new BoltFrame()
  let id = 0
  let waiting: Done | undefined
  function isSuccess(response: Buffer): boolean {
    if (name === 'http1') return response.toString('latin1', 0, 12) === 'HTTP/1.1 200'
    frame.load(response, 0, response.length)
    return frame.requestId === id && frame.status === responseStatus.SUCCESS
  }
  function finish(error?: Error): void {
    const done = waiting
    waiting = undefined
    done?.(error)
  }
  readMessages(socket, name, (response) => {
    if (isSuccess(response) && body.equals(response.subarray(-body.length))) return finish()
    finish(new Error(`a wrong response: ${JSON.stringify(response.toString('latin1', 0, 400))}`))
  })
  socket.on('error', finish).on('close', () => finish(new Error('a connection has closed')))
  return {
    call(done) {
      waiting = done
      if (name === 'bolt') request.writeInt32BE(++id, boltIdOffset)
      socket.write(request)
    },
    close: () => void socket.destroy(),
  }
}

async function openGrpc(port: number): Promise<Connection> {
  const session = connectHttp2(`http://127.0.0.1:${port}`)
  await once(session, 'connect')
  // The streams report the failure.
  session.on('error', () => {})
  const headers = {
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    'grpc-timeout': `${timeoutMs}m`,
    te: 'trailers',
    traceparent,
  }
  return {
    call(done) {
      const stream = session.request(headers)
      const chunks: Buffer[] = []
      let last: Record<string, unknown> = {}
      stream.on('response', (fields) => (last = fields)).on('trailers', (fields) => (last = fields))
      stream.on('data', (chunk: Buffer) => chunks.push(chunk))
      stream.on('error', (error: Error) => (last = { error: error.message }))
      stream.on('close', () => {
        const isRight = last['grpc-status'] === '0' && grpcMessage.equals(Buffer.concat(chunks))
        done(isRight ? undefined : new Error(`a wrong response: ${JSON.stringify(last)}`))
      })
      stream.end(grpcMessage)
    },
    close: () => session.close(),
  }
}
