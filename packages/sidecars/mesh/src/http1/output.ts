/** Writes the parts of HTTP/1.1 messages into a link. */
import { FieldKind, type BodySink, type Head } from '@settee/http1/internal'
import type { ByteCount } from '../access-log/entry.ts'
import type { HeaderChanges } from '../config/model.ts'
import type { Failure } from '../core/failure.ts'
import type { Link } from '../net/link.ts'

interface FieldFilter {
  keepsField(head: Head, index: number): boolean
}

const responseFilter: FieldFilter = {
  keepsField(head, index) {
    const kind = head.kindAt(index)
    if (kind === FieldKind.contentLength) {
      return head.status >= 200 && (head.status !== 204 || head.declaredLength === 0)
    }
    if (kind === FieldKind.hopByHop) return head.hasNameAt(index, 'proxy-authenticate')
    return kind === FieldKind.endToEnd || kind === FieldKind.host
  },
}

/** Copies a head from `start` up to its empty line, with one copy for each run of kept fields. */
export function writeFields(link: Link, head: Head, start: number, filter: FieldFilter): void {
  let runStart = start
  for (let index = 0, count = head.fieldCount; index <= count; index++) {
    if (index < count && filter.keepsField(head, index)) continue
    const runEnd = head.lineStartAt(index)
    if (runEnd > runStart) link.write(head.bytes, runStart, runEnd)
    runStart = head.lineStartAt(index + 1)
  }
}

/** @param lines replace the hop-by-hop headers. */
export function writeResponseHead(
  link: Link,
  head: Head,
  lines: string,
  changes?: HeaderChanges,
): void {
  const position = link.reserve(0)
  writeFields(link, head, head.start, changes === undefined ? responseFilter : filterOf(changes))
  // The version is that of the proxy, "HTTP/1.1".
  link.output[position + 7] = 49
  if (changes !== undefined) link.writeLatin1(formatFields(changes.added))
  if (lines !== '') link.writeLatin1(lines)
  writeLineEnd(link)
}

function filterOf({ removed }: HeaderChanges): FieldFilter {
  return {
    keepsField: (head, index) =>
      responseFilter.keepsField(head, index) && !removed.includes(head.nameAt(index)),
  }
}

/** The fields that `writeResponseHead` forwards. */
export function readResponseFields(head: Head): [name: string, value: string][] {
  return Array.from({ length: head.fieldCount }, (_, index) => index)
    .filter((index) => responseFilter.keepsField(head, index))
    .map((index) => [head.nameAt(index), head.valueAt(index)])
}

export function formatFields(fields: readonly (readonly [name: string, value: string])[]): string {
  return fields.map(([name, value]) => `${name}: ${value}\r\n`).join('')
}

/** A chunk gets a new size line, so the peer never sees an extension or an unusual size. */
export function writeChunk(link: Link, bytes: Buffer, start: number, end: number): void {
  link.writeLatin1(`${(end - start).toString(16)}\r\n`)
  link.write(bytes, start, end)
  writeLineEnd(link)
}

export function writeLastChunk(link: Link, trailers: Head | undefined): void {
  if (trailers === undefined) return link.writeLatin1('0\r\n\r\n')
  link.writeLatin1('0\r\n')
  link.write(trailers.bytes, trailers.start, trailers.end)
}

/** Passes the body of a response to the client. */
export class ResponseWriter implements BodySink {
  trailers: Head | undefined
  readonly #link: Link
  readonly #isChunked: boolean
  readonly #count: ByteCount | undefined

  constructor(link: Link, isChunked: boolean, count: ByteCount | undefined) {
    this.#count = count
    this.#link = link
    this.#isChunked = isChunked
  }

  onContent(bytes: Buffer, start: number, end: number): void {
    if (this.#count !== undefined) this.#count.bytes += end - start
    if (this.#isChunked) writeChunk(this.#link, bytes, start, end)
    else this.#link.write(bytes, start, end)
  }

  onTrailers(trailers: Head): void {
    if (trailers.fieldCount > 0) this.trailers = trailers.detach()
  }
}

const reasons: Record<number, string> = {
  200: 'OK',
  204: 'No Content',
  301: 'Moved Permanently',
  302: 'Found',
  303: 'See Other',
  307: 'Temporary Redirect',
  308: 'Permanent Redirect',
  400: 'Bad Request',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'Not Found',
  408: 'Request Timeout',
  410: 'Gone',
  413: 'Content Too Large',
  414: 'URI Too Long',
  429: 'Too Many Requests',
  431: 'Request Header Fields Too Large',
  500: 'Internal Server Error',
  501: 'Not Implemented',
  502: 'Bad Gateway',
  503: 'Service Unavailable',
  504: 'Gateway Timeout',
  505: 'HTTP Version Not Supported',
}

export function writeFailure(link: Link, failure: Failure, method: string, lines: string): void {
  const { httpStatus, code, message, response, addedHeaders = [] } = failure
  if (response !== undefined) {
    const hasBody = httpStatus !== 204 && httpStatus !== 304
    const length = hasBody ? `content-length: ${response.body.length}\r\n` : ''
    const fields = formatFields(response.headers) + length + lines
    link.writeLatin1(`HTTP/1.1 ${httpStatus} ${reasons[httpStatus] ?? ''}\r\n${fields}\r\n`)
    if (hasBody && method !== 'HEAD') link.write(response.body)
    return
  }
  // The message may quote the request, and a gateway may drop the content type.
  const text = message.replace(
    /[<>\p{Cc}]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  const body = Buffer.from(`${code}: ${text}\n`)
  link.writeLatin1(
    `HTTP/1.1 ${httpStatus} ${reasons[httpStatus] ?? 'Refused'}\r\nsettee-error: ${code}\r\n` +
      'content-type: text/plain; charset=utf-8\r\nx-content-type-options: nosniff\r\n' +
      `cache-control: no-store\r\ncontent-length: ${body.length}\r\n${formatFields(addedHeaders)}${lines}\r\n`,
  )
  if (method !== 'HEAD') link.write(body)
}

function writeLineEnd(link: Link): void {
  const position = link.reserve(2)
  link.output[position] = 13
  link.output[position + 1] = 10
}
