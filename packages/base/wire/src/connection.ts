/**
 * One TCP connection that carries frames.
 *
 * Output: messages are encoded directly into the connection's arena and sent together, so a hundred
 * responses in one turn of the event loop cost one system call (measured: 6 to 12 times more
 * messages per CPU-second than one write each). Input: chunks are split into frames in place.
 *
 * The connection is congested when the operating system accepts no more bytes because the peer does
 * not read. Senders that can wait then wait for `onWritable`; other messages are buffered up to a
 * limit. The accepting side also stops reading from a peer that does not read its responses. The
 * connecting side always reads, so the two sides cannot deadlock.
 *
 * Requests that were read before the congestion still produce responses, possibly many. Each of
 * these is queued separately and dropped when its deadline passes.
 */
import type { Socket } from 'node:net'
import { isSetteeError, messageOf, numberOption, Queue, sizeRange } from '@settee/kit/internal'
import { type SetteeError } from '@settee/kit/internal'
import type { ByteReader } from './byte-reader.ts'
import { ByteWriter } from './byte-writer.ts'
import { badOption, wireError } from './errors.ts'
import { FrameSplitter, type FrameLength } from './frame-splitter.ts'
import { originOf, type Origin } from './admission.ts'
import { withRefusal } from './refused-connection.ts'

export interface ConnectionLimits {
  /** Largest frame that is accepted, in bytes. Default 8 MiB. */
  readonly maxFrameBytes?: number
  /**
   * The limit of bytes queued for the peer. Above this limit only short messages, such as
   * heartbeats and refusals, are sent, and at twice the limit the connection is closed. Default 64
   * MiB.
   */
  readonly maxBacklogBytes?: number
}

export interface ConnectionOptions extends ConnectionLimits {
  /** Whether the peer has opened the connection. Default false. */
  readonly isAccepted?: boolean
  /** A set that contains the connection until it is closed. */
  readonly all?: Set<Connection>
}

/** The callbacks through which a protocol handles a connection. */
export interface ConnectionHandler {
  /**
   * Receives one frame. The reader spans exactly that frame and is valid during the call. Throwing
   * closes the connection.
   */
  onFrame(reader: ByteReader): void
  /** Called once when the connection has closed, also if this side closed it. */
  onClose(reason: SetteeError): void
  /** Called once when a congested connection has sent its backlog. */
  onWritable?(): void
}

/** A response that is queued until the peer has read the earlier messages. */
export interface LateAnswer {
  readonly bytes: Buffer
  /** When the caller stops waiting for it, in monotonic ms; Infinity if unknown. */
  readonly deadlineMs: number
}

/**
 * Writes one message into the arena. It is a plain function, so that sending allocates no closure.
 */
export type Encoder<Message> = (writer: ByteWriter, message: Message) => void

const defaultMaxFrameBytes = 8 * 2 ** 20
const defaultMaxBacklogBytes = 64 * 2 ** 20
const arenaBytes = 16 * 1024
/**
 * The maximum bytes per write to the operating system. Writing in chunks shows whether a slow peer
 * is still reading, and detects congestion early when much is sent in one turn of the event loop.
 */
const writeChunkBytes = 128 * 1024
/** Messages up to this size, such as heartbeats and refusals, are sent despite a full backlog. */
const shortMessageBytes = 4096
/** When more bytes than this are queued, further responses go through `sendLate`. */
const deferThresholdBytes = 4 * writeChunkBytes
/** The maximum number of frames that are handled before their responses are flushed. */
const maxBurst = 1024
/** The timeout for the peer to close its side, in ms. */
const closeTimeoutMs = 5000
const emptyBuffer = Buffer.alloc(0)
const connectionsBySocket = new WeakMap<Socket, Connection>()

