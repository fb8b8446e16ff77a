/** The head of a client's request: what routes and filters see of it, and what is forwarded. */
import { chunked, FieldKind, type Head } from '@settee/http1/internal'
import { readTrace } from '@settee/kit/internal'
import type { RouteConfig } from '../config/model.ts'
import { createFailure, quote, type Failure } from '../core/failure.ts'
import {
  hostOf,
  isAuthority,
  normalizePath,
  readPathLeniently,
  replacePrefix,
} from '../core/http-target.ts'
import type { RequestHead } from '../core/request.ts'
import { credentialHeaders, namesConnectionScheme } from '../core/sign-in.ts'
import type { Link } from '../net/link.ts'
import type { Source } from '../proxy/listener-state.ts'
import { isUnsampledParent, otherTraceHeaders } from '../proxy/spans.ts'
import { writeFields } from './output.ts'
import type { Exclusivity } from './pool.ts'
import { formatUpgrade, readOffer } from './upgrade.ts'

type TraceContext = ReturnType<typeof readTrace>

const traceHeaders = ['traceparent', ...otherTraceHeaders]
const tagHeaders = ['baggage', 'rpc_req_baggage.routing-tag']
/** These are forwarded even if Connection names them. */
const contextHeader =
  /^(?:tx_xid|trace(?:parent|state)|b3|new_rpc_trace_context|sofa-|x-b3-|tri-tr)/
const reservedHeader =
  /^(?:content[-_]length|transfer[-_]encoding|(?:proxy-)?connection|keep-alive|upgrade|te|expect)$/
const noContext: TraceContext = {}

export class Request {
  readonly head: Head
  /** The path in the client's spelling, which is forwarded. */
  sentPath = ''
  /** The normalized path, as a strict server reads it. */
  literalPath = ''
  /** The path as the most lenient server reads it. */
  path = ''
  /** Why the request must not be forwarded. */
  readonly failure: Failure | undefined
  /** The protocols to which the client offers to change, if that offer is forwarded. */
  readonly upgrade: string | undefined
  /** Whether the client uses the sidecar as its HTTP proxy. */
  isForProxy = false
  /** Such as "http://", if the target is forwarded as an absolute URL. */
  #scheme = ''
  /** With the question mark. */
  #query = ''
  /** By the name in lower case; null removes a header. */
  #changes: Map<string, string | null> | undefined
  #context: TraceContext | undefined

  constructor(head: Head, source: Source) {
    this.head = head.detach()
    this.failure = this.#readTarget(source)
    this.upgrade = readOffer(head)
  }

  /** Whether the response may turn the connection into a tunnel. */
  get asksForTunnel(): boolean {
    return this.upgrade !== undefined || this.head.method === 'CONNECT'
  }

  /** Set if it carries a step of a sign-in that belongs to the connection. */
  get exclusivity(): Exclusivity | undefined {
    for (const name of credentialHeaders) {
      if (!namesConnectionScheme(this.get(name))) continue
      return this.#changes?.has(name) ? 'announced' : 'evident'
    }
    return undefined
  }

  /** The path and the query; or what the client has sent, if that is no path. */
  get target(): string {
    return this.sentPath === '' ? this.head.target : this.sentPath + this.#query
  }

  /** Empty unless the request has a trace. */
  get trace(): TraceContext {
    return this.#readContext(traceHeaders)
  }

