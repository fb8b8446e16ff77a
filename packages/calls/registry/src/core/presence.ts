/**
 * Decides which endpoints a node lists, from its own connections and from the states of all nodes.
 *
 *     connections ─┐                 ┌─ live ─────────────────► listed
 *                  ├─► NodeStates ───┼─ withdrawn, released ──► not listed
 *     other nodes ─┘    (verdict)    └─ lost ──► Losses ──────► dropped, or kept and marked
 *
 * A provider raises the version of a registration with each connection and when it unregisters. So
 * its newest message wins on every node, whatever the order of arrival.
 */
import { dataInfoIdOf, type PublisherRegister } from '../protocol/messages.ts'
import { NodeStates, outranks, tickMs, type Difference } from './node-states.ts'
import { Losses, type List, type ProtectionSettings, type Protection } from './losses.ts'
import { Recovery } from './recovery.ts'
import type { Datum, Listing, Publisher, Registry, Session } from './registry.ts'

/**
 * In a cluster: how long a provider whose connection ended stays listed, so that it can reconnect
 * to another node, in ms.
 */
const moveMs = 3 * tickMs

/** The protected endpoints of one service. */
export interface KeptList {
  readonly protection: Readonly<Protection>
  /** Never empty. */
  readonly kept: readonly Listing[]
}

/** Each `step…` method returns the services whose endpoint list has changed for consumers. */
export class Presence {
  readonly nodeStates: NodeStates
  readonly recovery: Recovery = new Recovery()
  readonly #registry: Registry
  readonly #protection: () => ProtectionSettings
  readonly #moveMs: number
  /** By dataInfoId. */
  readonly #losses = new Map<string, Losses>()
  readonly #servicesToReview = new Set<string>()
  readonly #changedServices = new Set<Datum | undefined>()
  #now = 0

  /** @param node the id of this node, if it is a member of a cluster. */
  constructor(registry: Registry, protection: () => ProtectionSettings, node?: string) {
    this.#registry = registry
    this.#protection = protection
    this.#moveMs = node === undefined ? 0 : moveMs
    this.nodeStates = new NodeStates(
      node ?? '',
      node === undefined ? (key) => registry.findConnected(key) : undefined,
    )
  }

  get keptLists(): KeptList[] {
    return [...this.#losses.values()].flatMap(({ protection, all }) =>
      protection === undefined ? [] : [{ protection, kept: [...all.values()] }],
    )
  }

  /** @throws SETTEE_REGISTRY_LIMIT. */
  stepPublish(session: Session, message: PublisherRegister, now: number): Datum[] {
    const register = this.#registry.compact(message)
    const state = register.eventType === 'REGISTER' ? 'live' : 'withdrawn'
    const winningClaim = this.nodeStates.verdict(register)
    if (winningClaim !== undefined && outranks(winningClaim, { register, state })) return []
    this.#changedServices.add(this.#registry.stepPublish(session, register, now))
    this.recovery.stepSee(register)
    const currentListing = this.#findListing(register)
    const wasApplied =
      state === 'live'
        ? currentListing?.register === register
        : currentListing === undefined || currentListing.register.version < register.version
    if (wasApplied) this.nodeStates.write(register, state, now)
    return this.#reconcileAll([{ register }], now)
  }

  stepDisconnect(session: Session, now: number): Datum[] {
    const changedServices = this.stepLose([...session.publishers], now)
    this.#registry.stepDisconnect(session, now)
    return changedServices
  }

  /** Records that the providers of these publications have disappeared without unregistering. */
  stepLose(publishers: readonly Publisher[], now: number): Datum[] {
    for (const publisher of publishers) {
      this.nodeStates.write(publisher.register, 'lost', now)
      this.#registry.stepList(publisher, false, now)
    }
    return this.#reconcileAll(publishers, now)
  }

  /**
   * Applies all differences before it updates the lists, because a stale claim in one difference
   * may be overruled by a claim in the next difference.
   */
  stepTake(differences: readonly Difference[], now: number): Datum[] {
    const { holdMs } = this.#protection()
    const affectedListings = differences.flatMap((one) => this.nodeStates.stepTake(one, holdMs))
    for (const { register } of affectedListings) this.recovery.stepSee(register)
    return this.#reconcileAll(affectedListings, now)
  }

