/**
 * One side of a Bolt connection. Both sides can send requests, responses and heartbeats.
 *
 *     caller                                        callee
 *       | request, id n, timeout  ------------------>  |  onRequest, then answer(n)
 *       | <------------------  response, id n, status  |
 *       | heartbeat after 15 s of silence  --------->  |
 *       | <----------------------- heartbeat response  |  50 s without any byte: closed
 *
 * A call is one object that writes its own headers, so nothing else is allocated for it. `Calls` in
 * `wire` describes how calls are queued. SOFABolt's equivalents: RpcRemoting,
 * RpcHeartbeatTrigger and ServerIdleHandler.
 */
import { isSetteeError, longestTimerMs, messageOf } from '@settee/kit/internal'
import type { Clock, SetteeError, Timer } from '@settee/kit/internal'
import {
  Call,
  Calls,
  watchIdle,
  wireError,
  type ByteReader,
  type ByteWriter,
  type Connection,
  type ConnectionHandler,
  type IdleOptions,
  type TimerWheel,
} from '@settee/wire/internal'
import { boltV1, type BoltDialect } from './dialect.ts'
import { BoltFrame, frameType, messageTooLarge, noBytes } from './frame.ts'
import { FrameEncoder } from './frame-encoder.ts'
import { encodeHeartbeat, encodeHeartbeatAck } from './heartbeat.ts'
import type { RequestTemplate, ResponseTemplate } from './template.ts'

/** The base class of a call. Either `onAnswer` or `onFailure` is called, once. */
export abstract class BoltCall extends Call {
  abstract readonly template: RequestTemplate
  /** The value that the template's codec encodes when the call is sent. */
  abstract readonly content: unknown
  /** Appends header entries that differ from call to call. */
  writeHeaders(_encoder: FrameEncoder): void {}
  /** The frame is valid only during this method. An exception fails only this call. */
  abstract onAnswer(frame: BoltFrame): void
}

/** The response to a request. */
export interface BoltAnswer {
  /** The id of the request, including its sign. */
  readonly requestId: number
  /** The template must use the dialect of the request. */
  readonly template: ResponseTemplate
  /** See `responseStatus`. */
  readonly status: number
  readonly content: unknown
  /** When the caller stops waiting, in monotonic ms of the clock; undefined means never. */
  readonly deadlineMs?: number | undefined
  /** Appends header entries that differ from response to response. */
  writeHeaders(encoder: FrameEncoder): void
}

/**
 * `heartbeatIdleMs` defaults to 15,000. `readIdleMs` defaults to a little more than three heartbeat
 * periods, or to 90,000 if heartbeats are off.
 */
export interface BoltPeerOptions extends IdleOptions {
  readonly connection: Connection
  readonly clock: Clock
  readonly wheel: TimerWheel
  /**
   * Receives each request; the frame is valid during the call. Without it requests are not served.
   */
  readonly onRequest?: (frame: BoltFrame, peer: BoltPeer) => void
  /**
   * Receives the beginning of each request that exceeds the connection's `maxFrameBytes`, so that
   * the server can still respond (see `BoltFrame.isCut`). Without this callback, such a request
   * closes the connection.
   */
  readonly onLargeRequest?: (frame: BoltFrame, error: SetteeError) => void
  readonly onClose?: (reason: SetteeError, peer: BoltPeer) => void
  /** Called once when a congested connection has sent its backlog. */
  readonly onWritable?: (peer: BoltPeer) => void
  /** The limit of pending calls. Default 65,536. */
  readonly maxPendingCalls?: number
}

const defaultHeartbeatIdleMs = 15_000
/** The default of SOFABolt's server, which relies on the heartbeats of its clients. */
const defaultReadIdleMs = 90_000
/**
 * Heartbeats are not tracked as calls: they are exempt from the call limit and await no response.
 */
const heartbeatId = 0

export class BoltPeer implements ConnectionHandler {
  readonly connection: Connection
  readonly #options: BoltPeerOptions
  readonly #calls: Calls<BoltCall>
  readonly #frame = new BoltFrame()
  readonly #encoder: FrameEncoder
  readonly #idleWatch: Timer
  #dialect: BoltDialect = boltV1

