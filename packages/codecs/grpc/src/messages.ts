/**
 * Messages on a stream of HTTP/2, https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md.
 *
 *     compressed (1 byte)   length (4 bytes)   bytes
 */
import type { Http2Session, Http2Stream, SessionOptions } from 'node:http2'
import { addAbortSignal } from 'node:stream'
import { deflateSync, gunzipSync, gzipSync, inflateSync } from 'node:zlib'
import {
  durationRange,
  messageOf,
  numberOptions,
  sizeRange,
  type Clock,
} from '@settee/kit/internal'
import { badOption, FrameSplitter, type FrameLength } from '@settee/wire/internal'
import { grpcError, statusOf } from './errors.ts'

/** The limits that servers and clients share. */
export interface GrpcLimits {
  /** A larger message, compressed or not, ends its call with RESOURCE_EXHAUSTED. Default 4 MiB. */
  readonly maxMessageBytes?: number
  /** A stream with more unsent bytes than this is reset at the next message. Default 8 MiB. */
  readonly maxQueuedBytes?: number
  /**
   * The time between pings, in ms. A connection is closed if a ping is still unacknowledged when
   * the next is due. The default is 30,000 for a server. It is 300,000 for a client, because other
   * gRPC servers disconnect clients that ping more often.
   */
  readonly keepaliveMs?: number
}

/** Options of Node's HTTP/2 sessions. `maxSessionMemory` is 64 MB unless it is given. */
export type Http2Options = Pick<SessionOptions, 'maxSessionMemory' | 'maxHeaderListPairs'> & {
  readonly streamResetBurst?: number
  readonly streamResetRate?: number
}

/** One side of a two-way stream. Iterate it once. Not reading applies backpressure to the peer. */
export interface GrpcStream extends AsyncIterable<Buffer> {
  /**
   * Sends a message. Await the result to respect backpressure. Resolves with false if the stream
   * has ended; never rejects.
   */
  send(message: Uint8Array): Promise<boolean>
}

/** The memory limit of a connection, in MB. Above it, new streams are refused. */
export const maxSessionMemory = 64
/**
 * The flow-control window of a connection. With HTTP/2's default of 64 KiB, one large call would
 * delay all other calls on the connection.
 */
export const connectionWindowBytes = 2 ** 20
const prefixBytes = 5
export const contentType = 'application/grpc'

export function readLimits(limits: GrpcLimits, keepaliveMs: number): Required<GrpcLimits> {
  const table = {
    maxMessageBytes: [4 * 2 ** 20, sizeRange],
    maxQueuedBytes: [8 * 2 ** 20, sizeRange],
    keepaliveMs: [keepaliveMs, durationRange],
  } as const
  return numberOptions('', limits, table, badOption)
}

/** The values of `grpc-encoding` that compress. */
export type Compression = 'gzip' | 'deflate'
export const acceptedEncodings = { 'grpc-accept-encoding': 'identity,gzip,deflate' }

export function isGrpcType(type: string | undefined): boolean {
  return type === contentType || /^application\/grpc(?:$|[+;\s])/i.test(type ?? '')
}

export function encodeFrame(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(prefixBytes + message.length)
  frame[0] = 0
  frame.writeUInt32BE(message.length, 1)
  frame.set(message, prefixBytes)
  return frame
}

export function compressFrame(message: Uint8Array, compression: Compression): Buffer {
  return encodeFrame((compression === 'gzip' ? gzipSync : deflateSync)(message)).fill(1, 0, 1)
}

/** The members of a call that the message readers use. */
export interface MessageSource {
  readonly stream: Http2Stream
  /** The peer's `grpc-encoding`. */
  readonly encoding: unknown
  /** Receives the buffered size of an incomplete message. Throwing ends the reading. */
  hold?(sizeBytes: number): void
  /** Called when the stream has ended or was aborted; throws if the call has failed. */
  checkStatus?(): void
}

const frameLength: FrameLength = (bytes, offset, available, maxFrameBytes) => {
  if (available < prefixBytes) return 0
  if (bytes[offset]! > 1) throw grpcError('INTERNAL', `a message has the flags ${bytes[offset]}`)
  const [size, limit] = [bytes.readUInt32BE(offset + 1), maxFrameBytes - prefixBytes]
  if (size <= limit) return prefixBytes + size
  throw grpcError('RESOURCE_EXHAUSTED', `a message has ${size} bytes; ${limit} is the limit`)
}

function createSplitter(frames: Buffer[], maxBytes: number): FrameSplitter {
  return new FrameSplitter(frameLength, prefixBytes + maxBytes, (reader) => {
    frames.push(Buffer.from(reader.raw(reader.remaining)))
  })
}

/** Inflates at most `maxBytes`. Callers decode one message at a time, on demand. */
function decodeFrame(frame: Buffer, { encoding }: MessageSource, maxBytes: number): Buffer {
  const message = frame.subarray(prefixBytes)
  if (frame[0] === 0) return message
  if (encoding !== 'gzip' && encoding !== 'deflate') {
    const encodingText = JSON.stringify(encoding ?? 'identity')
    throw grpcError('INTERNAL', `a message is compressed, but grpc-encoding is ${encodingText}`)
  }
  try {
    return (encoding === 'gzip' ? gunzipSync : inflateSync)(message, { maxOutputLength: maxBytes })
  } catch (error) {
    throw error instanceof RangeError
      ? grpcError('RESOURCE_EXHAUSTED', `a message inflates beyond the limit of ${maxBytes} bytes`)
      : grpcError('INTERNAL', `a message is not valid ${encoding}: ${messageOf(error)}`)
  }
}

