/** Finds the content and the end of a message's body, without copying it. */
import { badMessage } from './errors.ts'
import type { HeadParser } from './head-parser.ts'
import { chunked, untilClose, type Head } from './head.ts'
import { cr, lf } from './syntax.ts'

/** The arguments are valid only during the call. */
export interface BodySink {
  /** The range is never empty. */
  onContent(bytes: Buffer, start: number, end: number): void
  /** Called at the end of a chunked body, also if it has no trailer fields. */
  onTrailers(trailers: Head): void
}

const maxSizeLineBytes = 4096
/** Every size of 13 hexadecimal digits is a safe integer. */
const maxSizeDigits = 13
const token = /[\w!#$%&'*+.^`|~-]+/.source
const quoted = /"(?:[\t !#-[\]-~\x80-\xff]|\\[\t -~\x80-\xff])*"/.source
const strictLineEnd = new RegExp(`^(?:;${token}(?:=(?:${token}|${quoted}))?)+\r$`)
const lenientLineEnd = /^[ \t]*(?:;[\t -~\x80-\xff]*)?\r?$/

export class BodyDecoder {
  readonly #parser: HeadParser
  readonly #isLenient: boolean
  #state: 'done' | 'plain' | 'size' | 'chunk' | 'chunkEnd' | 'trailers' = 'done'
  #remainingBytes = 0
  /** How much of an incomplete size line is known to have no LF. */
  #seenBytes = 0

  /**
   * @param parser parses the trailers.
   * @param isLenient accepts a bare LF as the end of a line, and white space after a chunk's size. That
   *   is safe only for responses.
   */
  constructor(parser: HeadParser, isLenient = false) {
    this.#parser = parser
    this.#isLenient = isLenient
  }

  /** A body that lasts until the connection closes is never done. */
  get isDone(): boolean {
    return this.#state === 'done'
  }

  /** @param bodyLength as in `Head`. */
  start(bodyLength: number): void {
    this.#remainingBytes = bodyLength === untilClose ? Infinity : bodyLength
    this.#seenBytes = 0
    this.#state = bodyLength === chunked ? 'size' : bodyLength === 0 ? 'done' : 'plain'
  }

  /**
   * Returns the position of the first byte that it has not used. Unless the body is done, pass the
   * bytes from there again when more have arrived.
   * @throws SETTEE_HTTP1_BAD_MESSAGE.
   */
  decode(bytes: Buffer, start: number, end: number, sink: BodySink): number {
    let position = start
    while (position < end && this.#state !== 'done') {
      const next = this.#step(bytes, position, end, sink)
      if (next === position) break
      position = next
    }
    return position
  }

  #step(bytes: Buffer, start: number, end: number, sink: BodySink): number {
    if (this.#state === 'size') return this.#readSizeLine(bytes, start, end)
    if (this.#state === 'chunkEnd') {
      if (this.#isLenient && bytes[start] === lf) {
        this.#state = 'size'
        return start + 1
      }
      if (bytes[start] !== cr || (start + 1 < end && bytes[start + 1] !== lf)) {
        throw badMessage('a chunk does not end with CR LF after its declared size')
      }
      if (start + 1 === end) return start
      this.#state = 'size'
      return start + 2
    }
    if (this.#state === 'trailers') {
      const trailers = this.#parser.parseTrailers(bytes, start, end)
      if (trailers === undefined) return start
      const trailersEnd = trailers.repairedEnd ?? trailers.end
      this.#state = 'done'
      sink.onTrailers(trailers)
      return trailersEnd
    }
    const stop = Math.min(end, start + this.#remainingBytes)
    this.#remainingBytes -= stop - start
    if (this.#remainingBytes === 0) this.#state = this.#state === 'plain' ? 'done' : 'chunkEnd'
    sink.onContent(bytes, start, stop)
    return stop
  }

  #readSizeLine(bytes: Buffer, start: number, end: number): number {
    const stop = Math.min(end, start + maxSizeLineBytes)
    let lineEnd = start + this.#seenBytes
    while (lineEnd < stop && bytes[lineEnd] !== lf) lineEnd++
    if (lineEnd - start === maxSizeLineBytes) {
      throw badMessage(`the size line of a chunk exceeds ${maxSizeLineBytes} bytes`)
    }
    this.#seenBytes = lineEnd === stop ? stop - start : 0
    if (lineEnd === stop) return start
    let size = 0
    let at = start
    for (let digit; (digit = hexValueOf(bytes[at]!)) >= 0; at++) size = size * 16 + digit
    const isTooLong = this.#isLenient ? size >= 16 ** maxSizeDigits : at - start > maxSizeDigits
    if (at === start || isTooLong)
      throw badMessage('a chunk does not start with a hexadecimal size')
    if (at !== lineEnd - 1 || bytes[at] !== cr) this.#checkLineEnd(bytes, at, lineEnd)
    this.#remainingBytes = size
    this.#state = size === 0 ? 'trailers' : 'chunk'
    return lineEnd + 1
  }

  /** Checks what stands between a chunk's size and the LF. */
  #checkLineEnd(bytes: Buffer, start: number, end: number): void {
    const pattern = this.#isLenient ? lenientLineEnd : strictLineEnd
    if (pattern.test(bytes.toString('latin1', start, end))) return
    throw badMessage('the size of a chunk is followed by something other than extensions and CR LF')
  }
}

function hexValueOf(byte: number): number {
  if (byte >= 48 && byte <= 57) return byte - 48
  const lower = byte | 32
  return lower >= 97 && lower <= 102 ? lower - 87 : -1
}
