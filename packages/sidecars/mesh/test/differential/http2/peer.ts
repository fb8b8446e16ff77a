/**
 * One end of an HTTP/2 connection that sends exactly the frames it is told to, and records what
 * arrives. `node:http2` would hide the faults that the sidecar has from it.
 */
import type { Socket } from 'node:net'
import { encodeFields, FieldDecoder, type Field } from './hpack.ts'

export const frameTypes = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
  unknown: 0xee,
} as const
const flagBits = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 0x20 } as const
export const settingIds = { initialWindow: 4, connectProtocol: 8 } as const

const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
const maxFrameBytes = 16_384
const firstWindowBytes = 65_535

/** A code of RST_STREAM, the loss of the connection, or a GOAWAY that excludes the stream. */
export type Abort = number | 'lost' | 'excluded'

/** One direction of a stream. */
export class Message {
  readonly interimHeads: Field[][] = []
  head: Field[] | undefined
  readonly chunks: Buffer[] = []
  sizeBytes = 0
  trailers: Field[] | undefined
  hasEnded = false

  addFields(fields: Field[]): void {
    if (this.head !== undefined) this.trailers = fields
    else if (/^1..$/.test(valueOf(fields, ':status') ?? '')) this.interimHeads.push(fields)
    else this.head = fields
  }

  addData(bytes: Buffer): void {
    this.chunks.push(bytes)
    this.sizeBytes += bytes.length
  }
}

export function valueOf(fields: readonly Field[] | undefined, name: string): string | undefined {
  return fields?.find((field) => field.name === name)?.value
}

export interface Framing {
  readonly endsStream?: boolean
  readonly isPadded?: boolean
  /** Whether a header block continues in a CONTINUATION frame. */
  readonly isSplit?: boolean
}

export class Stream {
  readonly peer: Peer
  readonly id: number
  readonly sent = new Message()
  readonly received = new Message()
  /** What the other end has done to the stream before it was complete. */
  abort: Abort | undefined
  wasResetHere = false
  /** The change of the sending window since the start. */
  windowChange = 0
  /** Each returns false while flow control holds it back. */
  readonly queue: (() => boolean)[] = []

  constructor(peer: Peer, id: number) {
    this.peer = peer
    this.id = id
  }

  get isClosed(): boolean {
    const isComplete = this.sent.hasEnded && this.received.hasEnded && this.queue.length === 0
    return isComplete || this.wasResetHere || this.abort !== undefined
  }

  sendFields(fields: Field[], { endsStream = false, isPadded, isSplit }: Framing = {}): void {
    this.sent.addFields(fields)
    this.sent.hasEnded = endsStream
    this.enqueue(() => {
      const block = encodeFields(fields)
      const firstBytes = Math.min(isSplit ? block.length >> 1 : block.length, maxFrameBytes - 8)
      const flags = (endsStream ? flagBits.endStream : 0) | (isPadded ? flagBits.padded : 0)
      const last = (end: number): number => (end >= block.length ? flagBits.endHeaders : 0)
      const first = pad(block.subarray(0, firstBytes), isPadded)
      this.peer.send(frameTypes.headers, flags | last(firstBytes), this.id, first)
      for (let at = firstBytes; at < block.length; at += maxFrameBytes) {
        const part = block.subarray(at, at + maxFrameBytes)
        this.peer.send(frameTypes.continuation, last(at + maxFrameBytes), this.id, part)
      }
    })
  }

  sendData(bytes: Buffer, { endsStream = false, isPadded = false }: Framing = {}): void {
    const { peer } = this
    let rest = bytes
    this.sent.addData(bytes)
    this.sent.hasEnded = endsStream
    this.queue.push(() => {
      do {
        const room = Math.min(peer.window, peer.streamWindow + this.windowChange, maxFrameBytes)
        if (room <= 0 && rest.length > 0) return false
        const hasPadding = isPadded && room > 8
        const part = rest.subarray(0, Math.max(room, 0) - (hasPadding ? 8 : 0))
        const payload = pad(part, hasPadding)
        rest = rest.subarray(part.length)
        peer.window -= payload.length
        this.windowChange -= payload.length
        const end = endsStream && rest.length === 0 ? flagBits.endStream : 0
        peer.send(frameTypes.data, end | (hasPadding ? flagBits.padded : 0), this.id, payload)
      } while (rest.length > 0)
      return true
    })
  }

