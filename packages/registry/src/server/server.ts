/** The registry server: connects Bolt clients to the pure registry state machine. */
import { BoltPeer, codecId, frameLength, type BoltFrame } from '@settee/bolt'
import {
  checkOptionNames,
  durationOrZeroRange,
  messageOf,
  numberOptions,
  portRange,
  processLogger,
  silentMeter,
  systemClock,
  type Clock,
  type Histogram,
  type Logger,
  type Meter,
  type OptionNames,
  type Service,
  type Timer,
} from '@settee/kit'
import {
  Listener,
  TimerWheel,
  type Connection,
  type ConnectionHandler,
  type Admission,
} from '@settee/wire'
import { warnOfDeprecatedServerOptions, type DeprecatedServerOptions } from '../compat.ts'
import {
  digestOf,
  Registry,
  type Datum,
  type RegistryLimits,
  type Session,
} from '../core/registry.ts'
import type { ProviderName } from '../core/drains.ts'
import { tickMs } from '../core/node-states.ts'
import { defaultProtection, type ProtectionSettings } from '../core/losses.ts'
import { Presence, type KeptList } from '../core/presence.ts'
import type { Gossip, GossipOptions } from './gossip.ts'
import { explainProtection } from '../admin/read-model.ts'
import { badOption } from '../errors.ts'
import {
  parseComparison,
  parsePublisherRegister,
  parseSubscriberRegister,
  RegistryClass,
  type BaseRegister,
  type Comparison,
  type RegisterResponse,
  type Result,
} from '../protocol/messages.ts'
import { createPushPacer, type PushPacer } from './push-pacer.ts'
import { Pushes } from './pushes.ts'
import { contentOf, createAnswer } from '../protocol/templates.ts'
import { measurePushes } from '../metrics.ts'

export type { Datum, Publisher, RegistryLimits, Session, Subscription } from '../core/registry.ts'

export interface RegistryServerOptions extends DeprecatedServerOptions {
  /** Default 127.0.0.1. */
  readonly host?: string
  /** Default 9600, the session port of SOFARegistry; 0 takes any free port. */
  readonly port?: number
  /** Must be true to listen where other machines can connect. Default false. */
  readonly allowRemote?: boolean
  /** The admission control of the process. Default: none. */
  readonly admission?: Admission | undefined
  /** @deprecated Use `admission`. */
  readonly gate?: Admission | undefined
  readonly limits?: Partial<RegistryLimits>
  /** The nodes with which endpoints are shared. Default: none. */
  readonly cluster?: GossipOptions['cluster'] | undefined
  /**
   * The settings of mass-offline protection. The function is called at each use, so they may
   * change. Defaults: see {@link ProtectionSettings}.
   */
  readonly protection?: () => Partial<ProtectionSettings>
  /** @deprecated Use `protection`. */
  readonly patience?: () => Partial<ProtectionSettings>
  /**
   * Time after a start, or after a pause of the process, in which pushes are marked partial, in ms.
   * Default 5000; 0 is none.
   */
  readonly warmUpMs?: number
  /**
   * The minimum interval between two pushes of the same service, in ms. Default 50; 0 for no pause.
   */
  readonly pushPauseMs?: number
  /** While this returns true, nothing is pushed. Default: pushes are never held back. */
  readonly holdsPushes?: () => boolean
  readonly clock?: Clock
  /** Default: the process logger. */
  readonly log?: Logger
  /** Records the delay of pushes. Default: none. */
  readonly meter?: Meter
}

export interface RegistryServer extends Service {
  /** The `host:port` on which the server listens. */
  readonly address: string
  readonly port: number
  readonly connectionCount: number
  /** The state of all services, by dataInfoId. */
  readonly data: ReadonlyMap<string, Datum>
  /** Grows with every change of {@link data}. */
  readonly version: number
  /** The lists that mass-offline protection currently keeps. */
  readonly keptLists: readonly KeptList[]
  /** Removes the protected endpoints of a service on all nodes, and returns their number. */
  release(dataId: string): number
  /** Omits exactly these instances from the lists that this server pushes. It stores nothing. */
  setDrained(instances: readonly ProviderName[]): void
}

