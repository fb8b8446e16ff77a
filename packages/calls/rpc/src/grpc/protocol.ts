/** The server side of gRPC on the RPC port. It also explains the port to a client of HTTP/1. */
import { setMaxListeners } from 'node:events'
import type { Socket } from 'node:net'
import type { GrpcStream } from '@settee/grpc/internal'
import { GrpcServer, type GrpcCall, type GrpcMethod } from '@settee/grpc/internal/server'
import { longestTimerMs, messageOf, type SetteeError } from '@settee/kit/internal'
import { peekFirstByte } from '@settee/wire/internal'
import { rpcError } from '../errors.ts'
import type { ServedMethod } from '../server/served-methods.ts'
import type { ServedService } from '../server/served-services.ts'
import type { ProtocolOptions, ServerProtocol } from '../server/server-protocol.ts'
import { createHealthMethods } from './health.ts'
import { http2Options, maxCallsPerConnection } from './limits.ts'
import { chooseServedFormat } from './message-format.ts'
import { decodeText, readServiceChoice } from './metadata.ts'
import { GrpcServerCall, prepareRefusal, type ArrivedCall } from './server-call.ts'
import { findOverload } from './triple.ts'

/** The first bytes of HTTP/2. No method of HTTP/1 begins with them. */
const preface = 'PRI'
/** How long each step of a connection's start and end may take, in ms. */
const stepLimitMs = 5000
const explanation =
  'This port serves remote calls over Bolt, Dubbo and gRPC (HTTP/2). It does not serve HTTP/1.\n'
const http1Response =
  'HTTP/1.1 505 HTTP Version Not Supported\r\ncontent-type: text/plain\r\nconnection: close\r\n' +
  `content-length: ${explanation.length}\r\n\r\n${explanation}`

export class GrpcProtocol implements ServerProtocol {
  readonly #options: ProtocolOptions
  readonly #server: GrpcServer
  readonly #shutdown = new AbortController()
  /** The connections that are not known to use HTTP/2. */
  readonly #otherSockets = new Set<Socket>()

