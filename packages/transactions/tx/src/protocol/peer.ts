/**
 * One end of a Seata connection, for client and coordinator: calls, responses and heartbeats.
 *
 *     caller                                           callee
 *       | request, id n  ---------------------------->  |  onRequest, then answer(n)
 *       | <-------------------------  response, id n    |
 *       | MergedWarp, id m, of n1 n2  --------------->  |  onRequest twice
 *       | <-  response n1, response n2 (2.3 and newer)  |
 *       | <-  MergeResult m of both (older clients)     |
 *       | heartbeat after 5 s of silence  ----------->  |
 *       | <--------------------------  its response     |  15 s without any byte: closed
 *
 * `Calls` of the package `wire` describes how calls wait. Sending never throws because of the peer,
 * since responses are sent from journal and database callbacks that would not catch it. Based on
 * AbstractNettyRemoting, ServerOnRequestProcessor and ClientOnResponseProcessor in
 * org.apache.seata.core.rpc.
 */
import { countRange, isSetteeError, messageOf, numberOption } from '@settee/kit/internal'
import type { Clock, SetteeError, Timer } from '@settee/kit/internal'
import {
  Call,
  Calls,
  watchIdle,
  type ByteReader,
  type ByteWriter,
  type Connection,
  type ConnectionHandler,
  type IdleOptions,
  type TimerWheel,
} from '@settee/wire/internal'
import { txError } from '../errors.ts'
import { OpenMerges } from './open-merges.ts'
import {
  clientFrameVersion,
  createFrameHeader,
  decodeFrameHeader,
  decodeMessage,
  encodeFrame,
  encodeHeartbeat,
  FrameType,
  mergedReplyForm,
  MessageType,
  replyVersion,
  type HeartbeatFrame,
  type MergedWarpMessage,
  type Message,
  type MessageFrame,
  type RequestMessage,
  type ResponseMessage,
  type UndoLogDeleteRequest,
} from './index.ts'

/** The requests that have a response. */
export type AnsweredRequest = Exclude<RequestMessage, UndoLogDeleteRequest>

/** The base class of calls. Exactly one of `onAnswer` and `onFailure` is called, once. */
export abstract class SeataCall extends Call {
  abstract readonly message: AnsweredRequest
  /** Receives a response of the type that matches the request. Must not throw. */
  abstract onAnswer(message: ResponseMessage): void
}

/** `heartbeatIdleMs` defaults to 0, which suits a coordinator, and `readIdleMs` to 15,000. */
export interface SeataPeerOptions extends IdleOptions {
  readonly connection: Connection
  readonly clock: Clock
  readonly wheel: TimerWheel
  /**
   * Receives each request, and each part of a MergedWarp separately. A request of frame type
   * RequestSync needs one call of {@link SeataPeer.answer}. Throwing closes the connection. Without
   * this option, requests are dropped.
   */
  readonly onRequest?: (
    message: RequestMessage,
    requestId: number,
    frameType: FrameType,
    peer: SeataPeer,
  ) => void
  readonly onClose?: (reason: SetteeError, peer: SeataPeer) => void
  /**
   * Called for each frame with an invalid body. The frame is dropped and the connection stays open.
   */
  readonly onBadMessage?: (error: SetteeError, peer: SeataPeer) => void
  /** The maximum number of calls that may wait for a response. Default 65,536. */
  readonly maxPendingCalls?: number
  /**
   * The maximum number of merged frames with unanswered parts; exceeding it closes the connection.
   * Default 4096.
   */
  readonly maxOpenMerges?: number
  /** Whether the peer is a client, which is not trusted before it has registered. */
  readonly awaitsRegistration?: boolean
}

/** The size to which a compressed frame may expand before its sender has registered. */
const maxAnonymousBytes = 256 * 1024

type Mutable<Value> = { -readonly [Key in keyof Value]: Value[Key] }

