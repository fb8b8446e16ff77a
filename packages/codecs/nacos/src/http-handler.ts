/** The HTTP handler: the login for all clients, and all requests of clients before 2.0. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { isIP } from 'node:net'
import { isLoopback, originOf, parseAddress, readBody } from '@settee/wire/internal'
import { errorResultAnswer } from './answers.ts'
import { errorCodes, refusal } from './errors.ts'
import type { Login } from './login.ts'
import { healthAnswers } from './server-routes.ts'
import type { SharedState, HttpAnswer } from './service.ts'

const maxBodyBytes = 4 * 2 ** 20
/**
 * The maximum number of fields in a form. A form is parsed before the login is checked, and parsing
 * millions of fields would block the process.
 */
const maxFields = 100
/** A form up to this size is exempt from the budget, so that other clients cannot block logins. */
const shortFormBytes = 4096
const loginRoute = /^POST \/nacos\/(v1\/auth(\/users)?|v3\/auth\/user)\/login$/

/** Serves one HTTP request. Never rejects. */
export async function serveHttp(
  shared: SharedState,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const ip = request.socket.remoteAddress ?? ''
  const closed = new Promise<void>((resolve) => response.once('close', resolve))
  const send = ({ text, status = 200, headers }: HttpAnswer): void => {
    const defaultHeaders = {
      'Content-Type': 'text/plain;charset=UTF-8',
      'Cache-Control': 'no-store',
    }
    response.writeHead(status, { ...defaultHeaders, ...headers }).end(text)
  }
  const url = URL.parse(request.url ?? '', 'http://localhost')
  const path = url?.pathname.replace(/\/$/, '') ?? ''
  const health = healthAnswers.get(path)
  if (health && (request.method === 'GET' || request.method === 'HEAD')) return send(health)
  try {
    refuseBrowserRequests(request, shared.login, ip)
    const route = `${request.method} ${path}`
    const fields = Object.fromEntries([
      ...(url?.searchParams ?? []),
      ...(await readForm(shared, request)),
    ])
    if (loginRoute.test(route)) {
      const text = JSON.stringify(shared.login.logIn(fields, ip, request.socket))
      return send({ text, headers: { 'Content-Type': 'application/json' } })
    }
    const { headers } = request
    const credentials = { accessToken: headers['accesstoken'], ...fields }
    const client = shared.login.authenticate(credentials, ip, request.socket)
    const handle = shared.routes[route]
    // Do not respond with 404, which clients interpret as "no such document", and some even as
    // success.
    if (handle === undefined)
      throw refusal(errorCodes.unsupported, `${route.slice(0, 100)} is not served`)
    const { isSecure = 'encrypted' in request.socket } = originOf(request.socket)
    send(await handle(fields, { ...client, ip, isSecure, headers, closed }))
  } catch (error) {
    if (response.destroyed) return
    const { errorCode, message } = shared.explain(error, ip)
    const status = errorCode === errorCodes.noConfig ? 404 : errorCode
    send(
      /^\/nacos\/v[23]\//.test(path)
        ? errorResultAnswer(status, message)
        : { status, text: message },
    )
  }
}

/**
 * Refuses requests from browsers. Otherwise any web page could post a form to this server, or read
 * from it through DNS rebinding.
 */
function refuseBrowserRequests({ headers }: IncomingMessage, login: Login, ip: string): void {
  const host = parseAddress(headers.host ?? '')?.host ?? ''
  // Clients in a trusted network may use any name for the server.
  const mayBeRebound = login.isOpen || (login.isTrusted(ip) && !isIP(host) && isBrowser(headers))
  if (headers.origin === undefined && (!mayBeRebound || isLoopback(host))) return
  throw refusal(
    errorCodes.forbidden,
    'requests from web pages are refused; without a password, the host must be localhost',
  )
}

/**
 * A page can neither remove `Accept-Language` nor set a header that begins with `Sec-`. Browsers
 * send all or none of the latter, and Node's `fetch` sends only the mode.
 */
function isBrowser(headers: IncomingMessage['headers']): boolean {
  return (
    'sec-fetch-site' in headers || ('accept-language' in headers && !('sec-fetch-mode' in headers))
  )
}

/** A long form uses the budget that all requests share, while it is being read. */
async function readFormBytes(shared: SharedState, request: IncomingMessage): Promise<Buffer> {
  let sizeBytes = 0
  let reservedBytes = 0
  const reserve = (chunkBytes: number): void => {
    sizeBytes += chunkBytes
    if (sizeBytes > shortFormBytes && chunkBytes > shared.freeFormBytes)
      throw refusal(errorCodes.busy, 'too many large requests are being read; try again')
    reservedBytes += chunkBytes
    shared.freeFormBytes -= chunkBytes
  }
  const createTooLargeError = (): Error =>
    refusal(errorCodes.tooLarge, `the request has ${sizeBytes} bytes; ${maxBodyBytes} is the limit`)
  try {
    const chunks = request.iterator({ destroyOnReturn: false })
    return await readBody(chunks, maxBodyBytes, createTooLargeError, reserve)
  } catch (error) {
    // Read a refused form to its end, so that the client receives the refusal.
    for await (const chunk of request as AsyncIterable<Buffer>) sizeBytes += chunk.length
    throw sizeBytes > maxBodyBytes ? createTooLargeError() : error
  } finally {
    shared.freeFormBytes += reservedBytes
  }
}

async function readForm(shared: SharedState, request: IncomingMessage): Promise<URLSearchParams> {
  const form = (await readFormBytes(shared, request)).toString()
  if (form.split('&', maxFields + 1).length <= maxFields) return new URLSearchParams(form)
  throw refusal(errorCodes.tooLarge, `the request has more than ${maxFields} fields`)
}