const numberRules = {
  port: [9600, portRange],
  warmUpMs: [5000, durationOrZeroRange],
  pushPauseMs: [50, durationOrZeroRange],
} as const

const optionNames: OptionNames<RegistryServerOptions> = {
  ...numberRules,
  host: true,
  allowRemote: true,
  admission: true,
  gate: true,
  limits: true,
  cluster: true,
  protection: true,
  patience: true,
  holdsPushes: true,
  clock: true,
  log: true,
  meter: true,
  random: true,
}

/** How long a new node holds back pushes while it waits for the state of its peers, in ms. */
const maxPeerWaitMs = 5000
const consumersPerYield = 20
/**
 * A longer gap between two checks means that the process was paused. Its clients may then have
 * closed their connections, and will reconnect.
 */
const longPauseMs = 5000

/**
 * Creates the registry server: Bolt connections in front of the pure {@link Registry}.
 *
 * It stores nothing on disk; a publication belongs to its connection. For a while after a start or
 * a long pause, pushes are marked partial, because publishers are still reconnecting.
 * @throws SETTEE_REGISTRY_BAD_OPTION.
 */
export function createRegistryServer(options: RegistryServerOptions = {}): RegistryServer {
  checkOptionNames('createRegistryServer()', options, optionNames, badOption)
  warnOfDeprecatedServerOptions(options)
  return new BoltRegistryServer(options)
}

class BoltRegistryServer implements RegistryServer {
  readonly name = 'registry'
  readonly #clock: Clock
  readonly #wheel: TimerWheel
  readonly #registry: Registry
  readonly #listener: Listener
  readonly #pacer: PushPacer
  readonly #warmUpMs: number
  readonly #pushes = new Map<Session, Pushes>()
  readonly #log: Logger
  readonly #pushSeconds: Histogram
  /** The services that have a provider, by dataInfoId. */
  readonly #providedServices = new Set<string>()
  readonly #presence: Presence
  readonly #cluster: RegistryServerOptions['cluster']
  readonly #holdsPushes: () => boolean
  #gossip: Gossip | undefined
  /** The services whose protection was logged, by dataId. */
  #protectedServices = new Set<string>()
  #version = 0
  #warmUpTimer: Timer | undefined
  #tickTimer: Timer | undefined
  #checkedAtMs = 0
  #isChecking = false