  reset(code: number): void {
    this.enqueue(() => {
      this.wasResetHere = true
      this.peer.send(frameTypes.reset, 0, this.id, encodeIntegers(code))
    })
  }

  /** Runs `action` after the frames that are waiting for the window. */
  enqueue(action: () => void): void {
    this.queue.push(() => (action(), true))
  }
}

export interface PeerOptions {
  readonly isClient: boolean
  readonly settings: Readonly<Record<number, number>>
  /** The TCP socket, if `socket` is TLS. */
  readonly tcpSocket?: Socket
  /** Called for each stream that a client opens, when its head has arrived. */
  readonly onStream?: (stream: Stream) => void
  /** Called whenever something has arrived or closed. */
  readonly onChange: () => void
}

export class Peer {
  /** The other end's windows for the connection, and for a new stream. */
  window = firstWindowBytes
  streamWindow = firstWindowBytes
  remoteSettings: Map<number, number> | undefined
  isClosed = false
  readonly #socket: Socket
  readonly #options: PeerOptions
  readonly #decoder = new FieldDecoder()
  readonly #streams = new Map<number, Stream>()
  #input: Buffer = Buffer.alloc(0)
  #output: Buffer[] = []
  #prefaceBytes: number
  #block: { readonly parts: Buffer[]; readonly endsStream: boolean } | undefined
  #lastId = -1
  #acceptsStreams = true
  #isClosing = false

