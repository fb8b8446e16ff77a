/** The HTTP server of the sidecar API. It has no login, so it serves only programs on this machine. */
import { createServer } from 'node:http'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { isFields, messageOf } from '@settee/kit/internal'
import { isLoopback, readBody, sendHttpRequest } from '@settee/wire/internal'
import { mayComeFromWebPage } from '@settee/wire/internal/web-pages'
import type { Sidecar } from '../sidecar.ts'
import { createApiCalls, type ApiCall, type Fields } from './api-calls.ts'
import type { Application } from './application.ts'

type Answer = readonly [status: number, body: unknown]

const maxBodyBytes = 64 * 1024
const maxConnections = 256
/** How long a client may take to send its request. */
const requestTimeoutMs = 10_000
const maxLateCalls = 4000

export class ApiServer {
  readonly #sidecar: Sidecar
  readonly #application: Application
  readonly #calls: ReadonlyMap<string, ApiCall>
  readonly #server: Server
  /** Each has a function that ends its time limit. */
  readonly #sockets = new Map<Socket, () => void>()
  /** The changes since the state was saved for a successor; undefined if it never was. */
  #lateCalls: { method: string; path: string; body: string }[] | undefined

  constructor(sidecar: Sidecar, application: Application) {
    this.#sidecar = sidecar
    this.#application = application
    this.#calls = createApiCalls(sidecar, application)
    // It never listens: the port belongs to the sidecar, which hands it over in an upgrade.
    this.#server = createServer((request, response) => void this.#serve(request, response))
  }

  readonly accept = (socket: Socket): void => {
    if (this.#sockets.size >= maxConnections) return void socket.destroy()
    const timer = this.#sidecar.proxy.runtime.clock.after(requestTimeoutMs, () => socket.destroy())
    this.#sockets.set(socket, () => timer.cancel())
    socket.once('close', () => {
      timer.cancel()
      this.#sockets.delete(socket)
    })
    this.#server.emit('connection', socket)
    socket.resume()
  }

  recordLateCalls(): void {
    this.#lateCalls = []
  }

  /** Repeats at the successor the changes that have reached this process after it saved its state. */
  async passOnLateCalls(host: string, port: number): Promise<void> {
    const running = [...this.#sockets.keys()]
    await Promise.all(running.map((one) => new Promise((resolve) => one.once('close', resolve))))
    for (const { method, path, body } of this.#lateCalls?.splice(0) ?? []) {
      try {
        const signal = AbortSignal.timeout(requestTimeoutMs)
        const responseLimit = { maxBytes: maxBodyBytes, mayTruncate: true } as const
        await sendHttpRequest(
          { host, port, path },
          { method, body, agent: false, signal, responseLimit },
        )
      } catch (error) {
        const message = `the new process has not confirmed ${method} ${path}: ${messageOf(error)}`
        this.#sidecar.proxy.runtime.log.error(message)
      }
    }
  }

  close(): void {
    for (const socket of this.#sockets.keys()) socket.destroy()
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [status, body] = await this.#answer(request).catch((error: unknown) =>
      refusal(400, messageOf(error)),
    )
    // Without a lasting connection, the next request always reaches the process that has the port.
    response.writeHead(status, { 'content-type': 'application/json', connection: 'close' })
    response.end(JSON.stringify(body))
  }

  async #answer(request: IncomingMessage): Promise<Answer> {
    const { method = '', socket } = request
    const path = request.url!.replace(/\?.*/s, '')
    if (method === 'GET' && path === '/health') {
      const { state } = this.#application
      return [state === 'healthy' ? 200 : 503, { state }]
    }
    if (!isFromLocalProgram(socket.remoteAddress ?? '', request.headers)) {
      return refusal(403, 'only programs on this machine may use the sidecar API, and no browser')
    }
    if (method === 'GET' && path === '/status') return [200, await this.#sidecar.status()]
    const call = method === 'POST' ? this.#calls.get(path) : undefined
    const isDrain = path === '/drain' && (method === 'POST' || method === 'DELETE')
    if (call === undefined && !isDrain) return refusal(404, 'the sidecar API has no such route')
    const tooLong = (): Error => new Error(`the request exceeds ${maxBodyBytes} bytes`)
    const chunks = request.iterator({ destroyOnReturn: false })
    const body = (await readBody(chunks, maxBodyBytes, tooLong)).toString()
    this.#sockets.get(socket)?.()
    if (
      this.#lateCalls !== undefined &&
      this.#lateCalls.push({ method, path, body }) > maxLateCalls
    )
      this.#lateCalls.shift()
    if (call !== undefined) return [200, await this.#run(call, path, body)]
    if (method === 'POST') return [200, { success: await this.#application.drain() }]
    this.#application.undrain()
    return [200, { success: true }]
  }

  /** The clients read the reason for a refusal only if the HTTP status is 200. */
  async #run(call: ApiCall, path: string, body: string): Promise<Fields> {
    try {
      const fields: unknown = JSON.parse(body)
      if (!isFields(fields)) throw new Error('the body must be a JSON object')
      return { success: true, errorMessage: '', ...(await call(fields)) }
    } catch (error) {
      // The parser's message would repeat a part of the body, which may contain a secret key.
      const errorMessage = error instanceof SyntaxError ? 'the body is not JSON' : messageOf(error)
      // SOFARPC does not report that a publication has failed.
      this.#sidecar.proxy.runtime.log.warn(`the sidecar API has refused ${path}: ${errorMessage}`)
      return { success: false, errorMessage }
    }
  }
}

export function isFromLocalProgram(
  remoteAddress: string,
  headers: IncomingMessage['headers'],
): boolean {
  return isLoopback(remoteAddress.replace(/^::ffff:/, '')) && !mayComeFromWebPage(headers)
}

function refusal(status: number, errorMessage: string): Answer {
  return [status, { success: false, errorMessage }]
}