  /** Recognises the usual unsampled request, without the cost of reading every trace format. */
  get isUnsampled(): boolean {
    const parent = this.get('traceparent')
    if (parent === undefined || !isUnsampledParent(parent)) return false
    for (const name of otherTraceHeaders) if (this.#has(name)) return false
    return true
  }

  /** Empty unless the request may have a routing tag. */
  get tagContext(): TraceContext {
    return this.#readContext(tagHeaders)
  }

  /** `name` is in lower case. A header that Connection removes is absent here too. */
  get(name: string): string | undefined {
    const changed = this.#changes?.get(name)
    if (changed !== undefined) return changed ?? undefined
    const index = this.head.find(name)
    return index < 0 || this.#isListed(index) ? undefined : this.head.get(name)
  }

  set(anyName: string, value: string | null): void {
    const name = anyName.toLowerCase()
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(anyName) || reservedHeader.test(name)) {
      throw new TypeError(`the header ${quote(anyName)} cannot be set on an HTTP/1.1 request`)
    }
    const isText = typeof value === 'string' && /^[\t -~\x80-\xff]*$/.test(value)
    if (name === 'host' ? !isText || !isAuthority(value) : !isText && value !== null) {
      throw new TypeError(`HTTP/1.1 cannot carry the value of the header ${quote(anyName)}`)
    }
    this.#changes = (this.#changes ?? new Map()).set(name, value)
    this.#context = undefined
  }

