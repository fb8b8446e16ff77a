/**
 * HTTP to systems outside Settee, through the forward proxy that the environment names. Traffic
 * between Settee's own processes goes through the `Admission` instead, which uses no proxy.
 */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { unescape } from 'node:querystring'
import { callOutsideTransaction, skipsPropagation } from '@settee/kit/internal'
import { wireError } from './errors.ts'
import { httpModuleFor, proxyAgentFor } from './http-agents.ts'
import { findProxy, type Environment } from './proxy-rules.ts'

const statusesWithoutBody: ReadonlySet<number> = new Set([204, 205, 304])

/** Like `fetch`, but it honours the proxy variables of `env` and never follows a redirect. */
export async function fetchOutside(
  address: string | URL,
  init: Omit<RequestInit, 'redirect'>,
  env: Environment,
): Promise<Response> {
  const url = new URL(address)
  const agent = proxyAgentFor(url, env)
  const directInit = { ...init, redirect: 'manual', [skipsPropagation]: true } as const
  if (agent === undefined) return callOutsideTransaction(() => fetch(url, directInit))
  const request = new Request(url, init)
  const body = Buffer.from(await request.arrayBuffer())
  const headers = { 'user-agent': 'node', ...Object.fromEntries(request.headers) }
  const signal = init.signal ?? undefined
  const clientRequest = callOutsideTransaction(() =>
    httpModuleFor(url).request(url, {
      method: request.method,
      headers,
      agent,
      signal,
    }),
  )
  try {
    // Errors that occur after the response has arrived are ignored here, because the code that
    // reads the body receives them.
    clientRequest.on('error', () => {}).end(body)
    const [response] = (await once(clientRequest, 'response', { signal })) as [IncomingMessage]
    return toResponse(response)
  } catch (cause) {
    clientRequest.destroy()
    signal?.throwIfAborted()
    throw new TypeError('fetch failed', { cause })
  }
}

function toResponse(response: IncomingMessage): Response {
  const status = response.statusCode!
  const headers = Object.entries(response.headersDistinct).flatMap(([name, values = []]) =>
    values.map((value): [string, string] => [name, value]),
  )
  response.on('error', () => {})
  if (statusesWithoutBody.has(status)) {
    response.resume()
    return new Response(null, { status, headers })
  }
  const chunks = response[Symbol.asyncIterator]() as AsyncIterator<Uint8Array, undefined>
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { value } = await chunks.next()
      if (value === undefined) controller.close()
      else controller.enqueue(value)
    },
    cancel: () => {
      if (response.complete) response.resume()
      else response.destroy()
    },
  })
  return new Response(body, { status, headers })
}

/**
 * Opens a tunnel (CONNECT) to the host of `url`, for HTTP/2. Resolves with undefined if no proxy
 * applies. Rejects with SETTEE_WIRE_CONNECT_FAILED, SETTEE_WIRE_BAD_OPTION or the socket's error.
 */
export async function openProxyTunnel(
  url: URL,
  env: Environment,
  signal: AbortSignal,
): Promise<Socket | undefined> {
  const proxy = findProxy(url, env)
  if (proxy === undefined) return undefined
  const host = `${url.hostname}:${url.port || (url.protocol === 'https:' ? 443 : 80)}`
  const credentials = Buffer.from(unescape(`${proxy.username}:${proxy.password}`)).toString(
    'base64',
  )
  const headers = { host, ...(proxy.username && { 'proxy-authorization': `Basic ${credentials}` }) }
  const http = httpModuleFor(proxy)
  // Without `servername`, Node would check the proxy's certificate against the `Host` header, which
  // names the target.
  const servername = /^[\d.]+$|:/.test(proxy.hostname) ? '' : proxy.hostname
  const options = { method: 'CONNECT', path: host, headers, servername, agent: new http.Agent() }
  const clientRequest = http.request(proxy.origin, options).on('error', () => {})
  const [{ statusCode }, socket, head] = (await once(clientRequest.end(), 'connect', {
    signal,
  }).catch((error: unknown) => {
    clientRequest.destroy()
    throw error
  })) as [IncomingMessage, Socket, Buffer]
  socket.on('error', () => {})
  if (statusCode === 200) {
    socket.pause().unshift(head)
    return socket
  }
  socket.destroy()
  const message = `the proxy ${proxy.origin} answered ${statusCode} to a tunnel to ${host}; to connect directly, add the host to NO_PROXY`
  throw wireError('SETTEE_WIRE_CONNECT_FAILED', message)
}