/** Exactly one of its methods is called, once. */
export interface MessageReceiver {
  /** @param message undefined if the stream has ended without a complete message. */
  onMessage(message: Buffer | undefined): void
  onError(error: unknown): void
}

/** Reads the single message of a unary call. It uses no promise, because a server does this for each call. */
export function receiveSingleMessage(
  source: MessageSource,
  maxBytes: number,
  receiver: MessageReceiver,
): void {
  const { stream } = source
  const frames: Buffer[] = []
  let splitter: FrameSplitter | undefined
  let isSettled = false
  const onEnd = (): void => {
    if (isSettled) return
    isSettled = true
    const frame = stream.readableEnded && !splitter?.carriedBytes ? frames.pop() : undefined
    let message: Buffer | undefined
    try {
      source.checkStatus?.()
      message = frame && decodeFrame(frame, source, maxBytes)
    } catch (error) {
      return receiver.onError(error)
    }
    receiver.onMessage(message)
  }
  const onData = (chunk: Buffer): void => {
    try {
      // Most requests arrive as one chunk, which needs no splitter.
      if (!splitter && frameLength(chunk, 0, chunk.length, prefixBytes + maxBytes) === chunk.length)
        frames.push(Buffer.from(chunk))
      else (splitter ??= createSplitter(frames, maxBytes)).push(chunk)
      // Count a complete message too, because it stays in memory until its stream ends.
      source.hold?.((splitter?.carriedBytes ?? 0) + (frames[0]?.length ?? 0))
      if (frames.length > 1)
        throw grpcError('INTERNAL', 'a unary call must have exactly one message')
    } catch (error) {
      // Remove the listeners, because the peer may keep the stream open, and the listeners would
      // then keep the received bytes in memory.
      stream.off('data', onData).off('end', onEnd).off('close', onEnd)
      receiver.onError(error)
    }
  }
  stream.on('data', onData).on('end', onEnd).on('close', onEnd)
}

export async function* readMessages(
  source: MessageSource,
  maxBytes: number,
): AsyncGenerator<Buffer> {
  const { stream } = source
  const frames: Buffer[] = []
  const splitter = createSplitter(frames, maxBytes)
  try {
    for await (const chunk of readChunks(stream)) {
      splitter.push(chunk)
      // The time that a slow reader spends on a message must not count as the transfer of the next.
      if (frames.length > 0) source.hold?.(0)
      for (const frame of frames.splice(0)) yield decodeFrame(frame, source, maxBytes)
      source.hold?.(splitter.carriedBytes)
    }
  } catch (error) {
    if (statusOf(error) !== undefined || !stream.destroyed) throw error
    source.checkStatus?.()
    throw grpcError('UNAVAILABLE', messageOf(stream.errored?.cause ?? 'the stream was aborted'))
  } finally {
    source.hold?.(0)
  }
  source.checkStatus?.()
  if (splitter.carriedBytes > 0) throw grpcError('INTERNAL', 'the stream ends within a message')
}

/**
 * Yields the received bytes. When the trailers arrive, it takes all bytes that are still unread,
 * because Node would discard them if the connection closed before a slow reader got to them.
 */
async function* readChunks(stream: Http2Stream): AsyncGenerator<Buffer> {
  let lastChunks: Buffer[] | undefined
  stream.once('trailers', () => {
    lastChunks = []
    for (let chunk; (chunk = stream.read() as Buffer | null) !== null;) lastChunks.push(chunk)
  })
  try {
    // Keep the stream open, because the status is sent after the reading ends.
    yield* stream.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>
  } catch (error) {
    if (lastChunks === undefined) throw error
  }
  yield* lastChunks ?? []
}

export function send(stream: Http2Stream, frame: Buffer, maxQueuedBytes: number): Promise<boolean> {
  if (stream.writableLength > maxQueuedBytes) cancel(stream)
  if (!stream.writable) return Promise.resolve(false)
  return new Promise((resolve) => stream.write(frame, (error) => resolve(!error)))
}

const abortedSignal = AbortSignal.abort()

/**
 * Resets the stream with CANCEL. `stream.close` would end the sending side first, and the peer would
 * take the messages so far for the complete stream.
 */
export function cancel(stream: Http2Stream): void {
  if (stream.closed) stream.destroy()
  else if (!stream.destroyed) addAbortSignal(abortedSignal, stream)
}

export function keepAlive(
  session: Http2Session,
  clock: Clock,
  periodMs: number,
  close: () => void,
): void {
  let isPingAcknowledged = true
  const ping = (): void => {
    if (!isPingAcknowledged || session.destroyed) return close()
    isPingAcknowledged = false
    // After GOAWAY, Node sends no pings although calls continue. Settings are acknowledged too.
    if (session.closed) session.settings({}, (error) => (isPingAcknowledged = !error))
    else session.ping((error) => (isPingAcknowledged = !error))
    timer = clock.after(periodMs, ping)
  }
  let timer = clock.after(periodMs, ping)
  session.once('close', () => timer.cancel())
}

/**
 * A listener that ignores error events. That is safe because the error is reported again when the
 * stream or connection ends.
 */
export function ignore(): void {}
