/** Parses the heads and trailer sections of one connection, as RFC 9112 defines them. */
import { badMessage } from './errors.ts'
import { kindOf, readFraming } from './framing.ts'
import { FieldKind, Head, untilClose } from './head.ts'
import { cr, equalsText, lf, skipBytes, space, tab } from './syntax.ts'
import { methodBytes, targetBytes, tokenBytes, valueBytes } from './syntax.ts'

const colon = 58
const incomplete = -1
const frequentMethods = ['GET', 'POST', 'PUT', 'DELETE', 'HEAD', 'PATCH'].map(
  (method) => [method, method.toLowerCase()] as const,
)

/**
 * Each method returns undefined if it needs more bytes. Call it again with the same bytes and
 * those that have arrived since. All throw SETTEE_HTTP1_BAD_MESSAGE.
 */
export class HeadParser {
  /** The limit for a head or a trailer section, including its empty line. */
  maxBytes: number
  /** How much of an incomplete head is known to have no empty line. */
  #seenBytes = 0

  constructor(maxBytes: number = 64 * 1024) {
    this.maxBytes = maxBytes
  }

  parseRequest(bytes: Buffer, start: number, end: number): Head | undefined {
    const head = this.#parse(readRequestLine, bytes, start, end)
    if (head === undefined) return undefined
    readFraming(head)
    head.bodyLength = head.declaredLength ?? 0
    let hostCount = 0
    for (let index = 0; index < head.fieldCount; index++) {
      if (head.kindAt(index) === FieldKind.host) hostCount++
      // A CGI or WSGI server makes no difference between "_" and "-".
      if (head.hasNameAt(index, 'content_length') || head.hasNameAt(index, 'transfer_encoding')) {
        throw badMessage(`the header ${head.nameAt(index)} can be taken for a framing header`)
      }
    }
    if (hostCount > 1 || hostCount < head.minorVersion) {
      throw badMessage(`the request has ${hostCount} Host headers, but needs one`)
    }
    return head
  }

  /** @param method of the request, because the response to HEAD or CONNECT has no body. */
  parseResponse(bytes: Buffer, start: number, end: number, method: string): Head | undefined {
    const head = this.#parse(readStatusLine, bytes, start, end)
    if (head === undefined) return undefined
    readFraming(head)
    const { status } = head
    const isEmpty = status < 200 || status === 204 || status === 304 || method === 'HEAD'
    const isTunnel = method === 'CONNECT' && status < 300
    head.bodyLength = isEmpty || isTunnel ? 0 : (head.declaredLength ?? untilClose)
    // A server that declares a body where none is allowed may also send it.
    if (head.bodyLength === untilClose || (status === 204 && head.declaredLength)) {
      head.isPersistent = false
    }
    return head
  }

  parseTrailers(bytes: Buffer, start: number, end: number): Head | undefined {
    const head = this.#parse(readNoLine, bytes, start, end)
    if (head === undefined) return undefined
    for (let index = 0; index < head.fieldCount; index++) {
      if (head.kindAt(index) === FieldKind.endToEnd) continue
      throw badMessage(`${head.nameAt(index)} is not allowed as a trailer`)
    }
    return head
  }

  #parse(readLine: typeof readNoLine, bytes: Buffer, start: number, end: number): Head | undefined {
    const stop = Math.min(end, start + this.maxBytes)
    const isFull = stop - start === this.maxBytes
    const seenBytes = this.#seenBytes
    this.#seenBytes = stop - start
    // A head that arrives in pieces is parsed only twice, so the time stays linear.
    if (seenBytes > 2 && !isFull && !hasEmptyLine(bytes, start + seenBytes - 2, stop)) {
      return undefined
    }
    this.#seenBytes = 0
    const head = new Head(bytes, start)
    const position = readLine(head, stop)
    if (position !== incomplete && readFields(head, position, stop)) return head
    if (!isFull) return void (this.#seenBytes = stop - start)
    if (position === incomplete) {
      throw badMessage(`the first line exceeds ${this.maxBytes} bytes`, 414)
    }
    throw badMessage(`the headers exceed ${this.maxBytes} bytes`, 431)
  }
}

