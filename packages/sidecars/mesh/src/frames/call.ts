/** A Bolt or Dubbo request. It keeps a copy of its frame until it has ended. */
import { messageOf } from '@settee/kit/internal'
import type { LogEntry } from '../access-log/entry.ts'
import { createFailure, type Failure } from '../core/failure.ts'
import type { Link } from '../net/link.ts'
import { Exchange } from '../proxy/exchange.ts'
import type { Verdict } from '../core/verdict.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import { returnBuffer, takeBuffer } from './buffers.ts'
import type { Caller, FrameCodec } from './codec.ts'
import { connectionTo } from './pool.ts'
import type { FrameUpstream } from './upstream.ts'

export abstract class FrameCall extends Exchange {
  readonly host = ''
  readonly path = ''
  readonly codec: FrameCodec<FrameCall>
  readonly dialect: number
  /** The frame is `bytes[0, sizeBytes)`, with the caller's id. */
  bytes: Buffer
  sizeBytes: number
  /** The size on arrival, which counts towards the limits. */
  readonly arrivedBytes: number
  /** The connection of the running attempt. */
  upstream: FrameUpstream | undefined
  /** The id on that connection; 0 while the request waits there to be sent. */
  upstreamId = 0
  /** Its id among the requests of the client's connection. */
  tableId = 0
  /** When it began to wait. */
  queuedAtMs = 0
  protected readonly canResend = true
  readonly #caller: Caller
  readonly #isReusable: boolean

  constructor(
    caller: Caller,
    codec: FrameCodec<FrameCall>,
    bytes: Buffer,
    start: number,
    end: number,
  ) {
    super(caller.source)
    this.#caller = caller
    this.codec = codec
    this.dialect = codec.dialect
    this.sizeBytes = this.arrivedBytes = end - start
    this.bytes = takeBuffer(end - start)
    bytes.copy(this.bytes, 0, start, end)
    // A filter may read a request after its end.
    this.#isReusable = caller.source.listener.filters.length === 0
  }

  abstract readonly isOneway: boolean
  /** The id by which the caller can cancel the request. */
  abstract readonly cancelId: number | undefined
  /**
   * Returns the caller's timeout, or 0.
   * @throws if the request cannot be routed.
   */
  protected abstract read(): number
  /** Appends the request with another id, and with the time that is left. */
  abstract writeRequest(link: Link, id: number, remainingMs: number): void
  /** Appends an upstream's response with the caller's id. */
  protected abstract writeResponse(link: Link, bytes: Buffer, start: number, end: number): void
  protected abstract encodeFailure(failure: Failure): Buffer

  /** Routes the request, unless `failure` is given. */
  begin(failure?: Failure): void {
    let timeoutMs = 0
    if (this.logEntry !== undefined) this.logEntry.received.bytes = this.arrivedBytes
    try {
      timeoutMs = this.read()
    } catch (error) {
      failure ??= createFailure('BAD_REQUEST', `the request cannot be routed: ${messageOf(error)}`)
    }
    failure ??= this.runtime.interceptor?.onRequest(this)
    if (failure === undefined) this.start(this.isOneway ? 0 : timeoutMs, this.sizeBytes)
    else this.reject(failure)
  }

  onFrame(verdict: Verdict, bytes: Buffer, start: number, end: number): void {
    if (!this.onResponse(verdict)) return
    const { interceptor } = this.runtime
    if (interceptor === undefined) return this.#forward(verdict, bytes, start, end)
    let changed: Buffer | undefined
    try {
      changed = interceptor.changeFrame(this, bytes, start, end)
    } catch (error) {
      return this.failAttempt('BAD_RESPONSE', `sent an invalid response: ${messageOf(error)}`)
    }
    const delay = interceptor.delayResponse(this)
    if (delay !== undefined) {
      this.#forwardLater(verdict, Buffer.from(changed ?? bytes.subarray(start, end)), delay)
    } else if (changed === undefined) this.#forward(verdict, bytes, start, end)
    else this.#forward(verdict, changed, 0, changed.length)
  }

  #forwardLater(verdict: Verdict, frame: Buffer, delay: Promise<Failure | undefined>): void {
    void delay.then((failure) => {
      if (failure !== undefined) this.fail(failure)
      else if (!this.isDone) this.#forward(verdict, frame, 0, frame.length)
    })
  }

  #forward(verdict: Verdict, bytes: Buffer, start: number, end: number): void {
    const failure = this.#caller.admitResponse(end - start)
    if (failure !== undefined) {
      this.endAttempt(verdict !== 'ok')
      return this.fail(failure)
    }
    this.writeResponse(this.#caller.link, bytes, start, end)
    if (this.logEntry !== undefined) this.#logResponse(this.logEntry, bytes, start, end)
    this.finish(verdict !== 'ok')
    this.#release()
  }

  #logResponse(entry: LogEntry, bytes: Buffer, start: number, end: number): void {
    // The first byte of a Bolt frame is its version, and v2 has two more bytes before the status.
    const isBolt = this.protocol === 'bolt'
    entry.onResponse(isBolt ? bytes.readUInt16BE(start + 8 + 2 * bytes[start]!) : bytes[start + 3]!)
    entry.sent.bytes = end - start
  }

  /** A one-way request ends when it has been written. */
  onOnewaySent(): void {
    this.finish(false)
    this.#release()
  }

  /** @param notifiesUpstream whether the caller has sent a cancellation, which its server understands. */
  abort(notifiesUpstream: boolean): void {
    if (this.isDone) return
    if (notifiesUpstream) this.upstream?.sendCancel(this)
    this.cancel()
    this.#release()
  }

  /** A request that has not left its queue was not executed, which a timeout would leave open. */
  override expire(): void {
    if (this.upstream === undefined || this.upstreamId !== 0) return super.expire()
    this.upstream.failWaiting(this)
  }

  protected send(endpoint: Endpoint): void {
    connectionTo(endpoint, this.codec, this.dialect).send(this)
  }

  protected sendCopy(endpoint: Endpoint): boolean {
    return connectionTo(endpoint, this.codec, this.dialect).sendCopy(this)
  }

  protected abortAttempt(): void {
    this.upstream?.forget(this)
  }

  protected respond(failure: Failure): void {
    if (!this.isOneway) this.#caller.link.write(this.encodeFailure(failure))
    this.#release()
  }

  /** Replaces `bytes[start, end)`. */
  protected splice(start: number, end: number, part: Uint8Array): void {
    const { bytes, sizeBytes } = this
    this.sizeBytes += part.length - (end - start)
    this.bytes = takeBuffer(this.sizeBytes)
    bytes.copy(this.bytes, 0, 0, start)
    this.bytes.set(part, start)
    bytes.copy(this.bytes, start + part.length, end, sizeBytes)
    if (this.#isReusable) returnBuffer(bytes)
  }

  #release(): void {
    if (this.#isReusable) returnBuffer(this.bytes)
    this.#caller.onCallEnd(this)
  }
}