  constructor(socket: Socket, options: PeerOptions) {
    this.#socket = socket
    this.#options = options
    this.#prefaceBytes = options.isClient ? 0 : preface.length
    if (options.isClient) this.#output.push(preface)
    const settings = Object.entries(options.settings).map(([id, value]) =>
      encodeIntegers(Number(id), value).subarray(2),
    )
    this.send(frameTypes.settings, 0, 0, Buffer.concat(settings))
    socket.on('data', (bytes: Buffer) => this.#onData(bytes)).on('error', () => {})
    socket.once('close', () => {
      this.isClosed = true
      for (const stream of this.#streams.values()) {
        if (!stream.isClosed && !this.#isClosing) stream.abort = 'lost'
      }
      options.onChange()
    })
    this.flush()
  }

  openStream(): Stream {
    return this.#addStream(this.#lastId + 2)
  }

  send(type: number, flags: number, id: number, payload: Buffer): void {
    const header = Buffer.alloc(9)
    header.writeUIntBE(payload.length, 0, 3)
    header.set([type, flags], 3)
    header.writeUInt32BE(id, 5)
    this.#output.push(header, payload)
  }

  /** Sends all that flow control allows, in one write. */
  flush(): void {
    for (const stream of this.#streams.values()) {
      const { queue } = stream
      while (stream.abort === undefined && queue[0]?.()) queue.shift()
      if (stream.isClosed) this.#streams.delete(stream.id)
    }
    this.#write()
  }

  /** @param lastId default: all streams that have arrived. */
  goAway(code: number, lastId: number = this.#options.isClient ? 0 : this.#lastId): void {
    this.#acceptsStreams = false
    this.send(frameTypes.goAway, 0, 0, encodeIntegers(lastId, code))
  }

  /** Sends FIN after the output, and reads on so that the kernel sends no reset. */
  close(): void {
    this.#write()
    this.#isClosing = true
    this.#socket.end()
  }

  resetConnection(): void {
    this.#write()
    this.#isClosing = true
    // Node never closes a socket that is reset while it shuts down, and then cannot exit.
    if (this.#socket.writableEnded) this.destroy()
    else (this.#options.tcpSocket ?? this.#socket).resetAndDestroy()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  #write(): void {
    if (this.#output.length > 0 && !this.#isClosing && this.#socket.writable) {
      this.#socket.write(Buffer.concat(this.#output))
    }
    this.#output = []
  }

  #addStream(id: number): Stream {
    const stream = new Stream(this, (this.#lastId = id))
    this.#streams.set(id, stream)
    return stream
  }

  #onData(bytes: Buffer): void {
    if (this.#isClosing) return
    let input = Buffer.concat([this.#input, bytes])
    if (input.length >= this.#prefaceBytes) {
      input = input.subarray(this.#prefaceBytes)
      this.#prefaceBytes = 0
      while (input.length >= 9 && input.length >= 9 + input.readUIntBE(0, 3)) {
        const end = 9 + input.readUIntBE(0, 3)
        this.#onFrame(input[3]!, input[4]!, input.readUInt32BE(5), input.subarray(9, end))
        input = input.subarray(end)
      }
    }
    this.#input = input
    this.flush()
    this.#options.onChange()
  }

  #onFrame(type: number, flags: number, id: number, payload: Buffer): void {
    const known = this.#streams.get(id)
    const stream = known?.isClosed === false ? known : undefined
    switch (type) {
      case frameTypes.data:
        return this.#onDataFrame(stream, flags, payload)
      case frameTypes.headers:
      case frameTypes.continuation:
        return this.#onHeaderFrame(stream, flags, id, payload)
      case frameTypes.reset:
        if (stream !== undefined) stream.abort = payload.readUInt32BE(0)
        return
      case frameTypes.settings:
        return flags & flagBits.ack ? undefined : this.#onSettings(payload)
      case frameTypes.ping:
        return flags & flagBits.ack ? undefined : this.send(type, flagBits.ack, 0, payload)
      case frameTypes.goAway:
        return this.#onGoAway(payload.readUInt32BE(0))
      case frameTypes.windowUpdate:
        if (id === 0) this.window += payload.readUInt32BE(0)
        else if (stream !== undefined) stream.windowChange += payload.readUInt32BE(0)
    }
  }

  #onDataFrame(stream: Stream | undefined, flags: number, payload: Buffer): void {
    const endsStream = (flags & flagBits.endStream) !== 0
    const update = encodeIntegers(payload.length)
    if (payload.length > 0) this.send(frameTypes.windowUpdate, 0, 0, update)
    if (stream === undefined) return
    stream.received.addData(unpad(payload, flags))
    stream.received.hasEnded = endsStream
    if (payload.length > 0 && !endsStream) this.send(frameTypes.windowUpdate, 0, stream.id, update)
  }

  #onHeaderFrame(open: Stream | undefined, flags: number, id: number, payload: Buffer): void {
    const block = (this.#block ??= { parts: [], endsStream: (flags & flagBits.endStream) !== 0 })
    block.parts.push(unpad(payload, flags).subarray(flags & flagBits.priority ? 5 : 0))
    if ((flags & flagBits.endHeaders) === 0) return
    this.#block = undefined
    const fields = this.#decoder.decode(Buffer.concat(block.parts))
    const isNew = !this.#options.isClient && id > this.#lastId && this.#acceptsStreams
    const stream = isNew ? this.#addStream(id) : open
    if (stream === undefined) return
    stream.received.addFields(fields)
    stream.received.hasEnded = block.endsStream
    if (isNew) this.#options.onStream!(stream)
  }

  #onSettings(payload: Buffer): void {
    const settings = (this.remoteSettings ??= new Map())
    for (let at = 0; at < payload.length; at += 6) {
      settings.set(payload.readUInt16BE(at), payload.readUInt32BE(at + 2))
    }
    this.streamWindow = settings.get(settingIds.initialWindow) ?? firstWindowBytes
    this.send(frameTypes.settings, flagBits.ack, 0, Buffer.alloc(0))
  }

  #onGoAway(lastId: number): void {
    if (!this.#options.isClient) return
    for (const stream of this.#streams.values()) {
      if (stream.id > lastId && !stream.isClosed) stream.abort = 'excluded'
    }
  }
}

function encodeIntegers(...values: number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length)
  for (const [index, value] of values.entries()) bytes.writeUInt32BE(value, 4 * index)
  return bytes
}

function pad(payload: Buffer, isPadded: boolean | undefined): Buffer {
  return isPadded ? Buffer.concat([Buffer.of(7), payload, Buffer.alloc(7)]) : payload
}

function unpad(payload: Buffer, flags: number): Buffer {
  return flags & flagBits.padded ? payload.subarray(1, payload.length - payload[0]!) : payload
}