  constructor(options: ProtocolOptions) {
    const { clock, maxFrameBytes, log } = options
    this.#options = options
    setMaxListeners(0, this.#shutdown.signal)
    const healthMethods = new Map(
      Object.entries(createHealthMethods(options, this.#shutdown.signal)),
    )
    this.#server = new GrpcServer({
      name: 'rpc',
      methods: {},
      findMethod: (path, call) => this.#findMethod(path, call, healthMethods.get(path)),
      onError: (error) => log.error(`a gRPC call could not be served: ${messageOf(error)}`),
      maxMessageBytes: maxFrameBytes,
      maxConcurrentCalls: maxCallsPerConnection,
      http2: http2Options,
      ...(options.isLocal === true && { keepaliveMs: longestTimerMs }),
      clock,
    })
  }

  accept(socket: Socket): void {
    const timer = this.#options.clock.after(stepLimitMs, () => socket.destroy())
    const forget = (): void => {
      timer.cancel()
      this.#otherSockets.delete(socket)
    }
    this.#otherSockets.add(socket.once('close', forget))
    let firstBytes = ''
    const waitForPreface = (bytes: Buffer): number => {
      firstBytes = bytes.toString('latin1', 0, preface.length)
      return bytes.length < preface.length ? Infinity : 0
    }
    const onFirstBytes = (): void => {
      if (firstBytes !== preface) return void socket.resume().end(http1Response)
      forget()
      this.#server.accept(socket)
    }
    peekFirstByte(socket, onFirstBytes, waitForPreface)
  }

  async announceShutdown(): Promise<void> {
    this.#shutdown.abort()
    this.#server.goAway()
    // A call that was accepted before GOAWAY counts as running only when its request has arrived.
    await this.#server.waitForRequests(stepLimitMs)
  }

  async stop(): Promise<void> {
    for (const socket of this.#otherSockets) socket.destroy()
    this.#server.goAway()
    await this.#server.flush(stepLimitMs)
    await this.#server.stop()
  }

  /** @param builtIn answers if the application does not serve the path itself. */
  #findMethod(path: string, grpcCall: GrpcCall, builtIn: GrpcMethod | undefined): GrpcMethod {
    const { metadata } = grpcCall
    const [, interfaceName = '', name = ''] = path.split('/', 3).map(decodeText)
    const choice = readServiceChoice(metadata)
    const service = this.#options.services.find(interfaceName, ...choice)
    const overloads = service?.overloadsOf(name) ?? []
    const [served] = overloads
    if (served === undefined && builtIn !== undefined) return builtIn
    try {
      if (served === undefined) {
        throw unknownMethodError(this.#options.services, interfaceName, choice, name)
      }
      if (overloads.length > 1) return this.#createOverloadedMethod(service!, name, grpcCall)
      return this.#createMethod(served, grpcCall)
    } catch (error) {
      throw prepareRefusal(error as SetteeError, grpcCall)
    }
  }

  /** Only the request tells which overload of a Java method is meant. */
  #createOverloadedMethod(service: ServedService, name: string, grpcCall: GrpcCall): GrpcMethod {
    const arrivalMs = this.#options.clock.monotonic()
    return {
      serverStream: async (request, stream) => {
        let arrived: ArrivedCall
        try {
          arrived = prepareCall(findOverload(service, name, request), grpcCall, arrivalMs)
        } catch (error) {
          throw prepareRefusal(error as SetteeError, grpcCall)
        }
        if (arrived.served.method.streams !== undefined) await this.#run(arrived, request, stream)
        else await stream.send(await this.#run(arrived, request, undefined))
      },
    }
  }

  #createMethod(served: ServedMethod, grpcCall: GrpcCall): GrpcMethod {
    const arrived = prepareCall(served, grpcCall, this.#options.clock.monotonic())
    switch (served.method.streams) {
      case undefined:
        return { unary: (request) => this.#run(arrived, request, undefined) }
      case 'response':
        return {
          serverStream: async (request, stream) => {
            await this.#run(arrived, request, stream)
          },
        }
      case 'request':
        return {
          stream: async (stream) => void stream.send(await this.#run(arrived, undefined, stream)),
        }
      case 'both':
        return {
          stream: async (stream) => {
            await this.#run(arrived, undefined, stream)
          },
        }
    }
  }

  /** @param message undefined if the request is a stream. */
  #run(
    arrived: ArrivedCall,
    message: Buffer | undefined,
    stream: GrpcStream | undefined,
  ): Promise<Uint8Array> {
    const { runner } = this.#options
    const call = new GrpcServerCall(arrived, message?.length ?? 0, stream, this.#options)
    if (!runner.admit(call) || !runner.authorize(arrived.served, call)) return call.outcome
    let request: unknown
    try {
      request = message === undefined ? call.readRequests() : arrived.format.request.decode(message)
    } catch (error) {
      runner.refuseUnreadable(call, `${arrived.served.where}: ${messageOf(error)}`)
      return call.outcome
    }
    runner.run(arrived.served, request, call)
    return call.outcome
  }
}

/** Chooses the format of the messages and the headers of the response. */
function prepareCall(served: ServedMethod, grpcCall: GrpcCall, arrivalMs: number): ArrivedCall {
  const format = chooseServedFormat(served.method, grpcCall.metadata)
  grpcCall.responseHeaders = { 'content-type': format.contentType }
  if (grpcCall.metadata['grpc-encoding'] === 'gzip') grpcCall.compression = 'gzip'
  return { grpcCall, served, format, deadlineMs: arrivalMs + grpcCall.timeoutMs }
}

function unknownMethodError(
  services: ProtocolOptions['services'],
  interfaceName: string,
  [version, uniqueId]: string[],
  name: string,
): SetteeError {
  const serviceName = [interfaceName, version || '1.0', ...(uniqueId ? [uniqueId] : [])].join(':')
  return rpcError(
    'SETTEE_RPC_UNKNOWN_METHOD',
    `${serviceName}.${name} is not served here; check that caller and provider have the same contract${services.describeOthers(serviceName)}`,
  )
}
