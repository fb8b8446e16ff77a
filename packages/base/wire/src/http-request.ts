/**
 * One HTTP request whose response is read into memory, with limits on its size and time. It avoids
 * `fetch`, whose first call loads a second HTTP client.
 */
import { once } from 'node:events'
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http'
import type { RequestOptions } from 'node:https'
import { callOutsideTransaction, type Clock } from '@settee/kit/internal'
import { httpModuleFor } from './http-agents.ts'
import { readBody, readBodyStart } from './read-body.ts'

/** A URL, or the parts of a plain HTTP address whose path must not be normalized. */
export type HttpTarget =
  | URL
  | { readonly host: string; readonly port: number; readonly path: string }

/** The limit of a response's body. */
export type BodyLimit =
  | { readonly maxBytes: number; readonly createTooLongError: () => Error }
  /** If the status is enough: a body that is too long or breaks off is returned incomplete. */
  | { readonly maxBytes: number; readonly mayTruncate: true }

/** The options of {@link sendHttpRequest}. Those of Node, such as `agent` and `ca`, are passed on. */
export interface HttpRequestOptions extends Omit<RequestOptions, 'timeout'> {
  /** A list of buffers is sent without copying them. It needs the header `content-length`. */
  readonly body?: string | Uint8Array | readonly Uint8Array[] | undefined
  readonly responseLimit: BodyLimit
  /** Limits the time until the end of the response. Without it, `signal` must do that. */
  readonly timeout?: {
    readonly ms: number
    readonly clock: Clock
    readonly createError: () => Error
  }
  /** If it returns true, the caller reads the body from `stream`, and only `signal` limits it. */
  readonly isStreamed?: ((response: IncomingMessage) => boolean) | undefined
  /** Called before anything is sent, for a caller that must know how far the request got. */
  readonly onRequest?: (request: ClientRequest) => void
}

/** The result of {@link sendHttpRequest}. */
export interface HttpResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
  readonly stream?: AsyncIterable<Uint8Array>
}

/**
 * Resolves for any status, and neither retries nor follows a redirect. The caller's `agent` decides
 * on proxies and the reuse of connections. Rejects with the error of a limit, the reason of the
 * signal, or the socket's error, and if the server switches to another protocol.
 *
 * @throws Node's error at once, without a promise, if a header or the path is invalid.
 */
export function sendHttpRequest(
  target: HttpTarget,
  options: HttpRequestOptions,
): Promise<HttpResponse> {
  const {
    body: _body,
    responseLimit: _limit,
    timeout: _timeout,
    isStreamed: _isStreamed,
    onRequest,
    ...nodeOptions
  } = options
  const request = callOutsideTransaction(() =>
    target instanceof URL
      ? httpModuleFor(target).request(target, nodeOptions)
      : process.getBuiltinModule('node:http').request({ ...nodeOptions, ...target }),
  )
  // An error after the response has begun reaches the code that reads the body.
  request.on('error', () => {})
  onRequest?.(request)
  return exchange(request, options)
}

async function exchange(
  request: ClientRequest,
  options: HttpRequestOptions,
): Promise<HttpResponse> {
  const { responseLimit, timeout, signal } = options
  let timeoutError: Error | undefined
  const timer = timeout?.clock.after(timeout.ms, () => {
    timeoutError = timeout.createError()
    request.destroy(timeoutError)
    // A request that still waits for its agent would report the error only once it has a socket.
    request.emit('error', timeoutError)
  })
  // Without this listener, Node closes the connection and emits neither a response nor an error.
  request.on('upgrade', (_response, socket) => {
    socket.destroy()
    request.emit('error', new Error('the server has switched to another protocol (status 101)'))
  })
  try {
    writeBody(request, options.body)
    // The request ignores the signal while its agent opens a tunnel through a proxy.
    const [response] = (await once(request, 'response', { signal })) as [IncomingMessage]
    const [status, { headers }] = [response.statusCode!, response]
    if (options.isStreamed?.(response))
      return { status, headers, body: Buffer.alloc(0), stream: response }
    return { status, headers, body: await readLimited(response, responseLimit) }
  } catch (error) {
    signal?.throwIfAborted()
    throw timeoutError ?? error
  } finally {
    timer?.cancel()
  }
}

function writeBody(request: ClientRequest, body: HttpRequestOptions['body']): void {
  if (!Array.isArray(body)) return void request.end(body)
  for (const buffer of body) request.write(buffer)
  request.end()
}

function readLimited(response: IncomingMessage, limit: BodyLimit): Promise<Buffer> {
  if ('mayTruncate' in limit) return readBodyStart(response, limit.maxBytes)
  return readBody(response, limit.maxBytes, limit.createTooLongError)
}
