/** Sends requests to JRaft nodes over Bolt or gRPC, with one connection for each address. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { BoltCall, BoltPeer, createRequestTemplate, frameLength } from '@settee/bolt/internal'
import {
  responseStatus,
  responseStatusName,
  type BoltFrame,
  type RequestTemplate,
} from '@settee/bolt/internal'
import { GrpcClient } from '@settee/grpc/internal'
import { messageOf, systemClock, type SetteeError } from '@settee/kit/internal'
import { Connection, TimerWheel } from '@settee/wire/internal'
import { badOption, jraftError } from '../errors.ts'
import { copyContent, rawCodec } from '../protocol/bolt-codec.ts'
import { anyResponse, failure, failureClass, grpcPathOf } from '../protocol/messages.ts'
import type { DraftOf, Method } from '../protocol/messages.ts'
import { parsePeer, type PeerId } from '../protocol/peer-id.ts'
import { toRefusal } from '../protocol/status.ts'

/** JRaft uses gRPC if `rpc-grpc-impl` is on its class path, as in Nacos, and otherwise Bolt. */
export type Transport = 'bolt' | 'grpc'

interface Answer {
  /** Only Bolt names the class. */
  readonly className?: string
  readonly content: Buffer
}

type Send = (requestClass: string, content: Buffer, timeoutMs: number) => Promise<Answer>

const maxResponseBytes = 8 * 2 ** 20
const maxConnectMs = 5000

export class Caller {
  readonly transport: Transport
  readonly #connections = new Map<string, { socket: Socket; ready: Promise<Send> }>()
  readonly #wheel = new TimerWheel({ clock: systemClock })
  #isClosed = false

  constructor(transport: string = 'bolt') {
    if (transport !== 'bolt' && transport !== 'grpc') {
      throw badOption(`transport must be bolt or grpc, not ${JSON.stringify(transport)}`)
    }
    this.transport = transport
  }

  /** @throws SETTEE_JRAFT_UNREACHABLE if nothing was sent; SETTEE_JRAFT_UNANSWERED or _REFUSED. */
  async call<Request, Response>(
    peer: string,
    method: Method<Request, Response>,
    request: DraftOf<Request>,
    timeoutMs: number,
  ): Promise<Response> {
    const id = parsePeer(peer)
    const send = await this.#connect(id, timeoutMs).catch((cause: unknown) => {
      const message = `${id.address} cannot be reached (${messageOf(cause)})`
      throw jraftError('SETTEE_JRAFT_UNREACHABLE', message, { cause })
    })
    const encoded = method.request.encode(request)
    const answer = await send(method.requestClass, encoded, timeoutMs).catch((cause: unknown) => {
      const message = `${id.address} has not answered over ${this.transport} (${messageOf(cause)})`
      throw jraftError('SETTEE_JRAFT_UNANSWERED', message, { cause })
    })
    const { className = method.responseClass, content } = answer
    const result =
      className === failureClass ? failure.decode(content) : anyResponse.decode(content).failure
    if (result.code !== 0) throw toRefusal(id.address, result)
    return method.response.decode(content)
  }

  /** Fails the calls in progress and all later calls. */
  close(): void {
    this.#isClosed = true
    for (const { socket } of this.#connections.values()) socket.destroy(new Error('closed'))
  }

  async #connect({ address, host, port }: PeerId, timeoutMs: number): Promise<Send> {
    if (this.#isClosed) throw new Error('the client is closed')
    const existing = this.#connections.get(address)
    if (existing !== undefined) return existing.ready
    const socket = connect({ host, port, noDelay: true }).on('error', () => {})
    const forget = (): void => {
      if (this.#connections.get(address)?.socket === socket) this.#connections.delete(address)
    }
    const timer = systemClock.after(Math.min(timeoutMs, maxConnectMs), () =>
      socket.destroy(new Error('the connection has timed out')),
    )
    const ready = once(socket.once('close', forget), 'connect')
      .finally(() => timer.cancel())
      .then(() =>
        this.transport === 'bolt' ? this.#openBolt(socket) : openGrpc(socket, address, forget),
      )
    this.#connections.set(address, { socket, ready })
    return ready
  }

  #openBolt(socket: Socket): Send {
    let peer: BoltPeer
    const createPeer = (connection: Connection): BoltPeer =>
      (peer = new BoltPeer({ connection, clock: systemClock, wheel: this.#wheel }))
    new Connection(socket, frameLength, createPeer, { maxFrameBytes: maxResponseBytes })
    return (requestClass, content, timeoutMs) => {
      const call = new PromisedCall(requestClass, content, timeoutMs)
      peer.call(call)
      return call.answer.promise
    }
  }
}

function openGrpc(socket: Socket, address: string, onEnd: () => void): Send {
  const client = new GrpcClient(`http://${address}`, {
    socket,
    onEnd,
    maxMessageBytes: maxResponseBytes,
  })
  return async (requestClass, content, timeoutMs) => ({
    content: await client.unary(grpcPathOf(requestClass), content, { timeoutMs }),
  })
}

class PromisedCall extends BoltCall {
  readonly answer = Promise.withResolvers<Answer>()
  readonly template: RequestTemplate
  readonly content: Buffer
  readonly timeoutMs: number

  constructor(className: string, content: Buffer, timeoutMs: number) {
    super()
    this.template = createRequestTemplate({ codec: rawCodec, className })
    this.content = content
    this.timeoutMs = timeoutMs
  }

  onAnswer(frame: BoltFrame): void {
    if (frame.status === responseStatus.SUCCESS) {
      this.answer.resolve({ className: frame.className, content: copyContent(frame) })
    } else this.answer.reject(new Error(`Bolt status ${responseStatusName(frame.status)}`))
  }

  override onFailure(error: SetteeError): void {
    this.answer.reject(error)
  }
}