export class SeataPeer implements ConnectionHandler {
  readonly connection: Connection
  /** The version that the client registered with. It determines how MergedWarps are answered. */
  clientVersion = ''
  readonly #options: SeataPeerOptions
  readonly #calls: Calls<SeataCall>
  readonly #merges: OpenMerges
  readonly #idleWatch: Timer
  readonly #header = createFrameHeader()
  // Reused for every outgoing frame, so that sending allocates nothing.
  readonly #frame: Mutable<MessageFrame>
  readonly #heartbeat: Mutable<HeartbeatFrame> = {
    version: clientFrameVersion,
    frameType: FrameType.HeartbeatRequest,
    requestId: 0,
  }
  /** The frame version that the peer uses. Responses and requests are sent in this version. */
  #version = clientFrameVersion
  /** That of the peer's last request. As in Seata, responses use it too. */
  #compressor = 0

  /** @throws SETTEE_WIRE_BAD_OPTION or SETTEE_TX_BAD_OPTION for a number out of range. */
  constructor(options: SeataPeerOptions) {
    const { connection, clock, wheel, readIdleMs = 15_000, heartbeatIdleMs = 0 } = options
    const { maxPendingCalls, maxOpenMerges } = options
    this.#options = options
    this.connection = connection
    this.#calls = new Calls({
      connection,
      wheel,
      encode: this.#encodeCall,
      maxPendingCalls,
      peer: this,
    })
    this.#merges = new OpenMerges(
      numberOption('maxOpenMerges', maxOpenMerges, 4096, countRange, badOption),
    )
    this.#frame = {
      version: clientFrameVersion,
      frameType: FrameType.Response,
      requestId: 0,
      message: noMessage,
      compressor: 0,
    }
    this.#idleWatch = watchIdle(connection, {
      clock,
      readIdleMs,
      heartbeatIdleMs,
      sendHeartbeat: () => this.#sendHeartbeat(FrameType.HeartbeatRequest, 0),
    })
  }

  get pendingCount(): number {
    return this.#calls.size
  }

  /** Sends a call as soon as the connection is writable. */
  call(call: SeataCall): void {
    this.#calls.start(call)
  }

  /** Drops a call that its caller has abandoned. Returns whether it was still pending. */
  cancel(call: SeataCall): boolean {
    return this.#calls.cancel(call)
  }

  /**
   * Sends a request that has no response. It is dropped if the connection is closed or congested.
   */
  sendOneway(message: RequestMessage): void {
    const { isOpen, isCongested } = this.connection
    if (isOpen && !isCongested) this.#send(FrameType.RequestOneway, 0, message)
  }

  /**
   * Responds to a request; does nothing if the connection is closed. Closes the connection if the
   * peer does not read its responses. Also closes it if the response cannot be encoded, because the
   * peer would otherwise keep waiting.
   *
   * @param requestId the id that `onRequest` received.
   */
  answer(requestId: number, message: ResponseMessage): void {
    if (!this.connection.isOpen) return
    let frameId = requestId
    let frameMessage: Message = message
    if (OpenMerges.isPart(requestId)) {
      const merged = this.#merges.answer(requestId, message)
      if (merged === undefined) return
      frameId = merged.requestId
      frameMessage = merged.message
    }
    this.#send(FrameType.Response, frameId, frameMessage)
  }

  onFrame(reader: ByteReader): void {
    // Ignore frames that were already buffered when this side closed the connection.
    if (!this.connection.isOpen) return
    const header = this.#header
    // Decoding leaves this default in place if the frame type is unknown, so that such a frame is
    // dropped like an invalid request.
    header.frameType = FrameType.RequestSync as FrameType
    let message: Message
    try {
      const isAnonymous = this.clientVersion === '' && this.#options.awaitsRegistration
      const body = decodeFrameHeader(reader, header, isAnonymous ? maxAnonymousBytes : undefined)
      this.#version = replyVersion(header.version)
      if (header.frameType === FrameType.HeartbeatRequest) {
        return this.#sendHeartbeat(FrameType.HeartbeatResponse, header.requestId)
      }
      // A heartbeat response needs no handling: receiving it has already reset the idle timer.
      if (header.frameType === FrameType.HeartbeatResponse) return
      message = decodeMessage(body, header.version)
    } catch (error) {
      this.#onUnreadable(error)
      return
    }
    if (header.frameType === FrameType.Response) this.#onResponse(message)
    else this.#onRequest(message)
  }

  onWritable(): void {
    this.#calls.sendWaiting()
  }

  onClose(reason: SetteeError): void {
    this.#idleWatch.cancel()
    this.#merges.clear()
    this.#calls.failAll(reason)
    this.#options.onClose?.(reason, this)
  }

  #send(frameType: MessageFrame['frameType'], requestId: number, message: Message): void {
    try {
      this.connection.send(encodeFrame, this.#fillFrame(frameType, requestId, message))
    } catch (error) {
      const text = `a message for ${this.connection.remoteAddress} could not be sent`
      this.connection.destroy(
        isSetteeError(error)
          ? error
          : txError('SETTEE_TX_BAD_MESSAGE', `${text}: ${messageOf(error)}`, { cause: error }),
      )
    }
  }

  readonly #encodeCall = (writer: ByteWriter, { requestId, message }: SeataCall): void =>
    encodeFrame(writer, this.#fillFrame(FrameType.RequestSync, requestId, message))

  #fillFrame(
    frameType: MessageFrame['frameType'],
    requestId: number,
    message: Message,
  ): MessageFrame {
    const frame = this.#frame
    frame.version = this.#version
    frame.frameType = frameType
    frame.requestId = requestId
    frame.message = message
    frame.compressor = frameType === FrameType.Response ? this.#compressor : 0
    return frame
  }

  #onRequest(message: Message): void {
    const { frameType, requestId, compressor = 0 } = this.#header
    this.#compressor = compressor
    if (message.type === MessageType.MergedWarp) this.#onMergedWarp(message, requestId)
    else if (isRequest(message)) this.#options.onRequest?.(message, requestId, frameType, this)
    else this.#onBadMessage(unexpectedMessageError(message, 'a request'))
  }

  /** Java clients send MergedWarps as oneway, but still wait for the responses to their parts. */
  #onMergedWarp({ messages, messageIds }: MergedWarpMessage, frameId: number): void {
    for (const part of messages) {
      if (!isRequest(part) || part.type === MessageType.UndoLogDelete) {
        this.#onBadMessage(unexpectedMessageError(part, 'a part of a MergedWarp'))
        return
      }
    }
    const parts = messages as readonly AnsweredRequest[]
    const isSeparate = messageIds.length > 0 && mergedReplyForm(this.clientVersion) === 'separate'
    const firstPartId = isSeparate || parts.length === 0 ? 0 : this.#merges.open(frameId, parts)
    for (let i = 0; i < parts.length; i++) {
      const requestId = isSeparate ? messageIds[i]! : firstPartId + i
      this.#options.onRequest?.(parts[i]!, requestId, FrameType.RequestSync, this)
    }
  }

  #onResponse(message: Message): void {
    const { requestId } = this.#header
    if (message.type === MessageType.BatchResult) {
      const { messages, messageIds } = message
      for (let i = 0; i < messages.length; i++) this.#onSingleResponse(messageIds[i]!, messages[i]!)
    } else if (message.type === MessageType.MergeResult && message.messages.length === 1) {
      this.#onSingleResponse(requestId, message.messages[0]!)
    } else {
      this.#onSingleResponse(requestId, message)
    }
  }

  #onSingleResponse(requestId: number, message: Message): void {
    const call = this.#calls.take(requestId)
    // The call has timed out or was cancelled.
    if (call === undefined) return
    if (isResponseTo(message, call.message)) {
      call.onAnswer(message)
      return
    }
    const error = unexpectedMessageError(
      message,
      `the answer to a request of type ${call.message.type}`,
    )
    this.#onBadMessage(error)
    call.onFailure(error)
  }

  /** A complete but invalid frame fails only the call that it answers, not the connection. */
  #onUnreadable(error: unknown): void {
    if (!isSetteeError(error) || !affectsOnlyOneMessage(error)) throw error
    const { frameType, requestId } = this.#header
    this.#onBadMessage(error)
    if (frameType === FrameType.Response) this.#calls.take(requestId)?.onFailure(error)
  }

  #onBadMessage(error: SetteeError): void {
    this.#options.onBadMessage?.(error, this)
  }

  #sendHeartbeat(frameType: HeartbeatFrame['frameType'], requestId: number): void {
    const heartbeat = this.#heartbeat
    heartbeat.version = this.#version
    heartbeat.frameType = frameType
    heartbeat.requestId = requestId
    this.connection.send(encodeHeartbeat, heartbeat, frameType === FrameType.HeartbeatRequest)
  }
}

function badOption(message: string): SetteeError {
  return txError('SETTEE_TX_BAD_OPTION', message)
}

/** A placeholder until the first message is sent. */
const noMessage: Message = { type: MessageType.MergeResult, messages: [] }

/** Seata gives requests odd type codes, and each response the next even code. */
function isRequest(message: Message): message is RequestMessage {
  return (message.type & 1) === 1 && message.type !== MessageType.BatchResult
}

function isResponseTo(message: Message, request: AnsweredRequest): message is ResponseMessage {
  return message.type === request.type + 1
}

/** Whether only a field is invalid, so that the next frame can still be found. */
function affectsOnlyOneMessage(error: SetteeError): boolean {
  return error.code === 'SETTEE_TX_BAD_MESSAGE' || error.code === 'SETTEE_WIRE_TRUNCATED'
}

function unexpectedMessageError(message: Message, receivedAs: string): SetteeError {
  return txError(
    'SETTEE_TX_BAD_MESSAGE',
    `a message of type ${message.type} was received as ${receivedAs}; it was dropped`,
  )
}
