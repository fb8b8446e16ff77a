/**
 * Checks the static instances, and publishes those that are healthy. Every node of a cluster does
 * this with the same publication ids and versions, so an instance is listed while any node reaches
 * it, and a change of the leader has no effect. A failed check loses the publication like a closed
 * connection, so mass-offline protection applies. Only the removal of an instance unregisters it.
 */
import { resourceOf } from '../server/provider-rights.ts'
import { CheckIdentity } from './check-identity.ts'
import {
  type Access,
  messageOf,
  type Clock,
  type Logger,
  type Random,
  type Timer,
} from '@settee/kit/internal'
import { instanceAddressOf } from '../core/drains.ts'
import type { ServiceName } from '../protocol/names.ts'
import type { Directory, DirectorySession } from '../server/directory.ts'
import { urlOf, type StaticInstance } from './instance.ts'
import { advanceStreak } from './streak.ts'

export interface Health {
  /** `unknown` until the first checks of this node have decided. */
  state: 'unknown' | 'healthy' | 'unhealthy'
  since: number
  /** The error of the last failed check, also after a recovery; empty if none has failed. */
  lastError: string
}

export interface Target extends Health {
  readonly service: ServiceName
  /** The id of the publication. */
  readonly id: string
  instance: StaticInstance
  /** The number of checks in a row whose result differs from the state. */
  streak: number
  session?: DirectorySession | undefined
  identity?: CheckIdentity | undefined
  timer?: Timer
  running?: AbortController | undefined
}

export interface CheckerOptions {
  readonly directory: Directory
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  /** Makes the proofs that the checks carry. Default: they are anonymous. */
  readonly access?: Pick<Access, 'proofFor'> | undefined
}

/** Unhealthy instances have their own lane, so that their timeouts do not delay the others. */
const maxChecksPerLane = 64
/** How long pushes wait for the first checks after a start, in ms. */
const maxFirstRoundMs = 3000
const maxErrorLength = 300

export class HealthChecker {
  /** Increases whenever the health of an instance changes. */
  changeCount = 0
  readonly #options: CheckerOptions
  readonly #targets = new Map<string, Target>()
  readonly #lanes = [0, 1].map(() => ({ waiting: new Set<Target>(), runningCount: 0 }))
  /** The instances of the start whose health is still unknown. */
  readonly #firstRound = new Set<Target>()
  #firstRoundTimer: Timer | undefined
  #version = 0
  #isStopped = false

  constructor(options: CheckerOptions) {
    this.#options = options
  }