export class Connection {
  /**
   * All sockets share these listeners, because closures per socket would take a sixth of the memory
   * of an idle connection.
   */
  static readonly #listeners = Object.entries({
    data(this: Socket, chunk: Buffer) {
      connectionsBySocket.get(this)!.#onData(chunk)
    },
    end(this: Socket) {
      const ownerConnection = connectionsBySocket.get(this)!
      const message = `${ownerConnection.remoteAddress} closed the connection`
      ownerConnection.close(closedError(withRefusal(message, this)))
    },
    error(this: Socket, error: Error) {
      const ownerConnection = connectionsBySocket.get(this)!
      const message = `the connection to ${ownerConnection.remoteAddress} broke`
      ownerConnection.destroy(closedError(withRefusal(message, this, error), error))
    },
    close(this: Socket) {
      connectionsBySocket.get(this)!.#onSocketClosed()
    },
  })

  /** `ip:port` of the peer. */
  readonly remoteAddress: string
  /** `ip:port` of this side. */
  readonly localAddress: string
  /**
   * The largest frame that is accepted, in bytes. Outgoing frames should not exceed this size
   * either.
   */
  readonly maxFrameBytes: number
  /** For a listener with `hasGreeting`: the protocol sets this when the peer has authenticated. */
  isKnown = false
  readonly #socket: Socket
  readonly #writer: ByteWriter
  readonly #splitter: FrameSplitter
  readonly #isAccepted: boolean
  readonly #connectionSet: Set<Connection> | undefined
  readonly #maxBacklogBytes: number
  readonly #handler: ConnectionHandler
  /** Chunks of full arenas that are queued behind the current write. */
  readonly #writeChunks = new Queue<Buffer>()
  #writeChunksBytes = 0
  #deferredResponses: Set<LateAnswer> | undefined
  #deferredBytes = 0
  /** Whether the peer has read nothing between the last two polls of the idle watch. */
  #isStalled = false
  #state: 'open' | 'closing' | 'closed' = 'open'
  #closeReason: SetteeError | undefined
  #isCongested = false
  /** Whether the backlog contains responses. */
  #hasQueuedResponses = false
  #isFlushScheduled = false
  #hasPeerActivity = true
  #hasWritten = true
  /**
   * How many frames may be handled before the next flush. The number grows as long as the responses
   * are small.
   */
  #burstSize = 1
  #burstRemaining = 1

  constructor(
    socket: Socket,
    frameLength: FrameLength,
    handler: (connection: Connection) => ConnectionHandler,
    options: ConnectionOptions = {},
  ) {
    const { maxFrameBytes, maxBacklogBytes } = checkLimits(options)
    this.#socket = socket
    this.#isAccepted = options.isAccepted ?? false
    this.#maxBacklogBytes = maxBacklogBytes
    this.#writer = new ByteWriter(0, writeChunkBytes + maxBacklogBytes)
    this.remoteAddress = formatAddress(socket.remoteAddress, socket.remotePort)
    this.localAddress = formatAddress(socket.localAddress, socket.localPort)
    this.maxFrameBytes = maxFrameBytes
    this.#splitter = new FrameSplitter(frameLength, maxFrameBytes, this.#onFrame)
    socket.setNoDelay(true)
    connectionsBySocket.set(socket, this)
    for (const [event, listener] of Connection.#listeners) socket.on(event, listener)
    this.#handler = handler(this)
    this.#connectionSet = options.all?.add(this)
  }

  /** Where an accepted connection comes from. */
  get origin(): Origin {
    return originOf(this.#socket)
  }

  /** For `authenticate`. Do not read from it or write to it. */
  get socket(): Socket {
    return this.#socket
  }

  get isOpen(): boolean {
    return this.#state === 'open'
  }

  /** Why the connection is not open. */
  get closeReason(): SetteeError {
    return this.#closeReason ?? closedError(`the connection to ${this.remoteAddress} is closed`)
  }

  /**
   * Whether the operating system accepts no more bytes for the peer. Senders that can wait should
   * resume at `onWritable`.
   */
  get isCongested(): boolean {
    return this.#isCongested
  }

  /** Whether so many responses are queued that further ones must use {@link sendLate}. */
  get isFull(): boolean {
    return this.#isCongested && this.#hasQueuedResponses && this.#queuedBytes > deferThresholdBytes
  }

  /** Bytes that are queued and that the operating system has not accepted yet. */
  get backlogBytes(): number {
    return this.#queuedBytes + this.#deferredBytes
  }

  get #queuedBytes(): number {
    return this.#writer.length + this.#writeChunksBytes + this.#socket.writableLength
  }

  /**
   * Encodes `message` at the end of the queue; the next flush sends it. If the encoder throws,
   * nothing of the message is sent. Throws SETTEE_WIRE_CLOSED, or SETTEE_WIRE_OVERLOADED if the
   * backlog is over its limit and the message is not short.
   *
   * @param isRequest true unless the message is a response. Queued requests never pause reading.
   */
  send<Message>(encode: Encoder<Message>, message: Message, isRequest = false): void {
    if (this.#state !== 'open') throw this.closeReason
    const start = this.#writer.length
    try {
      encode(this.#writer, message)
    } catch (error) {
      this.#writer.truncate(start)
      throw error
    }
    if (!isRequest) this.#hasQueuedResponses = true
    if (this.#isCongested) this.#queueWhileCongested(start)
    else if (this.#writer.length > writeChunkBytes) this.#flush()
    else this.#scheduleFlush()
  }

  /**
   * Sends a response with {@link send}, or with {@link sendLate} if the connection is full.
   * @param deadlineMs when the caller stops waiting, in monotonic ms.
   */
  respond<Response>(encode: Encoder<Response>, response: Response, deadlineMs = Infinity): void {
    if (!this.isFull) return this.send(encode, response)
    const writer = new ByteWriter()
    encode(writer, response)
    // Copy to a buffer of the exact size, because the writer's arena is larger.
    this.sendLate({ bytes: Buffer.from(writer.bytes()), deadlineMs })
  }

  /**
   * Sends a response after the peer has read the backlog. While the peer keeps reading, any number
   * of responses may be deferred, because the peer has requested them. If the peer is stalled, this
   * method throws SETTEE_WIRE_OVERLOADED as {@link send} does.
   */
  sendLate(response: LateAnswer): void {
    if (this.#state !== 'open') throw this.closeReason
    if (this.#isStalled) this.#checkBacklogLimit(response.bytes.length, this.backlogBytes)
    this.#deferredResponses ??= new Set()
    this.#deferredResponses.add(response)
    this.#deferredBytes += response.bytes.length
  }

  /** Drops the queued responses whose deadline has passed. */
  dropLate(nowMs: number): void {
    for (const response of this.#deferredResponses ?? [])
      if (response.deadlineMs <= nowMs) this.#removeDeferred(response)
  }

  /** Whether the peer has sent or read anything since the last call of this method. */
  takeSignOfLife(): boolean {
    const hasPeerActivity = this.#hasPeerActivity
    this.#hasPeerActivity = false
    this.#isStalled = this.#isCongested && !hasPeerActivity
    return hasPeerActivity
  }

  /** Whether this side has sent anything since the last call of this method. */
  takeHasWritten(): boolean {
    const hasWritten = this.#hasWritten
    this.#hasWritten = false
    return hasWritten
  }

  /** Sends the backlog, then closes. */
  close(reason: SetteeError = closedError('closed by this side')): void {
    if (this.#state !== 'open') return
    this.#state = 'closing'
    this.#closeReason = reason
    const socket = this.#socket
    this.#queueArena()
    for (
      let writeChunk = this.#writeChunks.shift();
      writeChunk !== undefined;
      writeChunk = this.#writeChunks.shift()
    ) {
      socket.write(writeChunk)
    }
    this.#writeChunksBytes = 0
    for (const { bytes } of this.#deferredResponses ?? []) socket.write(bytes)
    this.#clearDeferred()
    const destroySocket = (): void => void socket.destroy()
    // The timeout is extended only when the peer reads, not when it sends.
    socket.setTimeout(closeTimeoutMs, destroySocket)
    if (this.#isAccepted) socket.pause()
    socket.end(() => {
      // A paused socket would not notice that the peer has closed its side.
      socket.resume()
      setTimeout(destroySocket, closeTimeoutMs).unref()
    })
  }

  /** Closes immediately and discards the backlog. */
  destroy(reason: SetteeError): void {
    if (this.#state === 'closed') return
    this.#state = 'closing'
    this.#closeReason ??= reason
    this.#socket.destroy()
  }

  // ---- input ----------------------------------------------------------------------------------

  #onData(chunk: Buffer): void {
    if (this.#state !== 'open') return
    this.#hasPeerActivity = true
    this.#burstRemaining = this.#burstSize
    this.#handleFrames(chunk)
  }

  readonly #onFrame = (reader: ByteReader): void => {
    this.#handler.onFrame(reader)
    if (!this.#isAccepted || --this.#burstRemaining > 0) return
    // Flush the responses first, to find out whether the peer reads them.
    this.#splitter.hold()
    this.#scheduleFlush()
  }

  /**
   * Handles the frames of `chunk`. Without a chunk, handles the frames that the splitter has held
   * back.
   */
  #handleFrames(chunk?: Buffer): void {
    try {
      if (chunk === undefined) this.#splitter.release()
      else this.#splitter.push(chunk)
    } catch (error) {
      const reason = isSetteeError(error)
        ? error
        : wireError('SETTEE_WIRE_BAD_FRAME', `a frame could not be handled: ${messageOf(error)}`, {
            cause: error,
          })
      // Responses to the frames before the bad one are still sent.
      this.close(reason)
      this.destroy(reason)
    }
  }

  // ---- output ---------------------------------------------------------------------------------

  /**
   * Flushes immediately instead of at the end of this turn of the event loop. Call it before code
   * that blocks the event loop for a long time.
   */
  flushNow(): void {
    if (this.#state === 'open') this.#flush()
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    // A client makes calls in reaction to many sockets, so it joins the messages of a whole turn of
    // the event loop into one write. A server flushes sooner, because it resumes reading this
    // socket only after the responses were sent.
    if (this.#isAccepted) queueMicrotask(this.#deferFlush)
    else setImmediate(this.#flushScheduled)
  }

  // A `nextTick` callback that is queued from a microtask runs after all microtasks, so the flush
  // includes the responses of asynchronous handlers.
  readonly #deferFlush = (): void => {
    process.nextTick(this.#flushScheduled)
  }

  readonly #flushScheduled = (): void => {
    this.#isFlushScheduled = false
    if (this.#state !== 'open') return
    this.#flush()
    if (this.#splitter.isHolding && !this.#socket.isPaused()) {
      this.#burstSize = Math.min(this.#burstSize * 2, maxBurst)
      this.#burstRemaining = this.#burstSize
      this.#handleFrames()
    }
  }

  /** Writes the backlog until the operating system accepts no more. */
  #flush(): void {
    if (this.#isCongested || this.#writer.length === 0) return
    this.#hasWritten = true
    if (this.#writer.length > writeChunkBytes) {
      this.#queueArena()
      this.#writeQueuedChunks()
      return
    }
    // TLS completes each write one turn later, so a few buffered bytes do not indicate congestion.
    const isTls = 'encrypted' in this.#socket
    this.#socket.write(isTls ? Buffer.from(this.#writer.bytes()) : this.#writer.bytes())
    if (this.#socket.writableLength <= (isTls ? writeChunkBytes : 0)) {
      // The operating system accepted everything, so the arena can be reused.
      this.#writer.release()
      this.#hasQueuedResponses = false
    } else {
      this.#writer.take(arenaBytes)
      this.#waitForDrain()
    }
  }

  #queueArena(): void {
    const bytes = this.#writer.take(arenaBytes)
    for (let start = 0; start < bytes.length; start += writeChunkBytes) {
      this.#writeChunks.push(bytes.subarray(start, start + writeChunkBytes))
    }
    this.#writeChunksBytes += bytes.length
  }

  #writeQueuedChunks(): void {
    this.#burstSize = 1
    this.#hasWritten = true
    for (
      let writeChunk = this.#writeChunks.shift();
      writeChunk !== undefined;
      writeChunk = this.#writeChunks.shift()
    ) {
      this.#writeChunksBytes -= writeChunk.length
      this.#socket.write(writeChunk)
      if (this.#socket.writableLength > 0) return this.#waitForDrain()
    }
  }

  #waitForDrain(): void {
    this.#isCongested = true
    this.#hasPeerActivity = true
    this.#burstSize = 1
    if (this.#hasQueuedResponses) this.#stopReading()
    // The callback of an empty write runs when all earlier writes have completed.
    this.#socket.write(emptyBuffer, (error) => this.#onDrained(error))
  }

  #onDrained(error?: Error | null): void {
    if (this.#state !== 'open' || (error ?? undefined) !== undefined) return
    this.#hasPeerActivity = true
    this.#isCongested = false
    this.#isStalled = false
    this.#writeQueuedChunks()
    this.#flush()
    this.#writeDeferred()
    if (this.#isCongested) return
    this.#hasQueuedResponses = false
    if (this.#socket.isPaused()) {
      this.#socket.resume()
      this.#scheduleFlush()
    }
    this.#handler.onWritable?.()
  }

  #writeDeferred(): void {
    for (const response of this.#deferredResponses ?? []) {
      if (this.#isCongested) return
      this.#removeDeferred(response)
      this.#hasQueuedResponses = true
      this.#writer.raw(response.bytes)
      if (this.#writer.length > writeChunkBytes) this.#flush()
    }
    this.#flush()
  }

  #removeDeferred(response: LateAnswer): void {
    this.#deferredResponses?.delete(response)
    this.#deferredBytes -= response.bytes.length
  }

  #clearDeferred(): void {
    this.#deferredResponses?.clear()
    this.#deferredBytes = 0
  }

  #stopReading(): void {
    if (!this.#isAccepted) return
    this.#splitter.hold()
    this.#socket.pause()
  }

  /** Queues the message that begins at `start`, on a congested connection. */
  #queueWhileCongested(start: number): void {
    try {
      this.#checkBacklogLimit(this.#writer.length - start, this.#queuedBytes)
    } catch (error) {
      this.#writer.truncate(start)
      throw error
    }
    if (this.#hasQueuedResponses) this.#stopReading()
    if (this.#writer.length > writeChunkBytes) this.#queueArena()
  }

  /**
   * Over the backlog limit, refuses messages that are not short. At twice the limit, closes the
   * connection.
   */
  #checkBacklogLimit(sizeBytes: number, waitingBytes: number): void {
    if (waitingBytes <= this.#maxBacklogBytes) return
    const text = `${waitingBytes} bytes wait to be read by ${this.remoteAddress}; it is too slow`
    if (sizeBytes > shortMessageBytes) throw wireError('SETTEE_WIRE_OVERLOADED', text)
    if (waitingBytes > 2 * this.#maxBacklogBytes) this.destroy(closedError(text))
  }

  #onSocketClosed(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#writeChunks.clear()
    this.#clearDeferred()
    this.#connectionSet?.delete(this)
    this.#handler.onClose(this.closeReason)
  }
}

/** Validates limits early, before any connection is made. Throws SETTEE_WIRE_BAD_OPTION. */
export function checkLimits(limits: ConnectionLimits): Required<ConnectionLimits> {
  const sizeOption = (name: keyof ConnectionLimits, fallback: number): number =>
    numberOption(name, limits[name], fallback, sizeRange, badOption)
  return {
    maxFrameBytes: sizeOption('maxFrameBytes', defaultMaxFrameBytes),
    maxBacklogBytes: sizeOption('maxBacklogBytes', defaultMaxBacklogBytes),
  }
}

function closedError(message: string, cause?: unknown): SetteeError {
  return wireError('SETTEE_WIRE_CLOSED', message, cause === undefined ? {} : { cause })
}

/** Shows an IPv4-mapped IPv6 address as IPv4. */
function formatAddress(host: string | undefined, port: number | undefined): string {
  return `${host?.replace(/^::ffff:/, '') ?? 'unknown'}:${port ?? 0}`
}
