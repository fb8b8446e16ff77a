/** The client's Bolt connection to one provider. */
import { BoltPeer, frameLength } from '@settee/bolt/internal'
import type { SetteeError } from '@settee/kit/internal'
import type { Connection } from '@settee/wire/internal'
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
import { CancelCall, ClientCall } from './client-call.ts'
import { chooseTemplate, speaksSettee } from './request-templates.ts'
import { shutdownClass } from './protocol.ts'
import { ShutdownNotice } from './shutdown-notice.ts'

export class BoltTransport extends FramedTransport<BoltPeer> implements Transport {
  readonly system = 'sofarpc'
  /** Whether the provider has announced its shutdown on the current connection. */
  #isStopping = false

  constructor(options: TransportOptions) {
    super(options, frameLength, options.maxFrameBytes)
  }

  get isOpen(): boolean {
    return this.peer?.connection.isOpen === true && !this.#isStopping
  }

  call(
    method: CalledMethod,
    provider: CalledProvider,
    request: unknown,
    context: CallContext,
    { timeoutMs, nowMs }: CallTiming,
  ): OutgoingCall {
    const { health } = this.options
    const template = chooseTemplate(method, provider)
    if (template instanceof Error) return new UnsentCall(template)
    const content = request instanceof HeldRequest ? request.contentFor(template.codec) : request
    const call = new ClientCall(template, content, timeoutMs, context, method)
    call.proof = method.proof
    if (method.method.isOneway) {
      health.onSend(false)
      this.peer!.sendOneway(call)
    } else {
      call.reportTo(health)
      this.peer!.call(call, nowMs)
    }
    return call
  }

  cancel(
    call: ClientCall,
    _provider: CalledProvider,
    error: SetteeError,
    remainingMs: number,
  ): void {
    const { peer } = this
    if (peer === undefined || !peer.connection.isOpen || !peer.cancel(call)) return
    call.reject(error)
    // If the connection is congested, the cancellation is queued. It is sent if the provider
    // resumes reading before the call's deadline.
    if (call.wasSent && speaksSettee(call.template)) {
      peer.sendOneway(new CancelCall(call.requestId, Math.max(remainingMs, 1)))
    }
  }

  protected createPeer(connection: Connection): BoltPeer {
    const { clock, wheel, isLocal, onChange } = this.options
    const peer = new BoltPeer({
      connection,
      clock,
      wheel,
      ...(isLocal && { heartbeatIdleMs: 0, readIdleMs: 0 }),
      onRequest: ({ className }) => {
        if (className !== shutdownClass) return
        // The own server takes local calls until the other modules have closed.
        this.#isStopping = !isLocal
        peer.sendOneway(new ShutdownNotice())
        onChange(undefined)
      },
    })
    this.#isStopping = false
    return peer
  }
}