  get targets(): readonly Readonly<Target>[] {
    return [...this.#targets.values()]
  }

  /** Whether the lists may still lack a healthy instance after the start. */
  get isStarting(): boolean {
    return this.#firstRound.size > 0
  }

  /** @param version is the same on all nodes, and grows with each change of the instances. */
  setInstances(
    services: readonly (ServiceName & { readonly instances: readonly StaticInstance[] })[],
    version: number,
  ): void {
    if (this.#isStopped) return
    this.#version = version
    const removedKeys = new Set(this.#targets.keys())
    for (const { namespace, group, name, instances } of services) {
      for (const instance of instances) {
        const id = `static:${instanceAddressOf(instance.address)}`
        const key = JSON.stringify([namespace, group, name, id])
        removedKeys.delete(key)
        this.#put(key, { namespace, group, name }, id, instance)
      }
    }
    for (const key of removedKeys) this.#remove(key)
  }

  /**
   * Call it once the stored instances are set. An instance without any result after the wait is
   * listed until its checks fail, because it may have been healthy before the start.
   */
  awaitFirstRound(): void {
    for (const target of this.#targets.values())
      if (target.state === 'unknown') this.#firstRound.add(target)
    if (!this.isStarting) return
    this.#firstRoundTimer?.cancel()
    this.#firstRoundTimer = this.#options.clock.after(maxFirstRoundMs, () => {
      for (const target of this.#firstRound) if (target.streak === 0) this.#publish(target)
      this.#firstRound.clear()
    })
  }

  /** The publications stay, so that the last pushes of a stopping server still contain them. */
  stop(): void {
    this.#isStopped = true
    this.#firstRoundTimer?.cancel()
    for (const target of this.#targets.values()) this.#cancel(target)
  }

  #put(key: string, service: ServiceName, id: string, instance: StaticInstance): void {
    const since = this.#options.clock.now()
    const known = this.#targets.get(key)
    const target = known ?? {
      service,
      id,
      instance,
      state: 'unknown',
      since,
      lastError: '',
      streak: 0,
    }
    const needsCheck = !known || JSON.stringify(known.instance) !== JSON.stringify(instance)
    this.#targets.set(key, Object.assign(target, { instance }))
    // An unchanged instance is published again too, so that its version is the same on all nodes.
    if (target.session !== undefined) this.#publish(target)
    if (!needsCheck) return
    this.#cancel(target)
    if (instance.check === 'none') this.#setState(target, 'healthy')
    else this.#enqueue(target)
  }

  #remove(key: string): void {
    const target = this.#targets.get(key)!
    this.#targets.delete(key)
    this.#firstRound.delete(target)
    this.#cancel(target)
    const session = this.#sessionOf(target)
    session.withdraw({ service: target.service, id: target.id, version: this.#version })
    session.close()
  }

  #cancel(target: Target): void {
    target.timer?.cancel()
    target.running?.abort()
    target.running = undefined
    for (const { waiting } of this.#lanes) waiting.delete(target)
  }

  #enqueue(target: Target): void {
    const lane = this.#lanes[Number(target.state === 'unhealthy')]!
    lane.waiting.add(target)
    if (lane.runningCount === maxChecksPerLane) return
    lane.runningCount++
    void (async () => {
      for (const next of lane.waiting) {
        lane.waiting.delete(next)
        await this.#check(next)
      }
      lane.runningCount--
    })()
  }

  async #check(target: Target): Promise<void> {
    const { clock, random, access } = this.#options
    const { instance } = target
    target.identity ??= access && new CheckIdentity(access, () => [resourceOf(target.service.name)])
    const running = (target.running = new AbortController())
    let timer: Timer | undefined
    let error: string | undefined
    try {
      const { probe } = await import('./probes.ts')
      running.signal.throwIfAborted()
      timer = clock.after(instance.timeoutMs, () => running.abort())
      await probe({ ...instance, identity: target.identity }, running.signal)
    } catch (cause) {
      const timeout = `no response within ${instance.timeoutMs} ms`
      error = running.signal.aborted ? timeout : describeFailure(cause)
    }
    timer?.cancel()
    running.abort()
    if (target.running !== running) return
    const wasUnknown = target.state === 'unknown'
    this.#record(target, error)
    if (target.state === 'unknown') return this.#enqueue(target)
    // The first pause has a random length, which spreads the checks over the interval.
    const share = wasUnknown ? random.float() : 0.9 + 0.1 * random.float()
    target.timer = clock.after(Math.ceil(share * instance.intervalMs), () => this.#enqueue(target))
  }

  #record(target: Target, error: string | undefined): void {
    const { instance, state } = target
    if (error !== undefined && error !== target.lastError) this.changeCount++
    target.lastError = error ?? target.lastError
    const next = advanceStreak(target, error === undefined, instance)
    target.streak = next.streak
    if (next.state !== state && next.state !== 'unknown') this.#setState(target, next.state)
    // An earlier publication may have been refused at a limit.
    else if (state === 'healthy' && target.session === undefined) this.#publish(target)
  }

  #setState(target: Target, state: 'healthy' | 'unhealthy'): void {
    const { clock, log } = this.#options
    const subject = `the static instance ${target.instance.address} of "${target.service.name}"`
    if (state === 'unhealthy') log.warn(`${subject} is unhealthy: ${target.lastError}`)
    else if (target.state === 'unhealthy') log.info(`${subject} is healthy again`)
    Object.assign(target, { state, since: clock.now(), streak: 0 })
    this.changeCount++
    if (state === 'healthy') this.#publish(target)
    else this.#lose(target)
    this.#firstRound.delete(target)
  }

  #publish(target: Target): void {
    const { service, id, instance } = target
    const { application, zone } = instance
    const request = { service, id, version: this.#version, urls: [urlOf(instance)], application }
    try {
      this.#sessionOf(target).publish({ ...request, ...(zone !== '' && { zone }) })
    } catch (error) {
      target.lastError = messageOf(error)
      this.#lose(target)
    }
  }

  #lose(target: Target): void {
    target.session?.close()
    target.session = undefined
  }

  #sessionOf(target: Target): DirectorySession {
    return (target.session ??= this.#options.directory.connect({
      address: '',
      protocol: 'static',
    }))
  }
}

/** A host with several addresses fails with one error for each, and without a message. */
function describeFailure(error: unknown): string {
  const cause: unknown = error instanceof AggregateError ? error.errors[0] : error
  return messageOf(cause).slice(0, maxErrorLength)
}
