/** Serves the requests of one SOFARegistry client, which arrive in Hessian on the Bolt port. */
import type { BoltFrame, BoltPeer } from '@settee/bolt/internal'
import { isSetteeError, messageOf, type Clock, type Logger } from '@settee/kit/internal'
import { registryError } from '../errors.ts'
import {
  defaultGroup,
  defaultInstanceId,
  defaultSegment,
  defaultZone,
} from '../protocol/messages.ts'
import { serviceNameOf } from '../protocol/names.ts'
import type { DirectorySession } from '../server/directory.ts'
import {
  callSofa,
  createSofaAnswer,
  readSofaMessage,
  sofaMessageNameOf,
  type SofaMessageName,
  type SofaMessages,
  type SofaRegister,
} from './messages.ts'
import { pushTimeoutMs, SofaSubscriber, type SubscriberOptions } from './subscriber.ts'

export interface SofaConnectionOptions {
  readonly peer: BoltPeer
  readonly session: DirectorySession
  readonly clock: Clock
  readonly log: Logger
  /** The registry calls these once a second, until it stops. */
  readonly tickListeners: Set<() => void>
}

const scopes = new Set(['zone', 'dataCenter', 'global'])
/** A closed connection keeps its publications for one to two seconds. */
const reconnectTicks = 2
/** The group in which each consumer of SOFARPC registers a configurator, beside its subscriber. */
const sofaRpcConfigGroup = 'SOFA.CONFIG'
/** Such a configurator gets its push after one to two seconds. */
const sofaRpcConfigTicks = 2
/** The longest id or name, in UTF-16 units. */
const maxNameLength = 1024
/** Above this number of delayed or unanswered pushes, a new configurator must retry. */
const maxPendingConfigs = 1000
/** The client repeats a failed request twice a second, so each warning is logged only once. */
const maxWarnings = 10
/** A larger difference between the client's clock and this node's is logged, in ms. */
const maxClockSkewMs = 60_000
/** A later timestamp would overflow the version of a push. It is in the year 2109. */
const maxTimestamp = 2n ** 42n

export class SofaConnection {
  readonly #options: SofaConnectionOptions
  /** The function that ends each subscription, by registId. */
  readonly #subscriptions = new Map<string, () => void>()
  readonly #warnings = new Set<string>()
  #pendingConfigCount = 0

  constructor(options: SofaConnectionOptions) {
    this.#options = options
  }

  onRequest(frame: BoltFrame): void {
    const name = sofaMessageNameOf(frame)
    if (name === 'SyncConfigRequest') {
      // A control plane is one data centre, whatever the client calls its own.
      const config = { success: true, availableSegments: [defaultSegment], retryInterval: 0 }
      this.#respond(frame, 'SyncConfigResponse', config)
    } else if (name?.endsWith('Register')) {
      this.#onRegister(frame, name as 'PublisherRegister')
    } else {
      const message = `the registry does not support requests of class ${frame.className.slice(0, 200)}`
      this.#warn(message)
      this.#respond(frame, 'Result', { success: false, message })
    }
  }

  /**
   * Ends the subscriptions at once, and the publications a little later. The Java client needs up
   * to half a second to reconnect, and its providers must not disappear in that time.
   */
  close(): void {
    for (const unsubscribe of this.#subscriptions.values()) unsubscribe()
    this.#afterTicks(reconnectTicks, () => this.#options.session.close())
  }

  #afterTicks(count: number, run: () => void): void {
    const { tickListeners } = this.#options
    let remainingTicks = count
    tickListeners.add(function onTick() {
      if (--remainingTicks > 0) return
      tickListeners.delete(onTick)
      run()
    })
  }

