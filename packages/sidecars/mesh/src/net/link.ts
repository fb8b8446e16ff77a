/**
 * A socket for a proxy. It differs from the `Connection` of `wire` in that another connection can
 * pause it, and that it can give up its descriptor together with the bytes that it has not yet
 * processed or sent. All plain sockets read into one shared buffer, and each writes once per turn
 * of the event loop.
 */
import { closeSync } from 'node:fs'
import { Socket, type OnReadOpts, type SocketConstructorOpts } from 'node:net'
import { probeDescriptors, resetOnDestroy } from './descriptors.ts'
import { dialledEvent } from './dialled.ts'
import { delayWriteError, hasEndedBefore, readRest } from './last-bytes.ts'
import type { OpeningError } from './opening.ts'

export interface LinkHandler {
  /**
   * Processes `bytes` up to `end`, and returns how many it has used. The rest comes again, before
   * the next bytes. The handler may change the bytes, and must copy what it keeps.
   */
  onData(bytes: Buffer, end: number): number
  /** The peer will send nothing more. The link stays open until `end` or `destroy` is called. */
  onEnd(): void
  /** The link was congested, and has now sent everything. */
  onDrain(): void
  /** Called once, never from within a method of the link, and not after `release` or `abandon`. */
  onClose(error: Error | undefined): void
}

/** What another process needs to continue a connection, apart from the descriptor. */
export interface LinkState {
  readonly unread: Uint8Array
  readonly unsent: Uint8Array
}

const readBuffer = Buffer.allocUnsafeSlow(128 * 1024)
const empty: Buffer = Buffer.alloc(0)
/** A link has an output buffer only while it has something to send, so idle links are small. */
const spareBuffers: Buffer[] = []
const spareBytes = 16 * 1024
const maxSpareCount = 256
const congestionBytes = 256 * 1024
/** A TLS socket needs up to this many turns of the event loop to pass its output to the kernel. */
const tlsWriteTurns = 3
let dirtyLinks: Link[] = []

const ignoringHandler: LinkHandler = { onData: () => 0, onEnd() {}, onDrain() {}, onClose() {} }

function flushAll(): void {
  const links = dirtyLinks
  dirtyLinks = []
  for (const link of links) {
    try {
      link.flush()
    } catch (error) {
      link.destroy(error as Error)
    }
  }
}

function keepSpare(buffer: Buffer): void {
  if (buffer.length === spareBytes && spareBuffers.length < maxSpareCount) spareBuffers.push(buffer)
}

export class Link {
  handler: LinkHandler = ignoringHandler
  /** The output buffer. `reserve` may replace it. */
  output: Buffer = empty
  /** False while the connection is being opened. The peer has read nothing until then. */
  hasOpened = true
  /** Whether the peer has closed its side. */
  hasEnded = false
  /** When bytes last arrived, and when the peer last accepted bytes. `sweep` sets both. */
  lastReadMs = 0
  lastWriteMs = 0
  /** While this has not changed, nothing that was added to the output has left the process. */
  writeCount = 0
  /** Whether another process may have a duplicate of the descriptor that it does not use. */
  isShared = false
  /** Whether the process from which the connection came may still forward responses. */
  awaitsOutput = false
  /** Whether the peer would take a close for the end of the data, so that `destroy` must reset. */
  isUnframed = false
  #socket!: Socket
  /** Whether the socket reads into the shared buffer, and its descriptor can be taken. */
  #isDirect = false
  #outputLength = 0
  #unread = empty
  #unreadLength = 0
  /** The write that libuv has not finished, and the part of it that was left at the last sweep. */
  #writing: Buffer | undefined
  #sweptUnsentBytes = 0
  /** The buffer of which `#writing` is a part. */
  #writingOutput = empty
  #hasRead = true
  #hasWritten = true
  #isDirty = false
  #wasCongested = false
  #isDelivering = false
  #mustRedeliver = false
  #isPaused = false
  #isFrozen = false
  #isEnding = false
  #isResetting = false
  #isClosed = false
  /** The descriptor of a frozen link that has no socket. */
  #parkedFd = -1
  #forward: ((bytes: Buffer) => void) | undefined
  #error: Error | undefined