  /**
   * Adopts the protected lists of another node. A node that has just started needs them, because it
   * has not seen those endpoints disappear.
   */
  stepAdopt(lists: readonly KeptList[], now: number): Datum[] {
    for (const { protection, kept } of lists) {
      for (const listing of kept) {
        if (this.#findListing(listing.register) !== undefined) continue
        this.#changedServices.add(this.#registry.stepList(listing, true, now))
        this.#lossesOf(dataInfoIdOf(listing.register)).protection ??= { ...protection }
      }
    }
    const affectedListings = lists.flatMap(({ kept }) => kept)
    return this.#reconcileAll(affectedListings, now)
  }

  /**
   * Applies an operator's confirmation that the endpoints are gone. They are removed on all nodes,
   * unless they have registered again.
   */
  stepRelease(kept: readonly Listing[], now: number): Datum[] {
    for (const { register } of kept) {
      const latestRegister = this.nodeStates.verdict(register)?.register ?? register
      this.nodeStates.write(latestRegister, 'released', now)
    }
    return this.#reconcileAll(kept, now)
  }

  stepTick(now: number): Datum[] {
    this.#now = now
    this.#registry.versions.stepTick(now)
    const protection = this.#protection()
    for (const [dataInfoId, losses] of this.#losses) {
      losses.stepTick(protection)
      this.#servicesToReview.add(dataInfoId)
    }
    return this.#reconcileAll(this.nodeStates.stepTick(protection.holdMs), now)
  }

  #reconcileAll(affectedListings: readonly Pick<Listing, 'register'>[], now: number): Datum[] {
    this.#now = now
    for (const { register } of affectedListings) this.#reconcile(register)
    for (const dataInfoId of this.#servicesToReview) {
      const losses = this.#losses.get(dataInfoId)
      losses?.review(this.#protection(), now)
      if (losses?.all.size === 0) this.#losses.delete(dataInfoId)
    }
    const changedServices = [...this.#changedServices].filter((datum) => datum !== undefined)
    this.#servicesToReview.clear()
    this.#changedServices.clear()
    return changedServices
  }

  #reconcile(register: PublisherRegister): void {
    const dataInfoId = dataInfoIdOf(register)
    const winningClaim = this.nodeStates.verdict(register)
    const localClaim = this.nodeStates.ownClaim(register)
    const hasOwnWon = localClaim?.register === winningClaim?.register
    const losses = this.#losses.get(dataInfoId)
    this.#servicesToReview.add(dataInfoId)
    // The provider has moved to another connection, although the old one still looks open here.
    if (localClaim?.state === 'live' && !hasOwnWon)
      this.nodeStates.write(localClaim.register, 'lost', this.#now)
    if (winningClaim?.state === 'live') {
      if (!hasOwnWon) this.#list(winningClaim, false)
      losses?.stepLive(winningClaim.register)
    } else if (winningClaim === undefined || winningClaim.state === 'lost') {
      this.#recordLoss(register)
    } else {
      losses?.delete(register.registId)
      this.#unlist(winningClaim.register)
    }
  }

  #recordLoss(register: PublisherRegister): void {
    const currentListing = this.#findListing(register)
    if (currentListing === undefined) return
    const losses = this.#lossesOf(dataInfoIdOf(register))
    if (!losses.all.has(register.registId)) losses.add(currentListing)
  }

  #findListing(register: PublisherRegister): Listing | undefined {
    return this.#registry.data.get(dataInfoIdOf(register))?.publishers.get(register.registId)
  }

  #list(listing: Listing, isKept: boolean): void {
    this.#changedServices.add(this.#registry.stepList(listing, isKept, this.#now))
  }

  #unlist(register: PublisherRegister): void {
    this.#changedServices.add(this.#registry.stepUnlist(register, this.#now))
  }

  #lossesOf(dataInfoId: string): Losses {
    const list: List = {
      listed: () => this.#registry.data.get(dataInfoId)?.publishers ?? new Map(),
      keep: (listing) => this.#list(listing, true),
      drop: (register) => this.#unlist(register),
    }
    const losses = this.#losses.get(dataInfoId) ?? new Losses(list, this.#moveMs)
    this.#losses.set(dataInfoId, losses)
    return losses
  }
}
