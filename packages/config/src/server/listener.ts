/**
 * The listener for applications. A connection must send a `hello` with the token before anything
 * else.
 */
import { frameLength } from '@settee/bolt'
import type { Timer } from '@settee/kit'
import { authenticate, isLoopback, Listener, TimerWheel, type Connection } from '@settee/wire'
import { refused } from '../errors.ts'
import { BoltLink } from '../protocol/link.ts'
import type { MessageHandlers, Request, Response } from '../protocol/messages.ts'
import { statusReportKey } from '../protocol/status.ts'
import { recordStatus } from './instance-status.ts'
import type { Session } from './instance-tracker.ts'
import type { Components } from './components.ts'

const maxConnections = 20_000
const maxFrameBytes = 4 * 2 ** 20
const helloTimeoutMs = 10_000

export function createConfigListener(components: Components, host: string, port: number): Listener {
  const { clock, allowRemote, admission, token } = components.ctx
  if (allowRemote && !isLoopback(host) && token.isEmpty) {
    throw refused(
      `config would listen on ${host}, where other machines could read all secrets; set --token`,
    )
  }
  const wheel = new TimerWheel({ clock })
  const accept = (connection: Connection) =>
    new ClientConnection(components, connection, wheel).link.peer
  const limits = { allowRemote, admission, maxConnections, maxFrameBytes, hasGreeting: true }
  return new Listener({ name: 'config', host, port, ...limits, frameLength, accept })
}

class ClientConnection implements MessageHandlers {
  readonly link: BoltLink
  readonly #components: Components
  #helloTimer: Timer | undefined
  #session: Session | undefined

  constructor(components: Components, connection: Connection, wheel: TimerWheel) {
    const { clock } = components.ctx
    const onClose = (): void => {
      this.#helloTimer?.cancel()
      if (this.#session !== undefined) components.tracker.unregister(this.#session)
    }
    this.#components = components
    this.link = new BoltLink({ connection, clock, wheel, heartbeatIdleMs: 0, onClose }, this)
    this.#helloTimer = clock.after(helloTimeoutMs, () =>
      this.link.close('no "hello" message arrived in time'),
    )
  }

  async hello(hello: Request<'hello'>): Promise<Response<'hello'>> {
    const { ctx, tracker } = this.#components
    const ip = this.link.peer.connection.remoteAddress.replace(/:\d+$/, '')
    const authentication = authenticate(ctx, this.link.peer.connection.socket, hello.token)
    if (authentication === undefined) {
      ctx.admission.countFailure('config', ip)
      throw refused('the token is wrong; set SETTEE_TOKEN to that of the control plane')
    }
    if (this.#session !== undefined) throw refused('"hello" may be sent only once per connection')
    this.link.peer.connection.isKnown = true
    this.#session = tracker.register(hello, ip, this.link, authentication.caller)
    this.#helloTimer?.cancel()
    this.#helloTimer = undefined
    return { refusal: await tracker.sendInitialState(this.#session) }
  }

  async report({ traffic, reports }: Request<'report'>): Promise<Response<'report'>> {
    const { modules, log, clock } = this.#components.ctx
    const session = this.#requireSession()
    const responses: Record<string, unknown> = {}
    session.traffic = traffic
    if (Object.hasOwn(reports, statusReportKey))
      recordStatus(session, reports[statusReportKey], clock.now())
    for (const { module, instance } of modules) {
      if (instance.onReport === undefined || !Object.hasOwn(reports, module.name)) continue
      try {
        const response = await instance.onReport(reports[module.name], session.instance)
        if (response !== undefined) responses[module.name] = response
      } catch (error) {
        log.component(module.name).warn(error)
      }
    }
    return responses
  }

  leave(): null {
    this.#components.rollouts.onLeave(this.#requireSession())
    this.#components.tracker.unregister(this.#requireSession())
    return null
  }

  #requireSession(): Session {
    if (this.#session === undefined) throw refused('the first message must be "hello"')
    return this.#session
  }
}
