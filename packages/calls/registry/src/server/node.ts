/**
 * One node of the registry, without its listener: the timers, the gossip and the pacing of pushes
 * around the pure state machines. Each protocol adds its connections as sessions.
 */
import { openAccess } from '@settee/kit/internal'
import type { Access, Clock, Histogram, Logger, Timer } from '@settee/kit/internal'
import type { ProtectionSettings } from '../core/losses.ts'
import { tickMs } from '../core/node-states.ts'
import type { Overrides } from '../core/overrides.ts'
import { Presence } from '../core/presence.ts'
import { fingerprintOf } from '../core/recovery.ts'
import {
  Registry,
  type Datum,
  type Publisher,
  type RegistryLimits,
  type Session,
  type Subscription,
} from '../core/registry.ts'
import {
  dataInfoIdOf,
  type PublisherRegister,
  type SubscriberRegister,
} from '../protocol/messages.ts'
import { EventLog } from './event-log.ts'
import type { Gossip, GossipOptions } from './gossip.ts'
import { ProviderRights, type Provider } from './provider-rights.ts'
import { createPushPacer, type PushPacer } from './push-pacer.ts'

export interface NodeOptions {
  readonly limits: Partial<RegistryLimits> | undefined
  readonly cluster: GossipOptions['cluster'] | undefined
  readonly protection: () => ProtectionSettings
  readonly warmUpMs: number
  readonly restartWaitMs: number
  readonly pushPauseMs: number
  readonly holdsPushes: () => boolean
  /** Default: everybody may provide. */
  readonly access?: () => Access
  readonly clock: Clock
  readonly log: Logger
  readonly pushSeconds: Histogram
}

/** Sends the lists of one session. */
export interface Pusher {
  /** The list changed at the monotonic time `changedMs`, which a new subscription does not have. */
  onChange(subscription: Subscription, changedMs?: number): void
  /** Sends every list whose current version the subscriber lacks. */
  check(): void
}

/** How long a new node holds back pushes while it waits for the state of its peers, in ms. */
const maxPeerWaitMs = 5000
const sessionsPerYield = 20
/**
 * A longer gap between two ticks means that the process was paused. Its clients may then have
 * closed their connections, and will reconnect.
 */
const longPauseMs = 5000

export class RegistryNode {
  readonly registry: Registry
  readonly presence: Presence
  readonly clock: Clock
  readonly events: EventLog
  readonly rights: ProviderRights
  /** Called once a second. */
  readonly tickListeners: Set<() => void> = new Set()
  /** Grows with every change of the registry's data. */
  version = 0
  isPaused = false
  /** What the start has found of the earlier endpoints; see `Recovery`. */
  checkpoint: 'loaded' | 'missing' | 'unusable' = 'unusable'
  /** While it is set, a closed connection does not mean that its provider is lost. */
  isShuttingDown = false
  readonly #options: NodeOptions
  readonly #pacer: PushPacer
  readonly #pushers = new Map<Session, Pusher>()
  #gossip: Gossip | undefined
  #warmUpTimer: Timer | undefined
  #tickTimer: Timer | undefined
  #stopWatchingAccess: (() => void) | undefined
  #wasPaused = false
  #checkedAtMs = 0
  #isChecking = false

  constructor(options: NodeOptions) {
    const { limits, protection, cluster, clock, log, pushPauseMs } = options
    this.#options = options
    this.clock = clock
    this.registry = new Registry(limits)
    this.presence = new Presence(this.registry, protection, cluster?.self.id)
    this.rights = new ProviderRights(options.access ?? (() => openAccess))
    this.events = new EventLog(log)
    this.#pacer = createPushPacer(clock, pushPauseMs)
  }

  /** Whether publishers may still be missing; see ReceivedData. */
  isPartial({ dataInfoId }: Datum): boolean {
    const isRecovering = !this.presence.recovery.isComplete(dataInfoId)
    return this.#warmUpTimer !== undefined || !this.#isInformed || isRecovering
  }

