/** The connection of an application to the registry. */
import { randomUUID } from 'node:crypto'
import { BoltPeer, frameLength, type BoltFrame } from '@settee/bolt/internal'
import {
  checkOptionNames,
  messageOf,
  processLogger,
  runWithContext,
  systemClock,
  systemRandom,
  type Access,
  type Clock,
  type Logger,
  type OptionNames,
  type Random,
  type SetteeError,
  type Timer,
} from '@settee/kit/internal'
import {
  Dialer,
  readTarget,
  TimerWheel,
  type AddressSource,
  type Connection,
  type ConnectionHandler,
} from '@settee/wire/internal'
import { badOption, registryError } from '../errors.ts'
import { addToDigest } from '../protocol/digest.ts'
import {
  dataInfoIdOf,
  defaultZone,
  parseReceivedData,
  proofAudience,
  RegistryClass,
  type PublisherRegister,
  type ReceivedData,
  type Result,
  type SubscriberRegister,
} from '../protocol/messages.ts'
import { dataInfoOf } from '../protocol/names.ts'
import type { ListCopies } from './list-cache.ts'
import { ReceivedList } from './received-list.ts'
import { closedError, Registration, type RegistrationOptions } from './registration.ts'
import { maxRegistrySilenceMs, RegistryWatch } from './registry-watch.ts'
import { contentOf, createAnswer } from '../protocol/templates.ts'

/** Where the registry is, and how this application connects to it. */
export interface RegistryClientOptions {
  /** `host:port` of the registry, or a function that finds it. Default 127.0.0.1:9600. */
  readonly address?: AddressSource
  /** Name of the application, shown in the console. */
  readonly application: string
  /** The client publishes and finds services only in this namespace. Default `default`. */
  readonly namespace?: string
  /** The group of the services, as in Nacos and SOFARegistry. Default DEFAULT_GROUP. */
  readonly group?: string
  /** Default DEFAULT_ZONE. */
  readonly zone?: string
  /**
   * Receives problems that no caller awaits: an unreachable registry, a refused registration, or a
   * failed `onChange`. Default: they are written to `log`.
   */
  readonly onWarning?: (error: unknown) => void
  /** Default: the process logger. */
  readonly log?: Logger
  /**
   * Caches the endpoint lists, so that the application can restart while the registry is
   * unreachable. Default: the lists are kept only in memory.
   */
  readonly copies?: ListCopies | undefined
  /** Identifies the process by its own token. Default: it is anonymous, unless it has a certificate. */
  readonly rights?: ClientRights | undefined
  readonly clock?: Clock
  readonly random?: Random
}

export interface ClientRights extends Pick<Access, 'proofFor'> {
  /** The client keeps in it the reason for each publication that access rules currently refuse. */
  readonly denials: Map<object, string>
}

/** The rights of the client that the modules of an application share. */
interface OwnRights extends ClientRights {
  /** Calls `listener` when the proofs are those of a new token. Returns a function that ends this. */
  readonly onNewToken?: (listener: () => void) => () => void
}

const optionNames: OptionNames<RegistryClientOptions> = {
  address: true,
  application: true,
  namespace: true,
  group: true,
  zone: true,
  onWarning: true,
  log: true,
  copies: true,
  rights: true,
  clock: true,
  random: true,
}

/** An endpoint that this process announces in the registry. */
export interface Publication {
  /**
   * Resolves when the server first acknowledges the publication. Rejects with
   * SETTEE_REGISTRY_REFUSED at the first refusal, although the client keeps retrying, and with
   * SETTEE_REGISTRY_CLOSED if the publication was withdrawn or closed before.
   */
  readonly acknowledged: Promise<void>
  /** Withdraws the publication. Resolves when the server confirms, or after one second. */
  withdraw(): Promise<void>
}

/** A subscription to the providers of a service. `close` ends it. */
export interface Subscription {
  close(): void
}

