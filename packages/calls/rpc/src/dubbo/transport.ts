/** The client's Dubbo connection to one provider. */
import { DubboPeer, frameLength } from '@settee/dubbo/internal'
import type { SetteeError } from '@settee/kit/internal'
import { wireError, type Connection } from '@settee/wire/internal'
import { FramedTransport } from '../client/framed-transport.ts'
import { HeldRequest } from '../client/held-request.ts'
import {
  UnsentCall,
  type CallContext,
  type CalledMethod,
  type CalledProvider,
  type CallTiming,
  type OutgoingCall,
  type Transport,
  type TransportOptions,
} from '../client/transport.ts'
import { rpcError } from '../errors.ts'
import { DubboClientCall, prepareMethod, type DubboMethod } from './client-call.ts'
import { frameLimitOf } from './protocol.ts'

const preparedMethods = new WeakMap<CalledMethod, DubboMethod>()

export function createDubboTransport(options: TransportOptions): Transport {
  return new DubboTransport(options)
}

class DubboTransport extends FramedTransport<DubboPeer> implements Transport {
  readonly system = 'apache_dubbo'
  /**
   * Whether the provider has answered a heartbeat on this connection. A Java provider that is full
   * or stopping accepts connections and closes them at once, which would lose the first calls.
   */
  #hasAnswered = false
  #isReadOnly = false

  constructor(options: TransportOptions) {
    super(options, frameLength, frameLimitOf(options.maxFrameBytes))
  }

  get isOpen(): boolean {
    return this.#hasAnswered && !this.#isReadOnly && this.peer?.connection.isOpen === true
  }

  call(
    called: CalledMethod,
    provider: CalledProvider,
    request: unknown,
    context: CallContext,
    { timeoutMs, nowMs }: CallTiming,
  ): OutgoingCall {
    const { encoding, streams, isOneway } = called.method
    if (streams !== undefined || (encoding !== undefined && encoding.format !== 'java')) {
      const message = `${called.where} was not called: dubbo:// carries neither streams nor protobuf; use tri://`
      return new UnsentCall(rpcError('SETTEE_RPC_BAD_CONTRACT', message))
    }
    let method = preparedMethods.get(called)
    const { proof } = called
    if (method === undefined || method.proof !== proof)
      preparedMethods.set(called, (method = prepareMethod(called, proof)))
    const { health } = this.options
    const value = request instanceof HeldRequest ? request.value : request
    const call = new DubboClientCall(method, value, context, timeoutMs, health)
    call.token = provider.parameters.get('token') ?? undefined
    health.onSend(!isOneway)
    this.peer!.call(call, nowMs)
    return call
  }

  /** The protocol cannot tell the provider, so its handler runs on. */
  cancel(call: DubboClientCall, _provider: CalledProvider, error: SetteeError): void {
    if (this.peer?.cancel(call) === true) call.reject(error)
  }

  protected createPeer(connection: Connection): DubboPeer {
    const { clock, wheel, onChange } = this.options
    const peer = new DubboPeer({
      connection,
      clock,
      wheel,
      heartbeatIdleMs: 15_000,
      readIdleMs: 50_000,
      onHeartbeatResponse: () => {
        if (this.#hasAnswered) return
        this.#hasAnswered = true
        onChange(undefined)
      },
      // The connection stays open. A new one would not be told again that the provider is stopping.
      onReadOnly: (isReadOnly) => {
        this.#isReadOnly = isReadOnly
        const message = `${connection.remoteAddress} is shutting down and takes no new calls`
        onChange(isReadOnly ? wireError('SETTEE_WIRE_CLOSED', message) : undefined)
      },
    })
    this.#hasAnswered = this.#isReadOnly = false
    peer.sendHeartbeat()
    return peer
  }
}
