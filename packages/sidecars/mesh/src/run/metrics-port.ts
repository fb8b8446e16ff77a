/**
 * The port for monitoring: `/metrics`, `/status`, `/ready` and `/health`. It is one of the
 * sidecar's ports, so that it moves to the successor in an upgrade.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AppContext } from '@settee/boot/internal'
import { checkHost, checkToken, hasMetricsToken, readHost } from '@settee/boot/internal/access'
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { isLoopback } from '@settee/wire/internal'
import { parseWrittenAddress } from '../config/field.ts'
import { badConfig } from '../errors.ts'
import { compileNetworks } from '../net/plaintext-clients.ts'
import type { Port } from '../net/ports.ts'
import type { Sidecar, SidecarComponent } from '../sidecar.ts'
import { networksOf } from './plaintext.ts'

interface PlainText {
  readonly type: string
  readonly text: string
}

const maxConnections = 100
const idleTimeoutMs = 10_000

export class MetricsPort implements SidecarComponent {
  readonly name = 'metrics'
  readonly host: string
  port: Port | undefined
  readonly #portNumber: number
  readonly #networks: readonly string[] | undefined
  readonly #ctx: AppContext
  readonly #sidecar: Sidecar
  readonly #readStatus: () => Promise<unknown>
  #isStopping = false

  constructor(ctx: AppContext, sidecar: Sidecar, address: string, status: () => Promise<unknown>) {
    const parsed = parseWrittenAddress(address, true)
    if (parsed === undefined)
      throw badConfig(`--metrics-address is "${address}", but must be a port or host:port`)
    const flag = String(ctx.settings.values['allow-plaintext'])
    this.#networks = isLoopback(parsed.host) ? undefined : networksOf(flag, 'metrics')
    if (this.#networks?.length === 0) {
      throw badConfig(
        `other machines could reach --metrics-address ${address}; listen on 127.0.0.1, or name their network with --allow-plaintext metrics=NETWORK`,
      )
    }
    this.host = parsed.host
    this.#portNumber = parsed.port
    this.#ctx = ctx
    this.#sidecar = sidecar
    this.#readStatus = status
  }

  async prepare(): Promise<{ apply(): void }> {
    if (this.port !== undefined) return { apply() {} }
    const admits = await compileNetworks(this.#networks)
    // An `import` would also load the lazy exports of `node:http`.
    const server = process.getBuiltinModule('node:http').createServer((request, response) => {
      this.#answer(request, response).catch((error: unknown) => {
        const status = isSetteeError(error, 'SETTEE_HTTP_UNAUTHORIZED') ? 401 : 400
        send(response, status, json({ error: messageOf(error) }))
      })
    })
    let count = 0
    const address = { name: 'metrics', host: this.host, port: this.#portNumber }
    this.port = await this.#sidecar.ports.listen(address, (socket) => {
      if (count >= maxConnections || !admits(socket.remoteAddress ?? ''))
        return void socket.destroy()
      count++
      const timer = this.#ctx.clock.after(idleTimeoutMs, () => socket.destroy())
      socket.once('close', () => (count--, timer.cancel()))
      server.emit('connection', socket)
      socket.resume()
    })
    return { apply() {} }
  }

  async close(reason: 'stop' | 'upgrade'): Promise<void> {
    this.#isStopping = reason === 'stop'
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { token, modules } = this.#ctx
    const url = new URL(`http://localhost${request.url}`)
    if (this.#networks === undefined) checkHost(readHost(request), token)
    if (url.pathname === '/health') return send(response, 200, json({ status: 'up' }))
    if (url.pathname === '/ready') {
      const isReady = Boolean(this.#sidecar.config?.listeners.length) && !this.#isStopping
      return send(response, isReady ? 200 : 503, json({ status: isReady ? 'ready' : 'not ready' }))
    }
    if (url.pathname !== '/metrics' || !hasMetricsToken(request, this.#ctx))
      checkToken(request, url, token)
    if (url.pathname === '/status') return send(response, 200, json(await this.#readStatus()))
    if (url.pathname !== '/metrics')
      return send(response, 404, json({ error: 'use /metrics, /status, /ready or /health' }))
    const read = modules.map(({ instance }) => instance.texts?.['/metrics']).find(Boolean)!
    send(response, 200, await read(request.headers.accept ?? ''))
  }
}

function json(value: unknown): PlainText {
  return { type: 'application/json', text: JSON.stringify(value) }
}

/** Each connection carries one request, so that the next one reaches the newest process. */
function send(response: ServerResponse, status: number, { type, text }: PlainText): void {
  response.writeHead(status, { 'content-type': type, connection: 'close' }).end(text)
}
