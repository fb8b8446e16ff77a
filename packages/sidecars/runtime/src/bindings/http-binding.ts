/** The output binding `bindings.http`, which sends requests to one configured origin. */
import { STATUS_CODES, type Agent, type IncomingHttpHeaders } from 'node:http'
import {
  currentContext,
  isSetteeError,
  messageOf,
  sizeBytesOf,
  writeTrace,
  type Clock,
} from '@settee/kit/internal'
import { readPemFile } from '@settee/kit/internal/pem'
import { httpModuleFor, proxyAgentFor, sendHttpRequest } from '@settee/wire/internal'
import { badRequest } from '../errors.ts'
import { isTruthy } from '../protocol/truthy.ts'
import type { Metadata } from '../state/components.ts'
import {
  bindingFailure,
  defaultOperationTimeoutMs,
  type BindingMetadata,
  type BindingRequest,
  type BindingResponse,
  type OutputBinding,
} from './output.ts'

export const httpMetadataNames = `url errorIfNot2XX responseTimeout maxResponseBodySize securityToken
  securityTokenHeader MTLSRootCA MTLSClientCert MTLSClientKey MTLSRenegotiation`

interface Exchange {
  readonly url: URL
  readonly method: string
  readonly body: Uint8Array | undefined
}

type Response = Awaited<ReturnType<typeof sendHttpRequest>>

const jsonType = 'application/json; charset=utf-8'
const defaultMaxResponseBytes = 100 * 2 ** 20
const maxRedirects = 10
const redirectStatuses = [301, 302, 303, 307, 308]
/** Shorter than the idle time of common servers, so that the runtime closes a connection first. */
const idleConnectionMs = 1000
/** They select the server or delimit the request, so the caller's values are not sent. */
const ownHeaders = /^(host|content-length|transfer-encoding|connection|upgrade|trailer|expect)$/i

export class HttpBinding implements OutputBinding {
  readonly operations: readonly string[] =
    'create get head post put patch delete options trace'.split(' ')
  readonly #metadata: Metadata
  readonly #name: string
  readonly #clock: Clock
  readonly #url: URL
  readonly #timeoutMs: number
  readonly #maxResponseBytes: number
  readonly #tls: Readonly<Record<'ca' | 'cert' | 'key', string | undefined>>
  readonly #agent: Agent

  /** @throws SETTEE_RUNTIME_BAD_OPTION, SETTEE_CONFIG_BAD_FILE. */
  constructor(metadata: Metadata, clock: Clock) {
    const url = URL.parse(metadata.text('url') ?? '')
    if (url === null || !/^https?:$/.test(url.protocol))
      throw metadata.refuse('url', 'an address that begins with http:// or https://')
    const [ca, cert, key] = ['MTLSRootCA', 'MTLSClientCert', 'MTLSClientKey'].map((name) => {
      const text = metadata.text(name)
      return text === undefined || text.includes('-----') ? metadata.pem(name) : readPemFile(text)
    })
    if ((cert === undefined) !== (key === undefined))
      throw metadata.refuse('MTLSClientCert', 'set together with MTLSClientKey')
    this.#metadata = metadata
    this.#name = metadata.component.name
    this.#clock = clock
    this.#url = url
    this.#timeoutMs = metadata.durationMs('responseTimeout', 1000) || defaultOperationTimeoutMs
    this.#maxResponseBytes = readMaxResponseBytes(metadata)
    this.#tls = { ca, cert, key }
    this.#agent = new (httpModuleFor(url).Agent)({ keepAlive: true, timeout: idleConnectionMs })
  }

