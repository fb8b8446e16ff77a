/**
 * Tracks the endpoints of one service that disappeared without unregistering, and implements
 * mass-offline protection. If many disappear together, the network to the registry has more likely
 * failed than the providers.
 *
 *     lost ──► moving ──► dropped ──(window)──► forgotten
 *                 └──────────┴──(many together)──► kept ──(back, replaced, released, expired)──► …
 *
 * This is similar to Nacos's `protectThreshold` and Eureka's self-preservation.
 */
import type { PublisherRegister } from '../protocol/messages.ts'
import { addressOf as addressOfData } from './drains.ts'
import { tickMs } from './node-states.ts'
import type { Listing } from './registry.ts'

/**
 * How long endpoints stay listed after their connection or node is lost. Durations are counted in
 * whole seconds.
 */
export interface ProtectionSettings {
  /**
   * How long the endpoints of an unresponsive node stay listed, in ms. Default 30,000, because
   * clients disconnect from an unresponsive node after 20 s and then register with another node.
   */
  readonly holdMs: number
  /**
   * The share of a service's endpoints whose loss starts the protection, in percent. Default 50; 0
   * turns it off.
   */
  readonly protectPercent: number
  /** Services with fewer endpoints are not protected. Default 3. */
  readonly protectMinEndpoints: number
  /** Endpoints lost within this window count as one outage, in ms. Default 10,000. */
  readonly protectWindowMs: number
  /** The maximum duration of the protection, in ms. Default 300,000. */
  readonly protectForMs: number
}

export const defaultProtection: ProtectionSettings = {
  holdMs: 30_000,
  protectPercent: 50,
  protectMinEndpoints: 3,
  protectWindowMs: 10_000,
  protectForMs: 300_000,
}

/** The state of a protected list. */
export interface Protection {
  /** For display only. */
  readonly since: number
  /** The number of endpoints that the service had before the mass loss. */
  readonly healthyCount: number
  ageMs: number
  /**
   * How long the number of live endpoints has continuously been above the protection threshold, in
   * ms.
   */
  calmMs: number
}

interface Loss extends Listing {
  readonly address: string
  state: 'moving' | 'dropped' | 'kept'
  ageMs: number
}

/** Access to the endpoint list of the service. */
export interface List {
  /** By registId. */
  listed(): ReadonlyMap<string, Listing>
  keep(listing: Listing): void
  drop(register: PublisherRegister): void
}

export class Losses {
  /** By registId. */
  readonly all: Map<string, Loss> = new Map()
  protection: Protection | undefined
  readonly #list: List
  readonly #moveMs: number

  /**
   * @param moveMs how long a lost endpoint stays listed unchanged, so that its provider can
   *   reconnect to another node.
   */
  constructor(list: List, moveMs: number) {
    this.#list = list
    this.#moveMs = moveMs
  }

  /** Records the loss of an endpoint that is still listed. */
  add({ register, registeredAt }: Listing): void {
    const address = addressOf(register)
    this.all.set(register.registId, { register, registeredAt, address, state: 'moving', ageMs: 0 })
  }

  /**
   * Called when an endpoint registers again, or a new process registers at the address of a lost
   * endpoint.
   */
  stepLive(register: PublisherRegister): void {
    this.all.delete(register.registId)
    const address = addressOf(register)
    this.#forget((loss) => loss.address === address)
  }

  stepTick(settings: ProtectionSettings): void {
    for (const loss of this.all.values()) loss.ageMs += tickMs
    this.#forgetReplaced()
    const { protection } = this
    if (protection === undefined) {
      return this.#forget(({ ageMs }) => ageMs > Math.max(settings.protectWindowMs, this.#moveMs))
    }
    const hasRecovered = !isMassLoss(this.#liveCount(), protection.healthyCount, settings)
    protection.ageMs += tickMs
    // Keep the protection for one more window after the recovery. Otherwise the providers that
    // reconnect last would be dropped as soon as the first providers are back.
    protection.calmMs = hasRecovered ? protection.calmMs + tickMs : 0
    if (protection.ageMs > settings.protectForMs || protection.calmMs > settings.protectWindowMs) {
      this.#endProtection()
    }
  }

  /** Starts or ends the protection, and updates the list accordingly. */
  review(settings: ProtectionSettings, now: number): void {
    const liveCount = this.#liveCount()
    if (liveCount >= (this.protection?.healthyCount ?? Infinity)) this.#endProtection()
    const needsProtection = (): boolean =>
      isMassLoss(liveCount, liveCount + this.all.size, settings)
    const overdueLosses = [...this.all.values()].filter(({ ageMs }) => ageMs >= this.#moveMs)
    if (this.protection === undefined && overdueLosses.length > 0 && needsProtection()) {
      this.#forgetReplaced()
      const healthyCount = liveCount + this.all.size
      if (needsProtection()) this.protection = { since: now, healthyCount, ageMs: 0, calmMs: 0 }
    }
    // Providers that crash repeatedly and restart on new ports must not make the list grow.
    this.#forget(() => liveCount + this.all.size > (this.protection?.healthyCount ?? Infinity))
    const state = this.protection === undefined ? 'dropped' : 'kept'
    for (const loss of this.all.values()) {
      if (loss.state === state || (state === 'dropped' && loss.ageMs < this.#moveMs)) continue
      loss.state = state
      if (state === 'kept') this.#list.keep(loss)
      else this.#list.drop(loss.register)
    }
  }

  #endProtection(): void {
    this.protection = undefined
    this.#forget(() => true)
  }

  #liveCount(): number {
    let count = this.#list.listed().size
    for (const { state } of this.all.values()) if (state !== 'dropped') count--
    return count
  }

  /**
   * Forgets the losses whose address belongs to a live endpoint. The old connection of a restarted
   * process may be detected as dead only after the new process has registered.
   */
  #forgetReplaced(): void {
    const liveListings = [...this.#list.listed()].filter(([registId]) => !this.all.has(registId))
    const addresses = new Set(liveListings.map(([, { register }]) => addressOf(register)))
    this.#forget(({ address }) => addresses.has(address))
  }

  #forget(shouldForget: (loss: Loss) => boolean): void {
    for (const loss of this.all.values()) {
      if (!shouldForget(loss)) continue
      this.all.delete(loss.register.registId)
      this.#list.drop(loss.register)
    }
  }
}

function isMassLoss(
  liveCount: number,
  healthyCount: number,
  settings: ProtectionSettings,
): boolean {
  const { protectPercent, protectMinEndpoints } = settings
  if (protectPercent === 0 || healthyCount < protectMinEndpoints) return false
  return (healthyCount - liveCount) * 100 >= healthyCount * protectPercent
}

function addressOf({ dataList }: PublisherRegister): string {
  return dataList.map(({ data }) => addressOfData(data)).join()
}
