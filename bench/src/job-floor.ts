/**
 * The floor of a job and of a saga: a bare Node server with the scheduler's flushes and messages,
 * and no codec, state or timers. A message has a fixed size, and its first byte is its kind.
 *
 *     enqueue ─ flush ─► stored, and start to the worker
 *     save    ─ flush ─► saved      a saga's start, each later step, and its end
 *     report  ─────────► ended      after the next flush, at the latest after 50 ms
 *     poll                          is answered by the next start
 */
import { once } from 'node:events'
import { mkdtempDisposable } from 'node:fs/promises'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startProcess, type NodeProcess } from './harness.ts'

// prettier-ignore
const kinds = ['enqueue', 'stored', 'poll', 'start', 'save', 'saved', 'report', 'ended'] as const
const messageBytes = 128

export type Kind = (typeof kinds)[number]
/** Sends one message. The messages of one tick share a write. */
export type Send = (kind: Kind) => void

export const floorLabel = { system: 'bare Node', version: process.version, ours: false }

export function exchangeMessages(socket: Socket, receive: (kind: Kind, send: Send) => void): Send {
  let unsent: Kind[] = []
  let offset = 0
  function write(): void {
    const bytes = Buffer.allocUnsafe(unsent.length * messageBytes).fill(0)
    for (const [i, kind] of unsent.entries()) bytes[i * messageBytes] = kinds.indexOf(kind)
    unsent = []
    socket.write(bytes)
  }
  const send: Send = (kind) => {
    if (unsent.push(kind) === 1) process.nextTick(write)
  }
  // The other process may end first.
  socket.setNoDelay().on('error', () => {})
  socket.on('data', (chunk: Buffer) => {
    for (; offset < chunk.length; offset += messageBytes) receive(kinds[chunk[offset]!]!, send)
    offset -= chunk.length
  })
  return send
}

/** It responds to `openCount`. */
export interface FloorServer extends NodeProcess {
  readonly ready: Readonly<Record<'port' | 'pid', number>>
}

export async function startFloorServer(stack: AsyncDisposableStack): Promise<FloorServer> {
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-floor-')))
  const server = await startProcess(new URL('job-floor-process.ts', import.meta.url), [path])
  return stack.adopt(server as FloorServer, (one) => one.stop())
}

export async function connectToFloor(
  stack: AsyncDisposableStack,
  port: number,
  receive: (kind: Kind, send: Send) => void,
): Promise<Send> {
  const socket = stack.adopt(connect(port, '127.0.0.1'), (one) => void one.destroy())
  await once(socket, 'connect')
  return exchangeMessages(socket, receive)
}