  #onRegister(frame: BoltFrame, name: Extract<SofaMessageName, `${string}Register`>): void {
    let register: SofaRegister | undefined
    let outcome = { success: true, refused: false, message: null as string | null }
    try {
      register = readSofaMessage(name, frame)
      checkRegister(register)
      if (name === 'PublisherRegister') this.#publish(register)
      else if (name === 'SubscriberRegister') this.#subscribe(register)
      else this.#configure(register)
    } catch (error) {
      // The client never repeats a refused registration, not even on another connection. So a
      // limit, which may clear, is only a failure.
      const refused = isSetteeError(error) && error.code === 'SETTEE_REGISTRY_BAD_MESSAGE'
      outcome = { success: refused, refused, message: messageOf(error) }
      const subject = register === undefined ? '' : ` of "${register.dataId.slice(0, 200)}"`
      this.#warn(`a ${name}${subject} was refused: ${messageOf(error)}`)
    }
    const { registId = null, version = 0n } = register ?? {}
    this.#respond(frame, 'RegisterResponse', { ...outcome, registId, version })
  }

  #publish(register: SofaMessages['PublisherRegister']): void {
    const { session } = this.#options
    const service = serviceNameOf(namesOf(register))
    const key = { service, id: register.registId, version: Number(register.version) }
    if (register.eventType === 'UNREGISTER') return session.withdraw(key)
    session.publish({
      ...key,
      urls: (register.dataList ?? []).flatMap(({ data }) => data ?? []),
      application: register.appName ?? '',
      zone: register.zone || defaultZone,
    })
  }

  #subscribe(register: SofaMessages['SubscriberRegister']): void {
    const { peer, clock, session } = this.#options
    const { registId } = register
    if (register.eventType === 'UNREGISTER') return this.#subscriptions.get(registId)?.()
    // The client repeats a request whose response was late. The versions must not begin again.
    if (this.#subscriptions.has(registId)) return
    const scope = register.scope ?? 'zone'
    if (!scopes.has(scope)) throw badMessage('scope must be zone, dataCenter or global')
    const [names, zone] = [namesOf(register), register.zone || defaultZone]
    const timestamp = this.#readTimestamp(register)
    const options = { peer, clock, warn: this.#warn, names, registId, scope, zone, timestamp }
    const subscriber = new SofaSubscriber(options)
    const subscription = session.subscribe({
      service: serviceNameOf(names),
      application: register.appName ?? '',
      zone,
      deliver: (list) => subscriber.deliver(list),
    })
    this.#subscriptions.set(registId, () => {
      this.#subscriptions.delete(registId)
      subscription.close()
      subscriber.close()
    })
  }

  /**
   * Settee has no data for configurators, but their `peekData()` throws until the first push.
   *
   * SOFARPC applies its list again at that push, in another thread. If the first thread is just
   * connecting to a provider, the second can drop the connection, and SOFARPC never opens it again.
   * So that push must not arrive together with the first list. SOFARPC does not wait for it.
   */
  #configure(register: SofaRegister): void {
    if (register.eventType === 'UNREGISTER') return
    if (this.#pendingConfigCount >= maxPendingConfigs) {
      const message = `${maxPendingConfigs} pushes to the client's configurators are pending`
      throw registryError('SETTEE_REGISTRY_LIMIT', message)
    }
    this.#pendingConfigCount++
    const data = { ...namesOf(register), configuratorRegistIds: [register.registId], version: 0n }
    const push = (): void =>
      void callSofa(this.#options.peer, 'ReceivedConfigData', data, pushTimeoutMs)
        .catch(this.#options.log.debug)
        .finally(() => this.#pendingConfigCount--)
    if (data.group === sofaRpcConfigGroup) this.#afterTicks(sofaRpcConfigTicks, push)
    else push()
  }

  #readTimestamp({ timestamp }: SofaRegister): bigint {
    const nowMs = Math.floor(this.#options.clock.now())
    if (!timestamp || timestamp < 0n || timestamp > maxTimestamp) return BigInt(nowMs)
    const skewMs = Number(timestamp) - nowMs
    if (Math.abs(skewMs) > maxClockSkewMs) {
      this.#warn(
        `its clock is ${Math.round(Math.abs(skewMs) / 60_000)} min ${skewMs > 0 ? 'ahead of' : 'behind'} ` +
          "this node's; if the client's clock is or was set back, restart the client, because it " +
          'may ignore pushes after a reconnect',
      )
    }
    return timestamp
  }

  #respond<Name extends SofaMessageName>(
    frame: BoltFrame,
    name: Name,
    content: SofaMessages[Name],
  ): void {
    if (frame.expectsAnswer) this.#options.peer.answer(createSofaAnswer(frame, name, content))
  }

  readonly #warn = (message: string): void => {
    const { peer, log } = this.#options
    if (this.#warnings.size >= maxWarnings || this.#warnings.has(message)) return
    this.#warnings.add(message)
    log.warn(`SOFARegistry client at ${peer.connection.remoteAddress}: ${message}`)
  }
}

function namesOf({ dataId, group, instanceId }: SofaRegister): SubscriberOptions['names'] {
  return { dataId, group: group || defaultGroup, instanceId: instanceId || defaultInstanceId }
}

function checkRegister(register: SofaRegister): void {
  const { eventType, version } = register
  if (eventType !== 'REGISTER' && eventType !== 'UNREGISTER') {
    throw badMessage('eventType must be REGISTER or UNREGISTER')
  }
  if (!Number.isSafeInteger(Number(version))) throw badMessage(`version ${version} is too large`)
  for (const name of ['dataId', 'registId', 'group', 'instanceId', 'zone', 'appName'] as const) {
    const { length } = register[name] ?? ''
    if (length <= maxNameLength) continue
    throw badMessage(`${name} has ${length} characters; the limit is ${maxNameLength}`)
  }
}

function badMessage(message: string): Error {
  return registryError('SETTEE_REGISTRY_BAD_MESSAGE', message)
}