  /** @throws SETTEE_WIRE_BAD_OPTION if a numeric option is out of range. */
  constructor(options: BoltPeerOptions) {
    const { connection, clock, wheel, maxPendingCalls } = options
    const { heartbeatIdleMs = defaultHeartbeatIdleMs } = options
    const { readIdleMs = computeReadIdleMs(heartbeatIdleMs) } = options
    this.#options = options
    this.connection = connection
    this.#encoder = new FrameEncoder({ maxFrameBytes: connection.maxFrameBytes })
    this.#calls = new Calls({
      connection,
      wheel,
      encode: this.#encodeCall,
      maxPendingCalls,
      peer: this,
    })
    this.#idleWatch = watchIdle(connection, {
      clock,
      heartbeatIdleMs,
      readIdleMs,
      sendHeartbeat: () => this.sendHeartbeat(),
    })
  }

  get pendingCount(): number {
    return this.#calls.size
  }

  /**
   * Sends a call, or queues it while the connection is congested. Never throws: failures go to the
   * call's `onFailure`.
   *
   * @param nowMs the clock's monotonic time from which the timeout counts, if it is known already.
   */
  call(call: BoltCall, nowMs?: number): void {
    this.#calls.start(call, nowMs)
  }

  /** Makes a one-way call. Its template must be of the oneway type. */
  sendOneway(call: BoltCall): void {
    this.#calls.startOneway(call)
  }

  /** Sends a heartbeat, unless the connection is congested. */
  sendHeartbeat(): void {
    const { connection } = this
    if (connection.isOpen && !connection.isCongested) {
      connection.send(this.#encodeHeartbeat, heartbeatId, true)
    }
  }

  /** Forgets a call without failing it. Returns whether it was still pending. */
  cancel(call: BoltCall): boolean {
    return this.#calls.cancel(call)
  }

  /** Sends a response. Throws the errors of the codec and the connection. */
  answer(response: BoltAnswer): void {
    this.connection.respond(this.#encodeResponse, response, response.deadlineMs)
  }

  /** Sends the backlog, then closes. Pending calls fail immediately. */
  close(reason: SetteeError): void {
    this.connection.close(reason)
    this.#calls.failAll(reason)
  }

  onFrame(reader: ByteReader): void {
    const frame = this.#frame
    frame.load(reader.chunk, reader.offset, reader.offset + reader.remaining)
    if (frame.isCut) this.#onLargeFrame(frame)
    else if (frame.type === frameType.response) this.#onResponse(frame)
    else if (frame.isHeartbeat) this.#acknowledgeHeartbeat(frame)
    else this.#options.onRequest?.(frame, this)
    frame.bytes = noBytes
  }

  onWritable(): void {
    this.#calls.sendWaiting()
    if (!this.connection.isCongested) this.#options.onWritable?.(this)
  }

  onClose(reason: SetteeError): void {
    this.#idleWatch.cancel()
    this.#calls.failAll(reason)
    this.#options.onClose?.(reason, this)
  }

  readonly #encodeCall = (writer: ByteWriter, call: BoltCall): void => {
    const encoder = this.#encoder
    encoder.beginRequest(writer, call.template, call.requestId, call.sentTimeoutMs)
    call.writeHeaders(encoder)
    encoder.finish(call.content)
  }

  readonly #encodeResponse = (writer: ByteWriter, response: BoltAnswer): void => {
    const encoder = this.#encoder
    encoder.beginResponse(writer, response.template, response.requestId, response.status)
    response.writeHeaders(encoder)
    encoder.finish(response.content)
  }

  #onResponse(frame: BoltFrame): void {
    // A heartbeat response needs no handling, because the connection has already recorded the
    // peer's activity.
    if (frame.requestId === heartbeatId && frame.isHeartbeat) return
    // The call may have timed out or been cancelled.
    const call = this.#calls.take(frame.requestId)
    if (call === undefined) return
    try {
      call.onAnswer(frame)
    } catch (error) {
      call.onFailure(
        isSetteeError(error)
          ? error
          : wireError('SETTEE_WIRE_BAD_FRAME', `the answer cannot be read: ${messageOf(error)}`),
      )
    }
  }

  /** An oversized frame affects only its own call; the rest of the frame is skipped. */
  #onLargeFrame(frame: BoltFrame): void {
    const sizeBytes = frame.contentEnd - frame.classStart
    const error = messageTooLarge(sizeBytes, this.connection.maxFrameBytes)
    if (frame.type !== frameType.response) {
      if (this.#options.onLargeRequest === undefined) throw error
      this.#options.onLargeRequest(frame, error)
      return
    }
    this.#calls.take(frame.requestId)?.onFailure(error)
  }

  #acknowledgeHeartbeat(frame: BoltFrame): void {
    this.#dialect = frame.dialect
    this.connection.send(this.#encodeHeartbeatAck, frame.requestId)
  }

  readonly #encodeHeartbeatAck = (writer: ByteWriter, requestId: number): void =>
    encodeHeartbeatAck(writer, this.#dialect, requestId)

  readonly #encodeHeartbeat = (writer: ByteWriter, requestId: number): void =>
    encodeHeartbeat(writer, this.#dialect, requestId)
}

/** The default of `readIdleMs` for a heartbeat period. */
function computeReadIdleMs(heartbeatIdleMs: number): number {
  if (heartbeatIdleMs === 0) return defaultReadIdleMs
  return Math.min(Math.round((heartbeatIdleMs * 10) / 3), longestTimerMs)
}