  async invoke(request: BindingRequest, signal: AbortSignal): Promise<BindingResponse> {
    const { operation, data, metadata } = request
    const method = operation === 'create' ? 'POST' : operation.toUpperCase()
    if (currentContext().xid !== undefined && /^(POST|PUT|PATCH|DELETE)$/.test(method))
      throw badRequest(`a rollback cannot undo a ${method}; send the request without the xid`)
    const body = /^(POST|PUT|PATCH)$/.test(method) ? data : undefined
    const url = this.#resolve(metadata['path'] ?? '')
    const response = await this.#follow({ url, method, body }, metadata, signal)
    const responseMetadata = describeResponse(response)
    const check = metadata['errorIfNot2XX'] || this.#metadata.text('errorIfNot2XX') || 'true'
    if (isTruthy(check) && (response.status < 200 || response.status > 299))
      throw bindingFailure(this.#name, `received status code ${response.status}`, responseMetadata)
    return { data: response.body, metadata: responseMetadata }
  }

  async close(): Promise<void> {
    this.#agent.destroy()
  }

  #resolve(path: string): URL {
    if (path === '') return this.#url
    const url = new URL(`${this.#url.href.replace(/\/+$/, '')}/${path.replace(/^\/+/, '')}`)
    const isBelow = url.pathname.startsWith(this.#url.pathname.replace(/\/*$/, '/'))
    if (url.origin === this.#url.origin && (isBelow || url.pathname === this.#url.pathname))
      return url
    throw badRequest(
      `the path ${JSON.stringify(path.slice(0, 200))} leaves the url of the binding "${this.#name}"`,
    )
  }

  /** Follows redirects inside the origin. Another origin would receive the binding's credentials. */
  async #follow(
    first: Exchange,
    metadata: BindingMetadata,
    signal: AbortSignal,
  ): Promise<Response> {
    const deadlineMs = this.#clock.monotonic() + this.#timeoutMs
    let exchange = first
    for (let count = 0; count <= maxRedirects; count++) {
      const response = await this.#send(exchange, metadata, deadlineMs, signal)
      const { status, headers } = response
      if (!redirectStatuses.includes(status) || headers.location === undefined) return response
      const url = URL.parse(headers.location, exchange.url.href)
      if (url?.origin !== this.#url.origin) {
        const reason = `the server has responded with a redirect (${status}) to another origin, which is not followed`
        throw bindingFailure(this.#name, reason, describeResponse(response))
      }
      const keepsMethod = status >= 307 || exchange.method === 'HEAD'
      exchange = keepsMethod ? { ...exchange, url } : { url, method: 'GET', body: undefined }
    }
    throw bindingFailure(this.#name, `the server has sent more than ${maxRedirects} redirects`)
  }

  async #send(
    { url, method, body }: Exchange,
    metadata: BindingMetadata,
    deadlineMs: number,
    signal: AbortSignal,
  ): Promise<Response> {
    const fail = (reason: string): Error => bindingFailure(this.#name, reason)
    const maxBytes = this.#maxResponseBytes
    try {
      return await sendHttpRequest(url, {
        ...this.#tls,
        method,
        headers: this.#buildHeaders(metadata, body),
        body,
        signal,
        agent: proxyAgentFor(url, process.env) ?? this.#agent,
        responseLimit: {
          maxBytes,
          createTooLongError: () =>
            fail(`the response has more than ${maxBytes} bytes; raise maxResponseBodySize`),
        },
        timeout: {
          ms: Math.max(deadlineMs - this.#clock.monotonic(), 1),
          clock: this.#clock,
          createError: () =>
            fail(`responseTimeout (${this.#timeoutMs} ms) has passed; the request may have run`),
        },
      })
    } catch (error) {
      if (isSetteeError(error)) throw error
      const cause: unknown = error instanceof AggregateError ? error.errors[0] : error
      throw fail(`${method} to ${url.origin} has failed: ${messageOf(cause)}`)
    }
  }

  #buildHeaders(metadata: BindingMetadata, body: Uint8Array | undefined): Record<string, string> {
    const headers: Record<string, string> = { accept: jsonType }
    if (body !== undefined) headers['content-type'] = jsonType
    const tokenHeader = this.#metadata.text('securityTokenHeader')
    const token = this.#metadata.text('securityToken')
    if (tokenHeader && token) headers[tokenHeader.toLowerCase()] = token
    const trace = writeTrace(currentContext())
    for (const [name, value] of Object.entries(metadata)) {
      // Node sends each character as one byte.
      if (/^[A-Z]/.test(name) && !ownHeaders.test(name))
        headers[name.toLowerCase()] = Buffer.from(value).toString('latin1')
    }
    for (const name of ['traceparent', 'tracestate', 'baggage']) {
      const value = trace[name] ?? metadata[name]
      if (value) headers[name] = value
    }
    return headers
  }
}

function readMaxResponseBytes(metadata: Metadata): number {
  const text = metadata.text('maxResponseBodySize')
  if (text === undefined) return defaultMaxResponseBytes
  if (/^(0|-\d+)$/.test(text)) return Infinity
  const [, count, prefix] = /^(\d+)([kMG])$/.exec(text) ?? []
  if (prefix !== undefined) return Number(count) * 1000 ** ('kMG'.indexOf(prefix) + 1)
  const sizeBytes = sizeBytesOf(text)
  if (sizeBytes !== undefined) return sizeBytes
  throw metadata.refuse('maxResponseBodySize', 'a size such as 100Mi')
}

function describeResponse({ status, headers }: Response): BindingMetadata {
  const statusLine = `${status} ${STATUS_CODES[status] ?? ''}`.trim()
  return { ...capitalizeHeaders(headers), statusCode: String(status), status: statusLine }
}

/** Applications read the headers under names such as `Content-Type`. */
function capitalizeHeaders(headers: IncomingHttpHeaders): BindingMetadata {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value = '']) => [
      name.replaceAll(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase()),
      Buffer.from([value].flat().join(', '), 'latin1').toString(),
    ]),
  )
}