  describe(): RequestHead {
    const { head } = this
    const names = [...(this.#changes?.keys() ?? [])]
    for (let index = 0; index < head.fieldCount; index++)
      if (head.kindAt(index) <= FieldKind.contentLength || head.kindAt(index) === FieldKind.listed)
        names.push(head.nameAt(index))
    return { names, query: this.#query, hasBody: head.bodyLength !== 0 }
  }

  /** Returns a failure if the target is not a safe path. */
  setTarget(target: string): Failure | undefined {
    if (/^\/[!-~\x80-\xff]*$/.test(target)) return this.#readPath(target)
    return createFailure('BAD_REQUEST', `${quote(target)} is not a path`)
  }

  /** For a body that filters have begun to read, and whose size they may have changed. */
  setBodyLength(length: number): void {
    if (length === this.head.bodyLength) return
    this.head.bodyLength = length
    const value = length === chunked ? null : String(length)
    this.#changes = (this.#changes ?? new Map()).set('content-length', value)
  }

  /** For a request to which the sidecar itself has sent 100 Continue. */
  removeExpectation(): void {
    this.#changes = (this.#changes ?? new Map()).set('expect', null)
  }

  /** Returns the target to forward, or undefined if `rewritePrefix` gives an unsafe one. */
  targetFor({ match, rewritePrefix }: RouteConfig): string | undefined {
    if (this.head.method === 'CONNECT') return this.head.target
    const wanted = match.path
    if (rewritePrefix === undefined || typeof wanted !== 'object' || !('prefix' in wanted)) {
      return this.sentPath + this.#query
    }
    const rewritten = replacePrefix(this.sentPath, wanted.prefix, rewritePrefix)
    return rewritten && rewritten + this.#query
  }

  /** @param address is the host of a request that has none. */
  write(link: Link, target: string, address: string, { remoteAddress, tls }: Source): void {
    const { head } = this
    const origin = this.#scheme && this.#scheme + this.get('host')
    link.writeLatin1(`${head.method} ${origin}${target} HTTP/1.1\r\n`)
    writeFields(link, head, head.lineStartAt(0), this)
    const earlier = this.get('x-forwarded-for')
    let text = `x-forwarded-for: ${earlier ? `${earlier}, ` : ''}${remoteAddress}\r\n`
    if (!this.#has('x-forwarded-proto')) text += `x-forwarded-proto: http${tls ? 's' : ''}\r\n`
    if (head.minorVersion === 0 && !this.#has('host')) text += `host: ${address}\r\n`
    if (head.bodyLength === chunked) text += 'transfer-encoding: chunked\r\n'
    if (this.upgrade !== undefined) text += formatUpgrade(this.upgrade)
    if (head.get('te')?.toLowerCase().includes('trailers')) text += 'TE: trailers\r\n'
    if (this.#changes !== undefined) {
      for (const [name, value] of this.#changes) {
        if (value !== null && name !== 'x-forwarded-for') text += `${name}: ${value}\r\n`
      }
    }
    link.writeLatin1(`${text}\r\n`)
  }

  /** Whether a field is forwarded as it has arrived. */
  keepsField(head: Head, index: number): boolean {
    const kind = head.kindAt(index)
    if (kind > FieldKind.contentLength && !this.#passesThisHop(index)) return false
    if (head.hasNameAt(index, 'x-forwarded-for')) return false
    if (head.minorVersion === 0 && head.hasNameAt(index, 'expect')) return false
    if (this.#changes === undefined) return true
    for (const name of this.#changes.keys()) if (head.hasNameAt(index, name)) return false
    return true
  }

  #passesThisHop(index: number): boolean {
    const { head } = this
    if (head.kindAt(index) === FieldKind.listed) return !this.#isListed(index)
    return !this.isForProxy && head.hasNameAt(index, 'proxy-authorization')
  }

  #has(name: string): boolean {
    const changed = this.#changes?.get(name)
    if (changed !== undefined) return changed !== null
    const index = this.head.find(name)
    return index >= 0 && !this.#isListed(index)
  }

  #isListed(index: number): boolean {
    const { head } = this
    return head.kindAt(index) === FieldKind.listed && !contextHeader.test(head.nameAt(index))
  }

  #readContext(neededHeaders: readonly string[]): TraceContext {
    if (this.#context !== undefined) return this.#context
    for (const name of neededHeaders) {
      if (this.#has(name)) return (this.#context = readTrace(this.#collectHeaders()))
    }
    return noContext
  }

  #collectHeaders(): Record<string, string | undefined> {
    const { head } = this
    const headers = Object.create(null) as Record<string, string | undefined>
    for (let index = 0; index < head.fieldCount; index++) {
      if (this.#isListed(index)) continue
      const name = head.nameAt(index)
      headers[name] = (name in headers ? `${headers[name]}, ` : '') + head.valueAt(index)
    }
    for (const [name, value] of this.#changes ?? []) headers[name] = value ?? undefined
    return headers
  }

  #readTarget(source: Source): Failure | undefined {
    const { method, target, bodyLength } = this.head
    const host = this.head.get('host') ?? ''
    if (!isAuthority(host)) return createFailure('BAD_REQUEST', `${quote(host)} is not a host`)
    if (method === 'CONNECT') {
      if (!isAuthority(target) || !/.:\d+$/.test(target) || bodyLength !== 0)
        return createFailure('BAD_REQUEST', 'CONNECT needs a target host:port, and no body')
      if (hostOf(target) !== hostOf(host)) this.set('host', target)
      return undefined
    }
    if (target.startsWith('/') || (target === '*' && method === 'OPTIONS'))
      return this.#readPath(target)
    return this.#readUrl(target, host, source)
  }

  #readUrl(target: string, host: string, { destination, tls }: Source): Failure | undefined {
    const [, scheme = '', authority, rest = ''] =
      /^(https?:\/\/)([^/?]+)\/?(.*)$/i.exec(target) ?? []
    // An intercepted client does not know of the sidecar, and may be calling a proxy of its own.
    this.isForProxy = destination === ''
    const wouldLoseTls = this.isForProxy && tls === undefined && /^https/i.test(scheme)
    if (authority === undefined || !isAuthority(authority) || wouldLoseTls) {
      const message = `the target ${quote(target)} is neither a path nor an http URL without a user`
      return createFailure('BAD_REQUEST', message)
    }
    if (authority !== host) this.set('host', authority)
    if (!this.isForProxy) this.#scheme = scheme
    return this.#readPath(`/${rest}`)
  }

  #readPath(target: string): Failure | undefined {
    const queryStart = target.indexOf('?')
    const sentPath = queryStart < 0 ? target : target.slice(0, queryStart)
    this.#query = queryStart < 0 ? '' : target.slice(queryStart)
    this.sentPath = sentPath
    this.literalPath = normalizePath(sentPath)
    // Checked before decoding too, which would turn "%%32e" into the valid "%2e".
    const isValid = sentPath === this.literalPath || readPathLeniently(sentPath) !== undefined
    const path = isValid ? readPathLeniently(this.literalPath) : undefined
    this.path = path ?? sentPath
    if (path !== undefined) return undefined
    const message = `the path ${quote(sentPath)} has a segment "." or "..", or an invalid escape`
    return createFailure('BAD_REQUEST', message)
  }
}
