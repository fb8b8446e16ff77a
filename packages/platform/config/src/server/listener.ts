/**
 * The listener for applications. A connection must send a `hello` with the token before anything
 * else.
 */
import { frameLength } from '@settee/bolt/internal'
import type { Instance } from '@settee/boot/internal'
import { findReleaseRefusal, type Timer } from '@settee/kit/internal'
import {
  authenticate,
  isLoopback,
  Listener,
  TimerWheel,
  type Connection,
} from '@settee/wire/internal'
import { idOf, type Document } from '../core/store.ts'
import { refused, tokenRefused } from '../errors.ts'
import { BoltLink } from '../protocol/link.ts'
import type { MessageHandlers, Request, Response } from '../protocol/messages.ts'
import { statusReportKey } from '../protocol/status.ts'
import { recordStatus } from './instance-status.ts'
import { keyOf, type Session } from './instance-tracker.ts'
import { checkRead } from './rights.ts'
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
  #instance: Instance | undefined
  /** Undefined if access rules forbid the settings. Reports are still exchanged. */
  #session: Session | undefined
  #stopWatching: (() => void) | undefined

  constructor(components: Components, connection: Connection, wheel: TimerWheel) {
    const { clock } = components.ctx
    const onClose = (): void => {
      this.#helloTimer?.cancel()
      this.#stopWatching?.()
      if (this.#session !== undefined) components.tracker.unregister(this.#session)
    }
    this.#components = components
    this.link = new BoltLink({ connection, clock, wheel, heartbeatIdleMs: 0, onClose }, this)
    this.#helloTimer = clock.after(helloTimeoutMs, () =>
      this.link.close('no "hello" message arrived in time'),
    )
  }

  async hello(hello: Request<'hello'>): Promise<Response<'hello'>> {
    const { ctx, tracker, store } = this.#components
    const ip = this.link.peer.connection.remoteAddress.replace(/:\d+$/, '')
    const authentication = authenticate(ctx, this.link.peer.connection.socket, hello.token)
    if (authentication === undefined) {
      ctx.admission.countFailure('config', ip)
      throw tokenRefused(
        'the token is wrong; set SETTEE_TOKEN to that of the control plane, or to a token of this service that is not revoked',
      )
    }
    if (this.#instance !== undefined) throw refused('"hello" may be sent only once per connection')
    // Every client since 0.3.0 sends `usesUndeclared`.
    const release = hello.release ?? (hello.usesUndeclared === undefined ? '0.2.0' : '')
    const releaseRefusal = findReleaseRefusal('this client', release)
    if (releaseRefusal !== undefined) throw refused(releaseRefusal)
    const { caller } = authentication
    const document = store.get(keyOf({ ...hello.identity, application: hello.identity.name }))
    const denial = checkRead(ctx.access, caller, document)
    if (denial?.retryable) throw denial
    this.link.peer.connection.isKnown = true
    const mayRead: Session['mayRead'] = (...target) => !checkRead(ctx.access, caller, ...target)
    if (!denial) this.#session = tracker.register(hello, ip, this.link, { caller, mayRead })
    this.#instance = this.#session?.instance ?? { ip, ...hello.identity, caller }
    this.#watchRights(hello.token, document)
    this.#helloTimer?.cancel()
    this.#helloTimer = undefined
    if (denial) return { refusal: denial.message, isDenied: true }
    const refusal = await tracker.sendInitialState(this.#session!)
    return { refusal, unreadableSecret: this.#session!.unreadableSecret }
  }

  /** Closes the connection when its rights change, so that the next `hello` gets the new result. */
  #watchRights(token: string, { key }: Document): void {
    const { ctx, store, rollouts } = this.#components
    const [session, { socket }] = [this.#session, this.link.peer.connection]
    const check = (): void => {
      const isDenied = checkRead(ctx.access, this.#instance!.caller, store.get(key)) !== undefined
      if (isDenied === (session === undefined) && authenticate(ctx, socket, token)) return
      if (session !== undefined) rollouts.onLeave(session)
      this.link.close('its rights have changed')
    }
    const onDocument = (changed: Document): void => {
      if (idOf(changed.key) === idOf(key)) check()
    }
    // The secret that was forbidden may be removed. The tracker checks the other direction.
    if (session === undefined) store.listeners.add(onDocument)
    const stop = ctx.access.onChange(check)
    this.#stopWatching = () => {
      stop()
      store.listeners.delete(onDocument)
    }
  }

  async report({ traffic, reports }: Request<'report'>): Promise<Response<'report'>> {
    const { modules, log, clock, access } = this.#components.ctx
    const [sender, session] = [this.#requireInstance(), this.#session]
    const responses: Record<string, unknown> = {}
    if (session !== undefined) session.traffic = traffic
    // With an unchanged status, the entry is `true`, and only asks for the installation's position.
    const { [statusReportKey]: status = true } = reports
    if (session !== undefined && status !== true) recordStatus(session, status, clock.now())
    // A process that only claims an application's name must not use up that application's quotas.
    const isTrusted =
      session !== undefined || !access.permission('read', sender.name).check(sender.caller)
    for (const { module, instance } of modules) {
      if (!isTrusted && module.name !== 'access') continue
      if (instance.onReport === undefined || !Object.hasOwn(reports, module.name)) continue
      try {
        const response = await instance.onReport(reports[module.name], sender)
        if (response !== undefined) responses[module.name] = response
      } catch (error) {
        log.component(module.name).warn(error)
      }
    }
    return responses
  }

  leave(): null {
    this.#requireInstance()
    if (this.#session === undefined) return null
    this.#components.rollouts.onLeave(this.#session)
    this.#components.tracker.unregister(this.#session)
    return null
  }

  #requireInstance(): Instance {
    if (this.#instance === undefined) throw refused('the first message must be "hello"')
    return this.#instance
  }
}