  /** Takes an open descriptor. With `state`, the link starts frozen and has touched nothing. */
  static open(fd: number, state?: LinkState): Link {
    const link = new Link()
    link.#isFrozen = state !== undefined
    link.#attachDirect({ fd })
    if (state === undefined) return link
    link.#keepUnread(Buffer.from(state.unread), 0, state.unread.length)
    link.write(state.unsent)
    return link
  }

  /** Takes any socket, such as a TLS socket. The link cannot move. */
  static wrap(socket: Socket, openEvent?: string): Link {
    const link = new Link()
    link.#attach(socket)
    const read = (): void => void socket.on('data', link.#onChunk).resume()
    if (openEvent === undefined) read()
    else link.#awaitOpen(openEvent).once(openEvent, read)
    return link
  }

  /** Takes a placeholder, and continues with the socket that replaces it. The link cannot move. */
  static dialled(placeholder: Socket): Link {
    const link = new Link()
    link.#attach(placeholder)
    link.#awaitOpen(dialledEvent).once(dialledEvent, (socket: Socket) => {
      link.#detach()
      link.#attach(socket)
      socket.on('data', link.#onChunk).resume()
    })
    return link
  }

  /** Opens a plain connection. What is written meanwhile is sent once it is open. */
  static connect(host: string, port: number): Link {
    const link = new Link()
    link.#attachDirect({})
    link.#awaitOpen('connect')
    link.#socket.connect({ host, port })
    return link
  }