/**
 * The published value. A function is called for each new connection, with the local IP address from
 * which the registry was reached.
 */
export type PublishedData = string | ((localHost: string) => string)

/**
 * Called with the full list at the first push and after each change.
 * @param kept the entries of `urls` that disappeared together without unregistering, and may be
 *   down. Prefer the other entries.
 */
export type OnChange = (urls: readonly string[], kept: ReadonlySet<string>) => void

/** A connection to the registry, which publishes endpoints and subscribes to providers. */
export interface RegistryClient {
  readonly isConnected: boolean
  /**
   * A SETTEE_REGISTRY_UNREACHABLE error with the start and cause of the outage; undefined while the
   * registry responds.
   */
  readonly outage: SetteeError | undefined
  /** Announces `data`, such as `127.0.0.1:12200?app_name=stock`, under `dataId`. */
  publish(dataId: string, data: PublishedData): Publication
  subscribe(dataId: string, onChange: OnChange): Subscription
  /** Withdraws all publications without waiting for a response, and closes the connection. */
  close(): void
}

/**
 * Creates a registry client. It publishes the services that an application provides, and receives
 * the providers of the services that it calls.
 *
 * ```ts
 * const registry = createRegistryClient({ application: 'order' })
 * registry.subscribe('shop.Stock:1.0@bolt', (urls) => console.log(urls))
 * const stock = registry.publish('shop.Stock:1.0@bolt', '127.0.0.1:12200')
 * await stock.acknowledged
 * ```
 *
 * The client sends its publications and subscriptions on each new connection, and compares them
 * with the server every few seconds. It keeps the last list of each service in memory, so calls
 * continue while the control plane is unreachable. SOFARegistry's equivalent:
 * com.alipay.sofa.registry.client.
 *
 * @throws SETTEE_REGISTRY_BAD_OPTION for a malformed address, namespace or group.
 */
export function createRegistryClient(options: RegistryClientOptions): RegistryClient {
  checkOptionNames('createRegistryClient()', options, optionNames, badOption)
  for (const option of ['namespace', 'group'] as const) {
    if (options[option]?.includes('#'))
      throw badOption(`the registry's ${option} "${options[option]}" must not contain "#"`)
  }
  return new BoltRegistryClient(options)
}

/** A subscribed service. */
interface SubscribedService {
  readonly dataId: string
  readonly onChange: OnChange
  readonly list: ReceivedList
  /** The cached list of an earlier process, while the client still waits for the registry. */
  copy?: { readonly urls: readonly string[]; readonly timer: Timer } | undefined
}

/**
 * How long the client waits for the registry before it uses a cached list, in ms. This is half of
 * the time that an RPC call waits for a provider by default.
 */
const cacheWaitMs = 500

class BoltRegistryClient implements RegistryClient {
  readonly #options: RegistryClientOptions
  readonly #clock: Clock
  readonly #random: Random
  readonly #wheel: TimerWheel
  readonly #dialer: Dialer
  readonly #watch: RegistryWatch
  readonly #warn: (error: unknown) => void
  readonly #registrations = new Set<Registration>()
  /** By registId. */
  readonly #subscribedServices = new Map<string, SubscribedService>()
  readonly #stopFollowingToken: (() => void) | undefined
  #peer: BoltPeer | undefined
  #hasFailed = false
  #isClosed = false

