/**
 * Endpoints of one service that vanished without unregistering, and mass-offline protection: when
 * many vanish at once, the way to the registry is more likely broken than they are.
 *
 *     vanished ──► moving ──► dropped ──(window)──► forgotten
 *                     └──────────┴──(many at once)──► kept ──(back, replaced, released, time)──► …
 *
 * Akin to `protectThreshold` of Nacos and the self-preservation of Eureka.
 */
import type { PublisherRegister } from '../protocol/messages.ts'
import { tickMs } from './ledgers.ts'
import type { Listing } from './registry.ts'

/** How long endpoints outlive what told of them. Durations are counted in whole seconds. */
export interface Patience {
  /** For those of a silent node, in ms. Default 30,000: clients leave one that hangs after 20 s. */
  readonly holdMs: number
  /** Share of a service that has to vanish, in percent. Default 50; 0 protects nothing. */
  readonly protectPercent: number
  /** Smaller services are not protected. Default 3. */
  readonly protectMinEndpoints: number
  /** What counts as at once, in ms. Default 10,000. */
  readonly protectWindowMs: number
  /** Longest protection, in ms. Default 300,000. */
  readonly protectForMs: number
}

export const defaultPatience: Patience = {
  holdMs: 30_000,
  protectPercent: 50,
  protectMinEndpoints: 3,
  protectWindowMs: 10_000,
  protectForMs: 300_000,
}

/** A list that is kept. */
export interface Protection {
  /** For people only. */
  readonly since: number
  /** Length of the last healthy list. */
  readonly healthyCount: number
  ageMs: number
  /** For how long enough endpoints have been back. */
  calmMs: number
}

interface Loss extends Listing {
  readonly address: string
  state: 'moving' | 'dropped' | 'kept'
  ageMs: number
}

/** The list of the service. */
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

  /** @param moveMs time that a provider has to turn up at another node, unnoticed. */
  constructor(list: List, moveMs: number) {
    this.#list = list
    this.#moveMs = moveMs
  }

  /** Of an endpoint that is still listed. */
  add({ register, registeredAt }: Listing): void {
    const address = addressOf(register)
    this.all.set(register.registId, { register, registeredAt, address, state: 'moving', ageMs: 0 })
  }

  /** It is back, or a new process has taken the address of one that is lost. */
  stepLive(register: PublisherRegister): void {
    this.all.delete(register.registId)
    const address = addressOf(register)
    this.#forget((loss) => loss.address === address)
  }

  stepTick(patience: Patience): void {
    for (const loss of this.all.values()) loss.ageMs += tickMs
    this.#forgetReplaced()
    const { protection } = this
    if (protection === undefined) {
      return this.#forget(({ ageMs }) => ageMs > Math.max(patience.protectWindowMs, this.#moveMs))
    }
    const isCalm = !isMass(this.#liveCount(), protection.healthyCount, patience)
    protection.ageMs += tickMs
    // Those who come back last are not dropped because the first ones have.
    protection.calmMs = isCalm ? protection.calmMs + tickMs : 0
    if (protection.ageMs > patience.protectForMs || protection.calmMs > patience.protectWindowMs) {
      this.#end()
    }
  }

  /** Begins or ends the protection, and makes the list say so. */
  review(patience: Patience, now: number): void {
    const liveCount = this.#liveCount()
    if (liveCount >= (this.protection?.healthyCount ?? Infinity)) this.#end()
    const isDue = (): boolean => isMass(liveCount, liveCount + this.all.size, patience)
    const due = [...this.all.values()].filter(({ ageMs }) => ageMs >= this.#moveMs)
    if (this.protection === undefined && due.length > 0 && isDue()) {
      this.#forgetReplaced()
      const healthyCount = liveCount + this.all.size
      if (isDue()) this.protection = { since: now, healthyCount, ageMs: 0, calmMs: 0 }
    }
    // Providers that crash again and again on new ports do not make the list grow.
    this.#forget(() => liveCount + this.all.size > (this.protection?.healthyCount ?? Infinity))
    const state = this.protection === undefined ? 'dropped' : 'kept'
    for (const loss of this.all.values()) {
      if (loss.state === state || (state === 'dropped' && loss.ageMs < this.#moveMs)) continue
      loss.state = state
      if (state === 'kept') this.#list.keep(loss)
      else this.#list.drop(loss.register)
    }
  }

  #end(): void {
    this.protection = undefined
    this.#forget(() => true)
  }

  #liveCount(): number {
    let count = this.#list.listed().size
    for (const { state } of this.all.values()) if (state !== 'dropped') count--
    return count
  }

  /** The old connection of a process that was restarted may be found dead after the new one came. */
  #forgetReplaced(): void {
    const live = [...this.#list.listed()].filter(([registId]) => !this.all.has(registId))
    const addresses = new Set(live.map(([, { register }]) => addressOf(register)))
    this.#forget(({ address }) => addresses.has(address))
  }

  #forget(isOver: (loss: Loss) => boolean): void {
    for (const loss of this.all.values()) {
      if (!isOver(loss)) continue
      this.all.delete(loss.register.registId)
      this.#list.drop(loss.register)
    }
  }
}

function isMass(liveCount: number, healthyCount: number, patience: Patience): boolean {
  const { protectPercent, protectMinEndpoints } = patience
  if (protectPercent === 0 || healthyCount < protectMinEndpoints) return false
  return (healthyCount - liveCount) * 100 >= healthyCount * protectPercent
}

function addressOf({ dataList }: PublisherRegister): string {
  return dataList.map(({ data }) => data.split('?', 1)[0]).join()
}
