/** The client side of gRPC: the calls to one provider, their deadlines and their limits. */
import { grpcError } from '@settee/grpc/internal'
import {
  hasRequestStream,
  isSetteeError,
  serviceIdOf,
  type SetteeError,
} from '@settee/kit/internal'
import { wireError } from '@settee/wire/internal'
import { toTransportError, toUnsentError } from '../client/call-errors.ts'
import { HeldRequest } from '../client/held-request.ts'
import { UnsentCall, type CalledProvider } from '../client/transport.ts'
import type {
  CallContext,
  CallTiming,
  CalledMethod,
  OutgoingCall,
  Transport,
  TransportOptions,
} from '../client/transport.ts'
import { rpcError } from '../errors.ts'
import { GrpcClientCall, type CallObserver, type CallPlan } from './client-call.ts'
import { Connector } from './connector.ts'
import { maxCallsPerConnection } from './limits.ts'
import { chooseCalledFormat, encodeWithin, pathNameOf } from './message-format.ts'
import { writeMetadata, writeTimeout } from './metadata.ts'
import { RequestItems } from './request-items.ts'
import { adaptMetadataToDubbo, adaptMetadataToSofaRpc, isSofaRpcUrl } from './triple.ts'

/** With more unwritten requests than this, callers prefer another provider. */
const congestedBytes = 2 ** 20
/** With more than this, new calls are refused, as on a Bolt connection. */
const maxQueuedBytes = 64 * 2 ** 20

export class GrpcTransport implements Transport {
  readonly system = 'grpc'
  readonly #options: TransportOptions
  readonly #isOnDemand: boolean
  readonly #connector: Connector
  readonly #calls = new Set<GrpcClientCall>()
  readonly #observer: CallObserver
  #queuedBytes = 0
  #isClosed = false

  /** @param isOnDemand whether it only carries the streams of an endpoint with another protocol. */
  constructor(options: TransportOptions, isOnDemand = false) {
    const { health } = options
    this.#options = options
    this.#isOnDemand = isOnDemand
    this.#connector = new Connector(options, isOnDemand)
    this.#observer = {
      onQueued: (sizeBytes) => void (this.#queuedBytes += sizeBytes),
      onAnswer() {
        health.onFrame()
        health.onAnswer()
      },
      onEnd: (call) => void this.#calls.delete(call),
    }
  }

  get isOpen(): boolean {
    return this.#isOnDemand ? !this.#isClosed : this.#connector.current !== undefined
  }

  get isCongested(): boolean {
    return this.#queuedBytes > congestedBytes
  }

  get pendingCount(): number {
    return this.#calls.size
  }

  call(
    called: CalledMethod,
    provider: CalledProvider,
    request: unknown,
    context: CallContext,
    { timeoutMs, nowMs }: CallTiming,
  ): OutgoingCall {
    const { health, clock } = this.#options
    let plan: CallPlan
    try {
      this.#checkCapacity()
      const value = request instanceof HeldRequest ? request.value : request
      plan = this.#plan(called, provider, value, context, nowMs + timeoutMs)
    } catch (error) {
      const isBadOption = isSetteeError(error, 'SETTEE_RPC_BAD_OPTION')
      return new UnsentCall(isBadOption ? error : toUnsentError(error, called.where))
    }
    const call = new GrpcClientCall(plan, this.#observer)
    const isUnary = called.method.streams === undefined
    const { answerCount } = health
    this.#calls.add(call)
    health.onSend(isUnary)
    if (timeoutMs !== Infinity) {
      call.timer = clock.after(timeoutMs, () => {
        if (isUnary) health.onTimeout(timeoutMs, answerCount)
        const cause = grpcError(
          'DEADLINE_EXCEEDED',
          `the call has not ended within ${timeoutMs} ms`,
        )
        call.fail(rpcError('SETTEE_RPC_TIMEOUT', `${called.where}: ${cause.message}`, { cause }))
      })
    }
    void call.start(this.#connector)
    return call
  }

  cancel(call: GrpcClientCall, _provider: CalledProvider, error: SetteeError): void {
    call.fail(error)
  }

  sendHeartbeat(): void {
    this.#connector.current?.client.probe(() => this.#options.health.onFrame())
  }

  retryNow(): void {
    this.#connector.retryNow()
  }

  close(): void {
    this.#isClosed = true
    const reason = wireError('SETTEE_WIRE_CLOSED', 'the client has closed the connection')
    for (const call of this.#calls)
      call.fail((call.wasSent ? toTransportError : toUnsentError)(reason, call.where))
    this.#connector.close()
  }

  #checkCapacity(): void {
    if (this.#calls.size < maxCallsPerConnection && this.#queuedBytes < maxQueuedBytes) return
    const message = `${this.#calls.size} calls are in progress on the connection, with ${this.#queuedBytes} unsent bytes; try again later`
    throw wireError('SETTEE_WIRE_OVERLOADED', message)
  }

  #plan(
    called: CalledMethod,
    { endpoint, parameters, isSettee: mayBeSettee }: CalledProvider,
    value: unknown,
    context: CallContext,
    deadlineMs: number,
  ): CallPlan {
    const { method, contract, name } = called
    const { clock, maxFrameBytes } = this.#options
    // A `grpc://` address may belong to any gRPC server, unless it says otherwise.
    const isSettee = this.#isOnDemand ? mayBeSettee : parameters.has('settee')
    const { scheme } = endpoint
    const isSofaRpc = scheme === 'tri' && isSofaRpcUrl(parameters)
    const format = chooseCalledFormat(method, { isSettee, isSofaRpc })
    let callMetadata = writeMetadata(called, context, isSettee, called.proof)
    if (isSofaRpc) callMetadata = adaptMetadataToSofaRpc(callMetadata, contract)
    else if (scheme === 'tri' && !isSettee) callMetadata = adaptMetadataToDubbo(callMetadata)
    const metadata = {
      ...callMetadata,
      'content-type': format.contentType,
      ...(parameters.get('compression') === 'gzip' && { 'grpc-encoding': 'gzip' }),
    }
    const names = [serviceIdOf(contract).interfaceName, pathNameOf(name, method)]
    return {
      called,
      context,
      format,
      path: `/${names.map((one) => encodeURI(one).replaceAll('/', '%2F')).join('/')}`,
      createMetadata: () => ({ ...metadata, ...writeTimeout(deadlineMs - clock.monotonic()) }),
      request: hasRequestStream(method)
        ? takeRequestItems(value, context)
        : encodeWithin(format.request, value, maxFrameBytes),
      maxFrameBytes,
    }
  }
}

function takeRequestItems(request: unknown, { stream }: CallContext): RequestItems {
  const items = request as Partial<AsyncIterable<unknown>> | undefined
  if (typeof items?.[Symbol.asyncIterator] !== 'function')
    throw new TypeError('the request must be an AsyncIterable, such as an async generator')
  const requestItems = (stream!.requestItems ??= new RequestItems(items as AsyncIterable<unknown>))
  if (requestItems.isComplete) return requestItems
  throw new TypeError('an earlier attempt has consumed the stream of requests')
}