  constructor(options: RegistryClientOptions) {
    const { address = '127.0.0.1:9600', clock = systemClock } = options
    this.#options = options
    const { log = processLogger.component('registry') } = options
    this.#warn = options.onWarning ?? log.warn
    this.#clock = clock
    this.#random = options.random ?? systemRandom
    this.#wheel = new TimerWheel({ clock: this.#clock })
    this.#watch = new RegistryWatch({
      describePeer: () => this.#dialer.describePeer('the registry'),
      // If `address` is a function, its errors already contain advice on what to do.
      remedy: typeof address === 'string' ? '; start it or correct `address`' : '',
      clock: this.#clock,
      digest: () => this.#digest(),
      onOutage: (error) => this.#warn(error),
      onRecovered: () => log.info(`the registry at ${this.#dialer.address} is reachable again`),
    })
    this.#dialer = new Dialer({
      ...readTarget(address, '9600', badOption),
      clock: this.#clock,
      random: this.#random,
      backoff: { minMs: 50, maxMs: 1000 },
      frameLength,
      open: (connection) => this.#open(connection),
      onFailure: (error) => {
        this.#hasFailed = true
        this.#watch.onFailure(error)
        for (const service of this.#subscribedServices.values()) this.#useCachedList(service)
      },
    })
    this.#stopFollowingToken = (options.rights as OwnRights | undefined)?.onNewToken?.(() => {
      for (const registration of this.#registrations) registration.repeatProof()
    })
    // The connection must not inherit the context of the request that happens to create the client.
    runWithContext({}, () => this.#dialer.start())
  }

  get isConnected(): boolean {
    return this.#peer?.connection.isOpen === true
  }

  get outage(): SetteeError | undefined {
    return this.#watch.outage
  }

  publish(dataId: string, data: PublishedData): Publication {
    const base = this.#baseRegister(dataId)
    const { rights } = this.#options
    const registration = this.#addRegistration(
      (localHost) => ({
        ...base,
        dataList: [{ data: typeof data === 'string' ? data : data(localHost) }],
      }),
      {
        proof: rights && (() => rights.proofFor(proofAudience)),
        onDenial(reason) {
          if (reason === undefined) rights?.denials.delete(base)
          else rights?.denials.set(base, `the registry refused "${dataId}": ${reason}`)
        },
      },
    )
    return {
      acknowledged: registration.acknowledged,
      withdraw: () => registration.withdraw(),
    }
  }

  subscribe(dataId: string, onChange: OnChange): Subscription {
    const base = this.#baseRegister(dataId)
    const register: SubscriberRegister = { ...base, scope: 'global', takesChanges: true }
    const service: SubscribedService = { dataId, onChange, list: new ReceivedList() }
    this.#subscribedServices.set(base.registId, service)
    void runWithContext({}, () => this.#readCachedList(base.registId, service))
    const registration = this.#addRegistration(() => register)
    return {
      close: () => {
        this.#subscribedServices.delete(base.registId)
        dropCachedList(service)
        void registration.withdraw()
      },
    }
  }

  close(): void {
    this.#isClosed = true
    this.#stopFollowingToken?.()
    for (const registration of this.#registrations) registration.leave()
    for (const service of this.#subscribedServices.values()) dropCachedList(service)
    this.#watch.close()
    this.#dialer.close()
  }

  async #readCachedList(registId: string, service: SubscribedService): Promise<void> {
    const urls = await this.#options.copies?.read(this.#cacheKeyOf(service))
    if (urls === undefined || this.#isClosed || !this.#subscribedServices.has(registId)) return
    const timer = this.#clock.after(cacheWaitMs, () => this.#useCachedList(service))
    service.copy = { urls, timer }
    if (this.#hasFailed && !this.isConnected) this.#useCachedList(service)
  }

  #cacheKeyOf({ dataId }: SubscribedService): string {
    const { namespace = '', group = '' } = this.#options
    return namespace === '' && group === ''
      ? dataId
      : dataInfoIdOf(dataInfoOf({ namespace, group, name: dataId }))
  }

  #useCachedList(service: SubscribedService): void {
    const { copy: cachedList, list } = service
    dropCachedList(service)
    if (cachedList !== undefined && list.restore(cachedList.urls)) this.#notify(service)
  }

  #baseRegister(dataId: string): Omit<SubscriberRegister, 'scope' | 'takesChanges'> {
    if (this.#isClosed) throw closedError()
    const { namespace = '', group = '' } = this.#options
    return {
      ...dataInfoOf({ namespace, group, name: dataId }),
      zone: this.#options.zone ?? defaultZone,
      appName: this.#options.application,
      registId: randomUUID(),
      eventType: 'REGISTER',
      version: 1,
    }
  }

  #addRegistration(
    describe: (localHost: string) => PublisherRegister | SubscriberRegister,
    rightsOptions: Pick<RegistrationOptions, 'proof' | 'onDenial'> = {},
  ): Registration {
    const registration = new Registration({
      ...rightsOptions,
      describe,
      clock: this.#clock,
      random: this.#random,
      onRefused: (error) => this.#warn(error),
      onEnded: (endedRegistration) => this.#registrations.delete(endedRegistration),
    })
    this.#registrations.add(registration)
    if (this.#peer?.connection.isOpen === true) registration.send(this.#peer)
    return registration
  }

  #open(connection: Connection): ConnectionHandler {
    const peer = new BoltPeer({
      connection,
      clock: this.#clock,
      wheel: this.#wheel,
      // `RegistryWatch` sends the heartbeats.
      heartbeatIdleMs: 0,
      readIdleMs: maxRegistrySilenceMs,
      onRequest: (frame) => this.#onPush(frame, peer),
    })
    for (const { list } of this.#subscribedServices.values()) list.begin()
    // The handler must be in place before anything is sent.
    queueMicrotask(() => {
      this.#peer = peer
      for (const registration of this.#registrations) registration.send(peer)
      this.#watch.onOpen(peer)
    })
    return {
      onFrame: (reader) => {
        this.#watch.onFrame()
        peer.onFrame(reader)
      },
      onWritable: () => peer.onWritable(),
      onClose: (reason) => peer.onClose(reason),
    }
  }

  /**
   * Returns the digest of the state that the registry should have for this connection; undefined
   * while a registration still awaits its response.
   */
  #digest(): number | undefined {
    let digest = 0
    for (const { isSettled, known: acceptedRegister } of this.#registrations) {
      if (!isSettled) return undefined
      if (acceptedRegister === undefined) continue
      const listVersion = this.#subscribedServices.get(acceptedRegister.registId)?.list.version ?? 0
      digest = addToDigest(digest, acceptedRegister, listVersion)
    }
    return digest
  }

  #onPush(frame: BoltFrame, peer: BoltPeer): void {
    let result: Result = { success: true, message: null }
    try {
      if (frame.className !== RegistryClass.receivedData) {
        throw new Error(`the client does not support requests of class ${frame.className}`)
      }
      this.#applyPush(parseReceivedData(contentOf(frame)))
    } catch (error) {
      result = { success: false, message: messageOf(error) }
    }
    if (!frame.expectsAnswer) return
    // The other pushes that have arrived reach the application before any response is written.
    const answer = createAnswer(frame, 'result', result)
    setImmediate(() => {
      try {
        peer.answer(answer)
      } catch {
        // The connection is closed or stalled. The registry repeats a push without a response.
      }
    })
  }

  #applyPush(push: ReceivedData): void {
    for (const registId of push.subscriberRegistIds) {
      const service = this.#subscribedServices.get(registId)
      if (service === undefined || !service.list.take(push) || !service.list.hasChanged) continue
      this.#options.copies?.write(this.#cacheKeyOf(service), service.list.urls)
      this.#notify(service)
    }
  }

  #notify({ dataId, onChange, list }: SubscribedService): void {
    try {
      onChange(list.urls, list.kept)
    } catch (error) {
      // The exception is a bug in the application, so only warn. The list was accepted, and the
      // other subscribers must still receive their lists.
      this.#warn(
        registryError(
          'SETTEE_REGISTRY_CALLBACK_FAILED',
          `onChange of "${dataId}" failed: ${messageOf(error)}`,
          { cause: error },
        ),
      )
    }
  }
}

function dropCachedList(service: SubscribedService): void {
  service.copy?.timer.cancel()
  service.copy = undefined
}