  get socket(): Socket {
    return this.#socket
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Whether the connection has ended with an error, such as a reset. */
  get hasFailed(): boolean {
    return this.#error !== undefined
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  get isFrozen(): boolean {
    return this.#isFrozen
  }

  get unreadBytes(): number {
    return this.#unreadLength
  }

  /** The bytes that the kernel has not accepted, at most. */
  get backlogBytes(): number {
    return this.#outputLength + (this.#writing?.length ?? 0)
  }

  /** If true, stop the source of the bytes until `onDrain`. */
  get isCongested(): boolean {
    return this.backlogBytes > congestionBytes
  }

  /** Whether `freeze` can be used. */
  get canMove(): boolean {
    return !this.#isClosed && !this.#isEnding && !this.hasEnded && this.descriptor >= 0
  }

  /** Adds `sizeBytes` to the output, and returns their position. Fill them before anything else. */
  reserve(sizeBytes: number): number {
    const position = this.#outputLength
    const length = (this.#outputLength = position + sizeBytes)
    if (length > this.output.length) this.#grow(position, length)
    if (length > congestionBytes || this.#writing !== undefined) {
      this.#wasCongested ||= this.isCongested
    }
    this.#flushSoon()
    return position
  }

  /** Copies bytes into the output, and returns their position. */
  write(bytes: Uint8Array, start = 0, end: number = bytes.length): number {
    const position = this.reserve(end - start)
    if (end - start === bytes.length) this.output.set(bytes, position)
    else Buffer.prototype.copy.call(bytes, this.output, position, start, end)
    return position
  }

  writeLatin1(text: string): void {
    const position = this.reserve(text.length)
    this.output.write(text, position, 'latin1')
  }

  /** Sends the output now. Otherwise that happens at the end of the turn. */
  flush(): void {
    this.#isDirty = false
    if (this.#forward !== undefined) return this.#forwardOutput(this.#forward)
    if (this.#isClosed) return this.#recycleOutput()
    if (this.#writing !== undefined || this.#isFrozen || !this.hasOpened) return
    if (this.#outputLength > 0) {
      const bytes = this.output.subarray(0, this.#outputLength)
      const socket = this.#socket
      // TLS finishes a write only in a later turn, and an empty write would cost it a system call.
      const hasCallback = 'encrypted' in socket
      if (hasCallback) socket.write(bytes, () => this.#onWritten(socket, bytes))
      else socket.write(bytes)
      this.writeCount++
      if (socket.errored !== null) return this.#readLastBytes(socket.errored)
      this.#hasWritten = true
      if (socket.writableLength > 0) {
        this.#writing = bytes
        this.#writingOutput = this.output
        this.output = empty
        this.#outputLength = 0
        // Otherwise only an unfinished write gets a callback, because a callback costs a tick.
        if (!hasCallback) socket.write(empty, () => this.#onWritten(socket, bytes))
        return
      }
      this.#recycleOutput()
    }
    if (this.#isEnding) this.#socket.end()
    if (!this.#wasCongested) return
    this.#wasCongested = false
    this.handler.onDrain()
  }

  pause(): void {
    if (this.#isPaused) return
    this.#isPaused = true
    this.#socket.pause()
  }

  /** Continues to read. The unread bytes come again first, possibly within this call. */
  resume(): void {
    if (!this.#isPaused || this.#isResetting) return
    this.#isPaused = false
    if (!this.#isFrozen && !this.#isClosed) this.#socket.resume()
    this.redeliver()
  }

  /** Passes the unread bytes to the handler again, possibly within this call. */
  redeliver(): void {
    if (this.#isDelivering) this.#mustRedeliver = true
    else if (this.#unreadLength > 0) this.#receive(empty, 0)
  }

  /** Sends the output and then closes this side. The link closes when the peer has closed too. */
  end(): void {
    if (this.#isEnding || this.#isResetting) return
    this.#isEnding = true
    this.#flushSoon()
  }

  /** Sends as much of the output as the kernel takes at once, and then resets the connection. */
  reset(): void {
    if (this.#isClosed || this.#isResetting) return
    this.#isResetting = this.isUnframed = true
    this.#wasCongested = false
    this.pause()
    this.#destroyWhenSent('encrypted' in this.#socket ? tlsWriteTurns : 0)
  }

  destroy(error?: Error): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#error ??= error
    // Closing alone would tell the peer nothing while the duplicate exists.
    if (this.isShared) probeDescriptors().descriptors!.shutDown(this.descriptor)
    // The descriptor of a frozen link must stay valid, because it is about to be sent.
    if (!this.#isFrozen) this.#close()
  }

  /** Updates `lastReadMs` and `lastWriteMs`, so that the hot path need not read the clock. */
  sweep(nowMs: number): void {
    const isWriting = this.#writing !== undefined
    const unsentBytes = isWriting ? probeDescriptors().descriptors?.countUnsent(this.#socket) : 0
    // Output that only waits for the end of the turn has not stalled.
    if (this.#isDirty && !isWriting) this.#hasWritten = true
    if (this.#hasRead) this.lastReadMs = nowMs
    // Output of this turn has not been offered to the peer yet, so the peer has not stalled.
    const isFresh = !isWriting && this.#outputLength > 0
    if (this.#hasWritten || isFresh || (unsentBytes ?? 0) < this.#sweptUnsentBytes)
      this.lastWriteMs = nowMs
    this.#sweptUnsentBytes = unsentBytes ?? 0
    this.#hasRead = this.#hasWritten = false
  }

  /** Returns a paused socket that starts with `bytes`, for TLS or HTTP/2. The link ends. */
  release(bytes: Buffer): Socket {
    let socket = this.#socket
    if (this.#isDirect) {
      const fd = probeDescriptors().descriptors!.duplicate(this.descriptor)
      socket = createSocket({ fd }).on('error', () => {})
      this.#detach().destroy()
    } else this.#detach().off('data', this.#onChunk)
    this.#isClosed = true
    socket.pause().unshift(Buffer.from(bytes))
    return socket
  }

  /** -1 unless the link can move. */
  get descriptor(): number {
    if (this.#parkedFd >= 0 || !this.#isDirect) return this.#parkedFd
    return probeDescriptors().descriptors?.descriptorOf(this.#socket) ?? -1
  }

  /**
   * Stops reading and writing, without the peer noticing. Then call `thaw` or `abandon`. Output
   * that is added meanwhile is kept, and is not part of the returned state.
   */
  freeze(): LinkState {
    if (this.#writing !== undefined) this.#cancelWrite(this.#writing)
    this.#isFrozen = true
    this.#socket.pause()
    return {
      unread: Buffer.from(this.#unread.subarray(0, this.#unreadLength)),
      unsent: Buffer.from(this.output.subarray(0, this.#outputLength)),
    }
  }

  thaw(): void {
    if (!this.#isFrozen) return
    this.#isFrozen = false
    if (this.#isClosed) return this.#close()
    if (this.#parkedFd >= 0) this.#attachDirect({ fd: this.#parkedFd })
    else if (!this.#isPaused) this.#socket.resume()
    this.#parkedFd = -1
    this.#flushSoon()
    this.redeliver()
  }

  /**
   * Closes the descriptor of a frozen link whose connection another process now serves. Output
   * beyond `state` goes to `forward`, whose argument is valid only during the call.
   */
  abandon(state: LinkState, forward: (bytes: Buffer) => void): void {
    // The other process will find that the connection has been shut down.
    if (this.#isClosed) return this.thaw()
    this.output = this.output.subarray(state.unsent.length)
    this.#outputLength = Math.max(this.#outputLength - state.unsent.length, 0)
    this.#forward = forward
    this.#isFrozen = false
    this.#isClosed = true
    this.#unreadLength = 0
    // `end` would shut the connection down for both processes.
    if (this.#parkedFd < 0) this.#detach().destroy()
    else this.#closeParked()
    this.flush()
  }

  #attachDirect(options: { fd?: number }): void {
    const callback = (size: number): boolean => {
      this.#hasRead = true
      this.#receive(readBuffer, size)
      // Node starts to read again after a pause that came in the same tick as the first resume.
      return !this.#isPaused && !this.#isFrozen
    }
    const socket = createSocket({ ...options, onread: { buffer: readBuffer, callback } })
    this.#isDirect = true
    this.#attach(socket)
    if (options.fd === undefined) return
    if (this.#isFrozen || this.#isPaused) socket.pause()
    else socket.resume()
  }

  #attach(socket: Socket): void {
    this.#socket = socket.setNoDelay(true)
    socket.allowHalfOpen = true
    if ('encrypted' in socket) delayWriteError(socket, (error) => (this.#error ??= error))
    socket.on('error', this.#onError).on('end', this.#onEnd).on('close', this.#onClose)
  }

  #detach(): Socket {
    return this.#socket.off('end', this.#onEnd).off('close', this.#onClose)
  }

  #awaitOpen(event: string): Socket {
    this.hasOpened = false
    return this.#socket.once(event, () => {
      this.hasOpened = true
      this.#flushSoon()
    })
  }

  readonly #onChunk = (chunk: Buffer): void => {
    this.#hasRead = true
    this.#receive(chunk, chunk.length)
  }

  readonly #onError = (error: OpeningError): void => {
    if (error.isRefusal === true) this.hasOpened = false
    this.#error ??= error
  }

  readonly #onEnd = (): void => {
    if (this.#error !== undefined && !hasEndedBefore(this.#error)) return
    this.hasEnded = true
    if (!this.#isClosed && this.#socket.errored === null) this.handler.onEnd()
  }

  readonly #onClose = (): void => {
    this.#isClosed = true
    this.#unread = empty
    this.#unreadLength = 0
    this.handler.onClose(this.#error)
  }

  #receive(bytes: Buffer, end: number): void {
    if (this.#isClosed) return
    const isHalted = this.#isPaused || this.#isFrozen
    const isKept = isHalted || this.#unreadLength > 0
    if (isKept) this.#keepUnread(bytes, 0, end)
    if (isHalted) return
    this.#isDelivering = true
    try {
      if (isKept) this.#dropUnread(this.handler.onData(this.#unread, this.#unreadLength))
      else this.#keepUnread(bytes, this.handler.onData(bytes, end), end)
    } catch (error) {
      // A bug that one connection's input triggers must not end all other connections.
      this.destroy(error as Error)
    }
    this.#isDelivering = false
    if (!this.#mustRedeliver) return
    this.#mustRedeliver = false
    this.redeliver()
  }

  #readLastBytes(error: Error): void {
    this.#recycleOutput()
    if (this.#isDelivering || this.descriptor < 0) return
    const bytes = readRest(this.descriptor)
    if (bytes.length > 0) this.#receive(bytes, bytes.length)
    if (this.hasEnded || this.#isClosed || !hasEndedBefore(error)) return
    this.hasEnded = true
    this.handler.onEnd()
  }

  #destroyWhenSent(turnCount: number): void {
    this.flush()
    if (turnCount === 0 || this.backlogBytes === 0) this.destroy()
    else setImmediate(() => this.#destroyWhenSent(turnCount - 1))
  }

  #keepUnread(bytes: Buffer, start: number, end: number): void {
    if (start === end) return
    const length = this.#unreadLength + end - start
    if (length > this.#unread.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(length, 2 * this.#unreadLength))
      this.#unread.copy(larger, 0, 0, this.#unreadLength)
      this.#unread = larger
    }
    bytes.copy(this.#unread, this.#unreadLength, start, end)
    this.#unreadLength = length
  }

  #dropUnread(usedBytes: number): void {
    if (usedBytes === 0) return
    this.#unreadLength -= usedBytes
    this.#unread = this.#unreadLength === 0 ? empty : this.#unread.subarray(usedBytes)
  }

  #grow(usedBytes: number, neededBytes: number): void {
    const larger =
      neededBytes <= spareBytes
        ? (spareBuffers.pop() ?? Buffer.allocUnsafeSlow(spareBytes))
        : Buffer.allocUnsafeSlow(Math.max(neededBytes, 2 * usedBytes))
    if (usedBytes > 0) this.output.copy(larger, 0, 0, usedBytes)
    this.output = larger
  }

  #recycleOutput(): void {
    if (this.#forward === undefined) keepSpare(this.output)
    this.output = empty
    this.#outputLength = 0
  }

  #flushSoon(): void {
    if (this.#isDirty) return
    this.#isDirty = true
    if (dirtyLinks.push(this) === 1) setImmediate(flushAll)
  }

  #forwardOutput(forward: (bytes: Buffer) => void): void {
    if (this.#outputLength > 0) forward(this.output.subarray(0, this.#outputLength))
    this.#recycleOutput()
  }

  #onWritten(socket: Socket, bytes: Buffer): void {
    if (socket !== this.#socket || socket.destroyed || bytes !== this.#writing) return
    keepSpare(this.#writingOutput)
    this.#writingOutput = empty
    this.#writing = undefined
    this.#hasWritten = true
    this.flush()
  }

  /** libuv cancels a write only by closing the socket, so a duplicate keeps the connection open. */
  #cancelWrite(writing: Buffer): void {
    const descriptors = probeDescriptors().descriptors!
    this.#parkedFd = descriptors.duplicate(this.descriptor)
    const rest = writing.subarray(writing.length - descriptors.countUnsent(this.#socket))
    this.#detach().destroy()
    this.#writing = undefined
    this.output = Buffer.concat([rest, this.output.subarray(0, this.#outputLength)])
    this.#outputLength = this.output.length
  }

  #close(): void {
    if (this.isUnframed) resetOnDestroy(this.#socket)
    if (this.#parkedFd < 0) return void this.#socket.destroy()
    this.#closeParked()
    queueMicrotask(() => this.handler.onClose(this.#error))
  }

  #closeParked(): void {
    closeSync(this.#parkedFd)
    this.#parkedFd = -1
    this.#isDirect = false
  }
}

/** `manualStart` is an undocumented option that keeps the socket from reading at once. */
function createSocket(options: { fd?: number; onread?: OnReadOpts }): Socket {
  const manualStart = options.fd !== undefined
  return new Socket({ ...options, allowHalfOpen: true, manualStart } as SocketConstructorOpts)
}