  constructor(options: RegistryServerOptions) {
    const { warmUpMs, pushPauseMs, port } = numberOptions('', options, numberRules, badOption)
    this.#clock = options.clock ?? systemClock
    this.#log = options.log ?? processLogger.component('registry')
    this.#pushSeconds = measurePushes(options.meter ?? silentMeter)
    this.#wheel = new TimerWheel({ clock: this.#clock })
    this.#registry = new Registry(options.limits)
    this.#cluster = options.cluster
    this.#holdsPushes = options.holdsPushes ?? (() => false)
    const protection = (): ProtectionSettings => ({
      ...defaultProtection,
      ...(options.protection ?? options.patience)?.(),
    })
    this.#presence = new Presence(this.#registry, protection, options.cluster?.self.id)
    this.#pacer = createPushPacer(this.#clock, pushPauseMs)
    this.#warmUpMs = warmUpMs
    this.#listener = new Listener({
      name: 'registry',
      host: options.host ?? '127.0.0.1',
      port,
      allowRemote: options.allowRemote ?? false,
      admission: options.admission ?? options.gate,
      frameLength,
      accept: (connection) => this.#accept(connection),
    })
  }

  get address(): string {
    return this.#listener.address
  }
  get port(): number {
    return this.#listener.port
  }
  get connectionCount(): number {
    return this.#listener.connectionCount
  }
  get data(): ReadonlyMap<string, Datum> {
    return this.#registry.data
  }
  get version(): number {
    return this.#version
  }
  get keptLists(): readonly KeptList[] {
    return this.#presence.keptLists
  }
  get #isInformed(): boolean {
    return this.#cluster === undefined || this.#gossip?.isInformed === true
  }

  release(dataId: string): number {
    const keptListings = this.keptLists.flatMap(({ kept }) => kept)
    const releasedListings = keptListings.filter(({ register }) => register.dataId === dataId)
    this.#onChanged(this.#presence.stepRelease(releasedListings, this.#clock.now()))
    return releasedListings.length
  }

  setDrained(instances: readonly ProviderName[]): void {
    this.#onChanged(this.#registry.stepDrain(instances, this.#clock.now()))
  }

  async start(): Promise<void> {
    await this.#listener.start()
    this.#beginWarmUp()
    if (this.#cluster !== undefined) {
      const { Gossip } = await import('./gossip.ts')
      this.#gossip = new Gossip({
        cluster: this.#cluster,
        presence: this.#presence,
        clock: this.#clock,
        log: this.#log,
        onChanged: (changedServices) => this.#onChanged(changedServices),
        onInformed: () => this.#pushAllAgain(),
      })
    }
    this.#tick()
  }

  async stop(): Promise<void> {
    this.#warmUpTimer?.cancel()
    this.#tickTimer?.cancel()
    // Stop the gossip first, so that the other nodes keep this node's endpoints while their
    // providers move.
    this.#gossip?.stop()
    await this.#listener.stop()
    this.#pacer.stop()
  }

  /**
   * During the warm-up, clients only add to their lists, because some publishers may not have
   * reconnected yet.
   */
  #beginWarmUp(): void {
    if (this.#warmUpMs === 0) return
    this.#warmUpTimer?.cancel()
    this.#warmUpTimer = this.#clock.after(this.#warmUpMs, () => {
      this.#warmUpTimer = undefined
      this.#pushAllAgain()
    })
  }

  /**
   * Pushes every list again, so that subscribers replace the partial lists that they have received.
   */
  #pushAllAgain(): void {
    this.#registry.stepRenew(this.#clock.now())
    void this.#sendDuePushes()
  }

  readonly #tick = (): void => {
    this.#detectPause()
    this.#tickTimer = this.#clock.after(tickMs, this.#tick)
    this.#onChanged(this.#presence.stepTick(this.#clock.now()))
    this.#gossip?.tick()
    this.#logProtections()
    void this.#sendDuePushes()
  }

  /**
   * Sends the pushes that are due. It yields to the event loop regularly, so that requests are
   * still handled when many consumers need a push.
   */
  async #sendDuePushes(): Promise<void> {
    if (this.#isChecking) return
    this.#isChecking = true
    let count = 0
    for (const pushes of this.#pushes.values()) {
      pushes.check()
      if (++count % consumersPerYield === 0) await new Promise(setImmediate)
    }
    this.#isChecking = false
  }

  /**
   * Starts a warm-up if the process was paused. The first events after a pause are the disconnects
   * of clients that gave up waiting, and their endpoints must not disappear from the consumers'
   * lists.
   */
  #detectPause(): void {
    // Use wall time, because monotonic time may stop while a machine is suspended.
    const nowMs = this.#clock.now()
    if (this.#checkedAtMs > 0 && nowMs - this.#checkedAtMs > longPauseMs) this.#beginWarmUp()
    this.#checkedAtMs = nowMs
  }

  #accept(connection: Connection): ConnectionHandler {
    const session = this.#registry.stepConnect(connection.remoteAddress)
    const peer = new BoltPeer({
      connection,
      clock: this.#clock,
      wheel: this.#wheel,
      heartbeatIdleMs: 0,
      onRequest: (frame) => this.#onRequest(frame, peer, session),
      onClose: () => this.#onClose(session),
    })
    const pushes = new Pushes({
      peer,
      session,
      wheel: this.#wheel,
      isPartial: () => this.#warmUpTimer !== undefined || !this.#isInformed,
      isWaiting: () =>
        this.#holdsPushes() ||
        (!this.#isInformed && this.#presence.nodeStates.ageMs <= maxPeerWaitMs),
      onPushed: () => this.#version++,
      onCaughtUp: (changedMs) =>
        this.#pushSeconds.record((this.#clock.monotonic() - changedMs) / 1000),
    })
    this.#pushes.set(session, pushes)
    return {
      onFrame: (reader) => {
        pushes.frameCount++
        peer.onFrame(reader)
      },
      onWritable: () => peer.onWritable(),
      onClose: (reason) => peer.onClose(reason),
    }
  }

  #onClose(session: Session): void {
    this.#detectPause()
    this.#pushes.delete(session)
    this.#version++
    this.#onChanged(this.#presence.stepDisconnect(session, this.#clock.now()))
  }

  #onChanged(changedServices: readonly Datum[]): void {
    this.#version += changedServices.length
    for (const datum of changedServices) this.#pushToAll(datum)
    this.#gossip?.spread()
  }

  #logProtections(): void {
    const previouslyProtected = this.#protectedServices
    this.#protectedServices = new Set()
    for (const { values, message } of this.keptLists.map(explainProtection)) {
      const dataId = String(values['dataId'])
      if (!previouslyProtected.has(dataId)) this.#log.warn(message)
      this.#protectedServices.add(dataId)
    }
    for (const dataId of previouslyProtected.difference(this.#protectedServices)) {
      this.#log.info(
        `mass-offline protection of "${dataId}" has ended; only registered endpoints are listed`,
      )
    }
  }

  /** Logs when a service gets its first provider or loses its last one. */
  #logProviderChange({ dataInfoId, dataId, publishers }: Datum): void {
    const isProvided = publishers.size > 0
    if (isProvided === this.#providedServices.has(dataInfoId)) return
    // After a start, all providers register at the same time, so log these lines only at debug
    // level.
    const log = this.#warmUpTimer === undefined ? this.#log.info : this.#log.debug
    if (isProvided) {
      this.#providedServices.add(dataInfoId)
      log(`"${dataId}" has a provider`)
    } else {
      this.#providedServices.delete(dataInfoId)
      log(`"${dataId}" has lost its last provider`)
    }
  }

  #pushToAll(datum: Datum): void {
    this.#logProviderChange(datum)
    this.#pacer.changed(datum.dataInfoId, (changedMs) => {
      for (const subscription of datum.subscriptions.values()) {
        this.#pushes.get(subscription.session)?.onChange(subscription, changedMs)
      }
    })
  }

  #onRequest(frame: BoltFrame, peer: BoltPeer, session: Session): void {
    let register: BaseRegister | undefined
    try {
      const content = readContent(frame)
      const now = this.#clock.now()
      if (frame.className === RegistryClass.publisherRegister) {
        const publisher = parsePublisherRegister(content)
        register = publisher
        const changedServices = this.#presence.stepPublish(session, publisher, now)
        respondToRegister(frame, peer, register)
        this.#onChanged(changedServices)
      } else if (frame.className === RegistryClass.subscriberRegister) {
        const subscriber = parseSubscriberRegister(content)
        register = subscriber
        const subscription = this.#registry.stepSubscribe(session, subscriber, now)
        respondToRegister(frame, peer, register)
        if (subscription !== undefined) this.#pushes.get(session)?.onChange(subscription)
      } else if (frame.className === RegistryClass.comparison) {
        if (!frame.expectsAnswer) return
        const result = this.#compare(session, parseComparison(content))
        return peer.answer(createAnswer(frame, 'result', result))
      } else {
        throw new Error(`the registry does not support requests of class ${frame.className}`)
      }
      this.#version++
    } catch (error) {
      respondToRegister(frame, peer, register, messageOf(error))
    }
  }

  /**
   * Compares the client's digest with the server's state. While a push is due or in flight, the
   * digests may differ legitimately, so the comparison reports success.
   */
  #compare(session: Session, { digest }: Comparison): Result {
    const isSame = this.#pushes.get(session)?.isUpToDate !== true || digest === digestOf(session)
    return { success: isSame, message: isSame ? null : 'the registry has a different state' }
  }
}

function readContent(frame: BoltFrame): unknown {
  if (frame.codec !== codecId.json) {
    throw new Error(`serializer ${frame.codec} is not supported here; use json (${codecId.json})`)
  }
  return contentOf(frame)
}

/**
 * @param refusal the reason for refusing the registration. Sending the same registration again
 *   would be refused too.
 */
function respondToRegister(
  frame: BoltFrame,
  peer: BoltPeer,
  register: BaseRegister | undefined,
  refusal?: string,
): void {
  if (!frame.expectsAnswer) return
  const content: RegisterResponse = {
    success: refusal === undefined,
    registId: register?.registId ?? '',
    version: register?.version ?? 0,
    refused: refusal !== undefined,
    message: refusal ?? null,
  }
  peer.answer(createAnswer(frame, 'registerResponse', content))
}
