/**
 * Calls between nodes, on one connection for each pair and direction. Requests arrive in the order
 * in which they were made.
 *
 *     frame   | length (u32, big-endian) | JSON: [id, request], [id, response] or [id, null, error] |
 */
import type { Socket } from 'node:net'
import type { Cluster, ClusterNode } from '@settee/boot/internal'
import { isSetteeError, messageOf, runWithContext, SetteeError } from '@settee/kit/internal'
import type { Logger } from '@settee/kit/internal'
import { clusterError } from '../errors.ts'

type Frame = readonly [id: number, content: unknown, error?: WireError]
type WireError = Pick<SetteeError, 'code' | 'message' | 'retryable' | 'details' | 'status'>

interface Link {
  /** Undefined while it connects. */
  socket: Socket | undefined
  readonly unsent: Buffer[]
  readonly calls: Map<number, Omit<PromiseWithResolvers<unknown>, 'promise'>>
}

const channel = 'partitions'
const maxFrameBytes = 2 ** 29
const maxUnsentBytes = 2 ** 26

export class NodeCalls {
  readonly #cluster: Cluster
  readonly #links = new Map<string, Link>()
  #lastId = 0

  constructor(
    cluster: Cluster,
    log: Logger,
    serve: (request: never, from: ClusterNode) => unknown,
  ) {
    this.#cluster = cluster
    const respond = async (socket: Socket, from: ClusterNode, [id, request]: Frame) => {
      try {
        write(socket, encode([id, await serve(request as never, from)]))
      } catch (error) {
        if (!isSetteeError(error)) log.error(error)
        write(socket, encode([id, null, toWireError(error)]))
      }
    }
    cluster.serve(channel, (socket, from) =>
      readFrames(socket, (frame) => void respond(socket, from, frame)),
    )
  }

  /**
   * Rejects with the error of the other node, with SETTEE_CLUSTER_NODE_AWAY if the request was not
   * sent, or with SETTEE_CLUSTER_UNCONFIRMED.
   */
  call(node: ClusterNode, request: unknown): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const link = this.#links.get(node.id) ?? this.#open(node)
      if ((link.socket?.writableLength ?? 0) > maxUnsentBytes) {
        const message = `the node at ${node.address} does not read requests fast enough`
        throw clusterError('SETTEE_CLUSTER_NODE_AWAY', message)
      }
      const bytes = encode([++this.#lastId, request])
      link.calls.set(this.#lastId, { resolve, reject })
      if (link.socket === undefined) link.unsent.push(bytes)
      else write(link.socket, bytes)
    })
  }

  /** Ends the calls to nodes that have stopped responding. */
  closeUnreachable(): void {
    for (const [id, { socket }] of this.#links) {
      if (!this.#cluster.peers.some((one) => one.id === id && one.isReachable)) socket?.destroy()
    }
  }

  #open(node: ClusterNode): Link {
    const link: Link = { socket: undefined, unsent: [], calls: new Map() }
    this.#links.set(node.id, link)
    const fail = (error: unknown): void => {
      this.#links.delete(node.id)
      for (const { reject } of link.calls.values()) reject(error)
    }
    const onConnected = (socket: Socket): void => {
      link.socket = socket
      const message = `the connection to the node at ${node.address} was lost`
      const onClose = (): void => fail(clusterError('SETTEE_CLUSTER_UNCONFIRMED', message))
      if (socket.destroyed) return onClose()
      socket.on('close', onClose)
      readFrames(socket, ([id, response, error]) => {
        const call = link.calls.get(id)
        link.calls.delete(id)
        if (error === undefined) call?.resolve(response ?? undefined)
        else call?.reject(new SetteeError(error.code, error.retryable, error.message, error))
      })
      for (const bytes of link.unsent.splice(0)) write(socket, bytes)
    }
    runWithContext({}, () => void this.#cluster.connect(node, channel).then(onConnected, fail))
    return link
  }
}

function toWireError(error: unknown): WireError {
  const { code, message, retryable, details, status } = isSetteeError(error)
    ? error
    : clusterError('SETTEE_CLUSTER_UNCONFIRMED', messageOf(error))
  return { code, message, retryable, details, ...(status !== undefined && { status }) }
}

function encode(frame: Frame): Buffer {
  const bytes = Buffer.from(`....${JSON.stringify(frame)}`)
  if (bytes.length > maxFrameBytes) {
    const message = `a message between nodes exceeds ${maxFrameBytes} bytes`
    throw clusterError('SETTEE_CLUSTER_REFUSED', message)
  }
  bytes.writeUInt32BE(bytes.length - 4)
  return bytes
}

/** The frames of one turn of the event loop share a system call. */
function write(socket: Socket, bytes: Buffer): void {
  if (socket.writableCorked === 0) {
    socket.cork()
    setImmediate(() => socket.uncork())
  }
  socket.write(bytes)
}

function readFrames(socket: Socket, onFrame: (frame: Frame) => void): void {
  let chunks: Buffer[] = []
  let sizeBytes = 0
  let neededBytes = 4
  socket.on('data', (chunk: Buffer) => {
    chunks.push(chunk)
    if ((sizeBytes += chunk.length) < neededBytes) return
    let bytes = chunks.length === 1 ? chunk : Buffer.concat(chunks)
    for (;;) {
      neededBytes = 4 + (bytes.length < 4 ? 0 : bytes.readUInt32BE())
      if (neededBytes > maxFrameBytes) return void socket.destroy()
      if (bytes.length < neededBytes) break
      onFrame(JSON.parse(bytes.toString('utf8', 4, neededBytes)) as Frame)
      bytes = bytes.subarray(neededBytes)
    }
    chunks = bytes.length === 0 ? [] : [bytes]
    sizeBytes = bytes.length
  })
  socket.resume()
}