/** Also finds a line that ends with a bare LF, so that its sender is refused without a wait. */
function hasEmptyLine(bytes: Buffer, start: number, end: number): boolean {
  for (let at = start; at + 1 < end; at++) {
    if (bytes[at] !== lf) continue
    if (bytes[at + 1] === lf || (at + 2 < end && bytes[at + 2] === lf)) return true
  }
  return false
}

function readNoLine(head: Head, _end: number): number {
  return head.start
}

function readRequestLine(head: Head, end: number): number {
  const { bytes, start } = head
  const methodEnd = skipBytes(methodBytes, bytes, start, end)
  if (methodEnd === end) return incomplete
  if (methodEnd === start || bytes[methodEnd] !== space) {
    throw badMessage('the request does not start with a method in upper case')
  }
  head.targetStart = methodEnd + 1
  const targetEnd = (head.targetEnd = skipBytes(targetBytes, bytes, methodEnd + 1, end))
  if (targetEnd === end) return incomplete
  if (targetEnd === head.targetStart || bytes[targetEnd] !== space) {
    throw badMessage('the request target is empty, or has a character that must be percent-encoded')
  }
  if (!readVersion(head, targetEnd + 1, end)) return incomplete
  head.method = methodOf(bytes, start, methodEnd)
  return skipLineEnd(bytes, targetEnd + 9, end)
}

function methodOf(bytes: Buffer, start: number, end: number): string {
  for (const names of frequentMethods) if (equalsText(bytes, start, end, names[1])) return names[0]
  return bytes.toString('latin1', start, end)
}

function readStatusLine(head: Head, end: number): number {
  const { bytes, start } = head
  if (!readVersion(head, start, end) || start + 12 >= end) return incomplete
  for (let at = start + 9; at < start + 12; at++) {
    const digit = bytes[at]! - 48
    head.status = digit >= 0 && digit <= 9 ? head.status * 10 + digit : -1000
  }
  const next = bytes[start + 12]
  if (bytes[start + 8] !== space || head.status < 100 || (next !== space && next !== cr)) {
    throw badMessage('the status is not a number from 100 to 999')
  }
  return skipLineEnd(bytes, skipBytes(valueBytes, bytes, start + 12, end), end)
}

function readVersion(head: Head, start: number, end: number): boolean {
  const { bytes } = head
  for (let index = 0; index < 5 && start + index < end; index++) {
    if (bytes[start + index] === 'HTTP/'.charCodeAt(index)) continue
    throw badMessage('the first line has no HTTP version')
  }
  if (start + 8 > end) return false
  const minor = (head.minorVersion = bytes[start + 7]! - 48)
  if (bytes[start + 5] === 49 && bytes[start + 6] === 46 && (minor === 0 || minor === 1))
    return true
  throw badMessage('the version is neither HTTP/1.0 nor HTTP/1.1', 505)
}

function readFields(head: Head, start: number, end: number): boolean {
  const { bytes, fields } = head
  let position = start
  while (position !== incomplete && position < end) {
    if (bytes[position] === cr) return (head.end = skipLineEnd(bytes, position, end)) !== incomplete
    const nameEnd = skipBytes(tokenBytes, bytes, position, end)
    if (nameEnd === end) return false
    if (nameEnd === position || bytes[nameEnd] !== colon) {
      throw badMessage(`header line ${head.fieldCount + 1} does not start with a name and a colon`)
    }
    const lineEnd = skipBytes(valueBytes, bytes, nameEnd + 1, end)
    let valueStart = nameEnd + 1
    let valueEnd = lineEnd
    while (valueStart < valueEnd && isBlank(bytes[valueStart]!)) valueStart++
    while (valueStart < valueEnd && isBlank(bytes[valueEnd - 1]!)) valueEnd--
    fields.push(kindOf(bytes, position, nameEnd), position, nameEnd, valueStart, valueEnd)
    position = skipLineEnd(bytes, lineEnd, end)
  }
  return false
}

function isBlank(byte: number): boolean {
  return byte === space || byte === tab
}

function skipLineEnd(bytes: Buffer, start: number, end: number): number {
  if (start === end || (start + 1 === end && bytes[start] === cr)) return incomplete
  if (bytes[start] === cr && bytes[start + 1] === lf) return start + 2
  throw badMessage('a line has an invalid character, or does not end with CR LF')
}
