/**
 * Decides what stands in the lists of a node, from what its own connections and all nodes say.
 *
 *     connections ─┐              ┌─ live ─────────────────► listed
 *                  ├─► Ledgers ───┼─ withdrawn, released ──► not listed
 *     other nodes ─┘   (verdict)  └─ lost ──► Losses ──────► dropped, or kept and marked
 *
 * A provider counts the version of a registration up with each connection and when it unregisters.
 * So its last word wins on every node, in whatever order copies arrive.
 */
import { dataInfoIdOf, type PublisherRegister } from '../protocol/messages.ts'
import { keyOf, Ledgers, outranks, tickMs, type Difference } from './ledgers.ts'
import { Losses, type List, type Patience, type Protection } from './losses.ts'
import type { Datum, Listing, Registry, Session } from './registry.ts'

/** In a cluster: time for a provider whose connection ended to turn up at another node, in ms. */
const moveMs = 3 * tickMs

/** What is kept of one service. */
export interface KeptList {
  readonly protection: Readonly<Protection>
  /** Never empty. */
  readonly kept: readonly Listing[]
}

/** Each step returns the services in which consumers see a difference. */
export class Presence {
  readonly ledgers: Ledgers
  readonly #registry: Registry
  readonly #patience: () => Patience
  readonly #moveMs: number
  /** By dataInfoId. */
  readonly #losses = new Map<string, Losses>()
  readonly #toReview = new Set<string>()
  readonly #changed = new Set<Datum | undefined>()
  #now = 0

  /** @param node the id of this node, if it is one of a cluster. */
  constructor(registry: Registry, patience: () => Patience, node?: string) {
    this.#registry = registry
    this.#patience = patience
    this.#moveMs = node === undefined ? 0 : moveMs
    this.ledgers = new Ledgers(node ?? '')
  }

  get keptLists(): KeptList[] {
    return [...this.#losses.values()].flatMap(({ protection, all }) =>
      protection === undefined ? [] : [{ protection, kept: [...all.values()] }],
    )
  }

  /** @throws SETTEE_REGISTRY_LIMIT. */
  stepPublish(session: Session, register: PublisherRegister, now: number): Datum[] {
    const state = register.eventType === 'REGISTER' ? 'live' : 'withdrawn'
    const verdict = this.ledgers.verdict(keyOf(register))
    if (verdict !== undefined && outranks(verdict, { register, state })) return []
    this.#changed.add(this.#registry.stepPublish(session, register, now))
    const listed = this.#listed(register)
    const isTaken =
      state === 'live'
        ? listed?.register === register
        : listed === undefined || listed.register.version < register.version
    if (isTaken) this.ledgers.write(register, state, now)
    return this.#settleAll([{ register }], now)
  }

  stepDisconnect(session: Session, now: number): Datum[] {
    const publishers = [...session.publishers]
    for (const publisher of publishers) {
      this.ledgers.write(publisher.register, 'lost', now)
      this.#registry.stepList(publisher, false, now)
    }
    this.#registry.stepDisconnect(session, now)
    return this.#settleAll(publishers, now)
  }

  /** All at once: a stale claim in one ledger may be overruled in the next. */
  stepTake(differences: readonly Difference[], now: number): Datum[] {
    const { holdMs } = this.#patience()
    const touched = differences.flatMap((one) => this.ledgers.stepTake(one, holdMs))
    return this.#settleAll(touched, now)
  }

  /** For a node that has just started, and has not seen vanish what another one keeps. */
  stepAdopt(lists: readonly KeptList[], now: number): Datum[] {
    for (const { protection, kept } of lists) {
      for (const listing of kept) {
        if (this.#listed(listing.register) !== undefined) continue
        this.#changed.add(this.#registry.stepList(listing, true, now))
        this.#lossesOf(dataInfoIdOf(listing.register)).protection ??= { ...protection }
      }
    }
    const touched = lists.flatMap(({ kept }) => kept)
    return this.#settleAll(touched, now)
  }

  /** A person says that they are gone indeed. It holds on all nodes, unless they are live there. */
  stepRelease(kept: readonly Listing[], now: number): Datum[] {
    for (const { register } of kept) {
      const latest = this.ledgers.verdict(keyOf(register))?.register ?? register
      this.ledgers.write(latest, 'released', now)
    }
    return this.#settleAll(kept, now)
  }

  stepTick(now: number): Datum[] {
    this.#now = now
    const patience = this.#patience()
    for (const [dataInfoId, losses] of this.#losses) {
      losses.stepTick(patience)
      this.#toReview.add(dataInfoId)
    }
    return this.#settleAll(this.ledgers.stepTick(patience.holdMs), now)
  }

  #settleAll(touched: readonly Pick<Listing, 'register'>[], now: number): Datum[] {
    this.#now = now
    for (const { register } of touched) this.#settle(register)
    for (const dataInfoId of this.#toReview) {
      const losses = this.#losses.get(dataInfoId)
      losses?.review(this.#patience(), now)
      if (losses?.all.size === 0) this.#losses.delete(dataInfoId)
    }
    const changed = [...this.#changed].filter((datum) => datum !== undefined)
    this.#toReview.clear()
    this.#changed.clear()
    return changed
  }

  #settle(register: PublisherRegister): void {
    const [key, dataInfoId] = [keyOf(register), dataInfoIdOf(register)]
    const [verdict, own] = [this.ledgers.verdict(key), this.ledgers.ownClaim(key)]
    const losses = this.#losses.get(dataInfoId)
    this.#toReview.add(dataInfoId)
    // Its provider has left a connection that still looks open here.
    if (own?.state === 'live' && own !== verdict)
      this.ledgers.write(own.register, 'lost', this.#now)
    if (verdict?.state === 'live') {
      if (verdict !== own) this.#list(verdict, false)
      losses?.stepLive(verdict.register)
    } else if (verdict === undefined || verdict.state === 'lost') {
      this.#lose(register)
    } else {
      losses?.all.delete(register.registId)
      this.#unlist(verdict.register)
    }
  }

  #lose(register: PublisherRegister): void {
    const listed = this.#listed(register)
    if (listed === undefined) return
    const losses = this.#lossesOf(dataInfoIdOf(register))
    if (!losses.all.has(register.registId)) losses.add(listed)
  }

  #listed(register: PublisherRegister): Listing | undefined {
    return this.#registry.data.get(dataInfoIdOf(register))?.publishers.get(register.registId)
  }

  #list(listing: Listing, isKept: boolean): void {
    this.#changed.add(this.#registry.stepList(listing, isKept, this.#now))
  }

  #unlist(register: PublisherRegister): void {
    this.#changed.add(this.#registry.stepUnlist(register, this.#now))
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