  /** Whether the node has just started, and cannot know which endpoints are still missing. */
  get isGuessing(): boolean {
    return this.#warmUpTimer !== undefined && !this.#wasPaused && !this.#knowsEarlierEndpoints
  }

  /** If the journal has had an earlier leader, a missing checkpoint may have been lost with a disk. */
  get #knowsEarlierEndpoints(): boolean {
    if (this.checkpoint !== 'missing') return this.checkpoint === 'loaded'
    return (this.#options.cluster?.leader?.epoch ?? 0) <= 1
  }

  /** Whether lists may be given to clients that replace their own list with them. */
  get servesLists(): boolean {
    return this.#isInformed && !this.isPaused && !this.#options.holdsPushes()
  }

  get isClustered(): boolean {
    return this.#options.cluster !== undefined
  }

  get #isInformed(): boolean {
    return this.#options.cluster === undefined || this.#gossip?.isInformed === true
  }

  /** Whether nothing may be pushed to this session. The first tick after the wait catches up. */
  holdsPushesTo({ address }: Session): boolean {
    return (
      this.isPaused ||
      this.#options.holdsPushes() ||
      this.registry.overrides.isBlocked(address) ||
      (!this.#isInformed && this.presence.nodeStates.ageMs <= maxPeerWaitMs)
    )
  }

  async start(): Promise<void> {
    const { cluster, clock, log } = this.#options
    this.#beginWarmUp()
    this.#stopWatchingAccess = this.#options.access?.().onChange(() => this.#removeDenied())
    if (cluster !== undefined) {
      const { Gossip } = await import('./gossip.ts')
      this.#gossip = new Gossip({
        cluster,
        presence: this.presence,
        versions: this.registry.versions,
        clock,
        log,
        onChanged: (changedServices) => this.onChanged(changedServices),
        onInformed: () => this.#pushAllAgain(),
      })
    }
    this.#tick()
  }

  /** Call it before the connections close: the other nodes keep the endpoints while providers move. */
  stop(): void {
    this.isShuttingDown = true
    this.#warmUpTimer?.cancel()
    this.#tickTimer?.cancel()
    this.#stopWatchingAccess?.()
    this.#gossip?.stop()
    this.#pacer.stop()
  }

  addPusher(session: Session, pusher: Pusher): void {
    this.#pushers.set(session, pusher)
  }

  /** @param onAccepted called before any push, so that the response is sent first. */
  publish(
    session: Session,
    register: PublisherRegister,
    provider?: Provider,
    onAccepted?: () => void,
  ): void {
    const findListed = () =>
      this.registry.data.get(dataInfoIdOf(register))?.publishers.get(register.registId)
    const denial = this.rights.check(provider, register.dataId)
    if (denial !== undefined) {
      // A refused provider that stops has nothing to withdraw, and must not keep retrying.
      if (register.eventType === 'UNREGISTER' && findListed() === undefined) return onAccepted?.()
      throw denial
    }
    const changedServices = this.presence.stepPublish(session, register, this.clock.now())
    const listed = findListed()
    if (listed?.session === session) this.rights.setProvider(listed, provider)
    onAccepted?.()
    this.version++
    this.onChanged(changedServices)
  }

  /** The caller passes the new subscription to its pusher. */
  subscribe(session: Session, register: SubscriberRegister): Subscription | undefined {
    this.version++
    return this.registry.stepSubscribe(session, register, this.clock.now())
  }

  /** Treats a publication as lost, although its session continues. */
  lose(publishers: readonly Publisher[]): void {
    this.onChanged(this.presence.stepLose(publishers, this.clock.now()))
  }

  disconnect(session: Session): void {
    this.#pushers.delete(session)
    if (this.isShuttingDown) return
    this.#detectPause()
    if (this.#wasPaused && this.#warmUpTimer !== undefined) {
      for (const { datum, register } of session.publishers) {
        const { restartWaitMs } = this.#options
        this.presence.recovery.stepAwait(datum.dataInfoId, [fingerprintOf(register)], restartWaitMs)
      }
    }
    this.version++
    this.onChanged(this.presence.stepDisconnect(session, this.clock.now()))
  }

  setOverrides(overrides: Overrides): void {
    this.onChanged(this.registry.stepOverride(overrides, this.clock.now()))
  }

  /** Records that a subscriber has acknowledged a list that changed at the monotonic `changedMs`. */
  recordDelay(subscription: Subscription, changedMs: number): void {
    subscription.pushDelayMs = this.clock.monotonic() - changedMs
    this.#options.pushSeconds.record(subscription.pushDelayMs / 1000)
  }

  onChanged(changedServices: readonly Datum[]): void {
    this.version += changedServices.length
    // A list that has become complete needs a push, even if it has not changed.
    const completedServices = this.presence.recovery
      .takeCompleted()
      .flatMap((id) => this.registry.data.get(id) ?? [])
    this.registry.stepRenew(this.clock.now(), completedServices)
    for (const datum of [...changedServices, ...completedServices]) this.#pushToAll(datum)
    this.#gossip?.spread()
  }

  /**
   * Releases the endpoints instead of losing them, so that mass-offline protection does not keep
   * them. Unlike a withdrawal, a release lets the provider register the same version again.
   */
  #removeDenied(): void {
    const publishers = this.registry.data.values().flatMap((datum) => datum.publishers.values())
    const denied = [...this.rights.findDenied(publishers)]
    const listings = denied.map(({ publisher }) => publisher)
    this.onChanged(this.presence.stepRelease(listings, this.clock.now()))
    for (const message of new Set(denied.map(({ error }) => error.message)))
      this.#options.log.warn(`endpoints were removed from the registry: ${message}`)
    for (const { provider } of denied) provider.disconnect?.()
  }

  #pushToAll(datum: Datum): void {
    this.events.onChange(datum, this.#warmUpTimer !== undefined)
    this.#pacer.changed(datum.dataInfoId, (changedMs) => {
      for (const subscription of datum.subscriptions.values()) {
        this.#pushers.get(subscription.session)?.onChange(subscription, changedMs)
      }
    })
  }

  /**
   * During the warm-up, clients only add to their lists, because some publishers may not have
   * reconnected yet.
   */
  #beginWarmUp(): void {
    const { warmUpMs } = this.#options
    if (warmUpMs === 0) return
    this.#warmUpTimer?.cancel()
    this.#warmUpTimer = this.clock.after(warmUpMs, () => {
      this.#warmUpTimer = undefined
      this.#pushAllAgain()
    })
  }

  /** Pushes every list again, so that subscribers replace the partial lists that they have. */
  #pushAllAgain(): void {
    this.registry.stepRenew(this.clock.now())
    void this.#sendDuePushes()
  }

  readonly #tick = (): void => {
    this.#detectPause()
    this.#tickTimer = this.clock.after(tickMs, this.#tick)
    if (this.#isInformed) this.events.onRecoveryEnded(this.presence.recovery.stepTick())
    this.onChanged(this.presence.stepTick(this.clock.now()))
    this.#gossip?.tick()
    this.events.onTick(this.presence.keptLists)
    for (const listener of this.tickListeners) listener()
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
    for (const [session, pusher] of this.#pushers) {
      if (session.subscriptions.size === 0) continue
      pusher.check()
      if (++count % sessionsPerYield === 0) await new Promise(setImmediate)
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
    const nowMs = this.clock.now()
    if (this.#checkedAtMs > 0 && nowMs - this.#checkedAtMs > longPauseMs) {
      this.#wasPaused = true
      this.#beginWarmUp()
    }
    this.#checkedAtMs = nowMs
  }
}
