/**
 * The scheduler's side of protocol/held-permits.ts. A permit is not stored, only which limits a process
 * uses. After a restart those limits wait until the process has reported, or its lease has ended.
 */
import { defaultPolicy } from '../../core/options.ts'
import type { JobRights } from '../../core/roster.ts'
import { badOption, jobError } from '../../errors.ts'
import { watchWaitMs } from '../../protocol/durable.ts'
import { maxHeldClaims, type HoldRequest, type HoldResponse } from '../../protocol/held-permits.ts'
import { checkLimit, checkLimitKey, type Limit } from '../../protocol/limit.ts'
import { findLimitDenial } from '../job-access.ts'
import { Waits } from '../waits.ts'
import type { Claim, ClaimGroup, Claimant, ClaimTable } from './claim-table.ts'
import type { LimitOwner } from './limit-owner.ts'
import type { PermitHost } from './ports.ts'

interface Holder {
  readonly id: string
  readonly group: ClaimGroup
  /** By the holder's own ids. */
  readonly claims: Map<number, Claim>
  /** The ids of the claims that may have an offer. */
  readonly offeredIds: Set<number>
  /** The names of the limits that the journal has for it. */
  storedLimits: ReadonlySet<string>
  /** Undefined if it is known only from the journal. */
  request: HoldRequest | undefined
  /** Counted in sweeps, so that a pause of the scheduler ends no lease. */
  silentMs: number
}

type Refusals = HoldResponse['refusals'][number][]

/** A lease is renewed only if a write that began this recently has proved the leadership. */
const maxProofAgeMs = 2000
const maxStoredLimits = 1000

export class HeldPermits {
  readonly #host: PermitHost
  readonly #table: ClaimTable
  readonly #owner: LimitOwner
  readonly #holders = new Map<string, Holder>()
  readonly #waits = new Waits<string>()
  #provedMs = -Infinity
  /** The holder whose response will have the offers that are being made. */
  #served: Holder | undefined

  constructor(host: PermitHost, table: ClaimTable, owner: LimitOwner) {
    this.#host = host
    this.#table = table
    this.#owner = owner
  }

  start(): void {
    for (const [id, limits] of this.#host.state.permitHolders) {
      this.#holderOf(id).storedLimits = new Set(limits)
      this.#owner.arbiter.adjustUnreported(limits, 1)
    }
  }

  stop(): void {
    this.#waits.sweep(Infinity)
  }

  sweep(elapsedMs: number): void {
    this.#waits.sweep(this.#host.steadyMs)
    for (const holder of this.#holders.values()) {
      holder.silentMs += elapsedMs
      if (holder.silentMs > this.#leaseMs + maxProofAgeMs) this.#remove(holder)
    }
  }

  async hold(
    id: string,
    request: HoldRequest,
    rights: JobRights,
  ): Promise<HoldResponse | undefined> {
    this.#checkAvailable()
    const lastSequence = this.#holders.get(id)?.request?.sequence ?? -1
    const { sequence, isComplete } = request
    if (isComplete ? sequence < lastSequence : sequence !== lastSequence + 1) return undefined
    const limits = checkRequest(request)
    const holder = this.#holderOf(id)
    if (isComplete && request.claims.length === 0) {
      this.#remove(holder)
      return { grantedIds: [], refusals: [], leaseMs: this.#leaseMs }
    }
    const refusals = this.#applyRequest(holder, request, limits, rights)
    const storing = this.#store(holder, limits)
    if (storing !== undefined) await storing
    if (this.#holders.get(id)?.request !== request) return undefined
    const storeCount = this.#owner.storeCount
    const grantedIds = this.#takeOffers(holder, rights, refusals)
    if (this.#owner.storeCount > storeCount) await this.#host.writer.durable()
    return { grantedIds, refusals, leaseMs: this.#leaseMs }
  }

  async awaitOffer(id: string): Promise<object> {
    const holder = this.#holders.get(id)
    if (holder?.request !== undefined && holder.offeredIds.size === 0)
      await this.#waits.wait(id, this.#host.steadyMs)
    return {}
  }

  /** A holder sends a request after each wait. */
  get #leaseMs(): number {
    return Math.max(this.#host.limits.silenceMs, 3 * watchWaitMs)
  }

  #checkAvailable(): void {
    if (!this.#host.isRunning) throw jobError('SETTEE_JOB_CLOSED', 'the scheduler is not running')
    if (this.#host.hasFormatVersion(6)) return
    const message = 'a limit outside jobs and steps needs format version 6; finish the upgrade'
    throw jobError('SETTEE_JOB_REFUSED', message)
  }

  #holderOf(id: string): Holder {
    let holder = this.#holders.get(id)
    if (holder === undefined) {
      // No job has such a name.
      const group = { name: `\n${id}` }
      // prettier-ignore
      holder = { id, group, claims: new Map(), offeredIds: new Set(), storedLimits: new Set(), request: undefined, silentMs: 0 }
      this.#holders.set(id, holder)
    }
    return holder
  }

  #applyRequest(
    holder: Holder,
    request: HoldRequest,
    limits: readonly Limit[],
    rights: JobRights,
  ): Refusals {
    this.#noteRequest(holder, request)
    this.#table.endRest(holder.group)
    for (const id of request.isComplete ? listOutdated(holder, request) : request.endedIds)
      this.#end(holder, id)
    const denials = limits.map((limit) => findLimitDenial(rights, limit)?.message)
    const refusals: Refusals = []
    for (const { id, limitIndex, key, isHeld } of request.claims) {
      if (holder.claims.has(id)) continue
      const [limit, denial] = [limits[limitIndex]!, denials[limitIndex]]
      const message = denial ?? (isHeld ? undefined : this.#table.findShortage())
      if (message !== undefined) refusals.push({ id, isDenied: denial !== undefined, message })
      else if (holder.claims.size < maxHeldClaims) this.#add(holder, id, { limit, key }, isHeld)
      else refusals.push({ id, isDenied: false, message: 'the process has too many claims' })
    }
    return refusals
  }

  /** The arbiter gets the claims of the request before it makes another offer. */
  #noteRequest(holder: Holder, request: HoldRequest | undefined): void {
    if (holder.request === undefined) this.#owner.arbiter.adjustUnreported(holder.storedLimits, -1)
    holder.request = request
    holder.silentMs = 0
  }

  #add(holder: Holder, id: number, wanted: Pick<Claim, 'limit' | 'key'>, isHeld: boolean): void {
    const claimant: Claimant = {
      group: holder.group,
      priority: defaultPolicy.priority,
      hasWorker: () => false,
      onOfferChanged: () => {
        holder.offeredIds.add(id)
        if (this.#served !== holder) this.#waits.resolve(holder.id)
      },
    }
    const claim = this.#table.add(claimant, wanted, this.#host.now)
    holder.claims.set(id, claim)
    if (isHeld) this.#table.move(claim, 'held')
  }

  /** Returns undefined if nothing needs to be written. */
  #store(holder: Holder, limits: readonly Limit[]): Promise<void> | undefined {
    const { writer, steadyMs } = this.#host
    const noteProof = (): void => void (this.#provedMs = Math.max(this.#provedMs, steadyMs))
    const { storedLimits, claims, request } = holder
    const used = limits.some(({ name }) => !storedLimits.has(name))
      ? Array.from(claims.values(), ({ limit }) => limit.name)
      : []
    if (used.every((name) => storedLimits.has(name)))
      return steadyMs < this.#provedMs + maxProofAgeMs
        ? undefined
        : writer.durable().then(noteProof)
    const names = new Set(storedLimits.size < maxStoredLimits ? [...storedLimits, ...used] : used)
    return writer.submit('holdLimits', { holder: holder.id, limits: [...names] }).then(() => {
      if (holder.request === request) holder.storedLimits = names
      noteProof()
    })
  }

  #takeOffers(holder: Holder, rights: JobRights, refusals: Refusals): number[] {
    this.#served = holder
    this.#owner.decide()
    this.#served = undefined
    const grantedIds: number[] = []
    for (const id of holder.offeredIds) {
      const claim = holder.claims.get(id)
      if (claim?.phase !== 'offered') continue
      const message = findLimitDenial(rights, claim.limit)?.message
      if (message === undefined) {
        this.#table.move(claim, 'held')
        grantedIds.push(id)
      } else {
        this.#end(holder, id)
        refusals.push({ id, isDenied: true, message })
      }
    }
    holder.offeredIds.clear()
    return grantedIds
  }

  #end({ claims }: Holder, id: number): void {
    const claim = claims.get(id)
    if (claims.delete(id)) this.#table.move(claim!, 'ended')
  }

  #remove(holder: Holder): void {
    this.#noteRequest(holder, undefined)
    for (const id of holder.claims.keys()) this.#end(holder, id)
    this.#holders.delete(holder.id)
    this.#waits.resolve(holder.id)
    // Its record may still be on its way through the journal.
    this.#host.writer.decide('holdLimits', { holder: holder.id, limits: [] })
    this.#owner.schedule()
  }
}

/** Returns the limits. */
function checkRequest({ limits, claims }: HoldRequest): Limit[] {
  for (const { limitIndex, key } of claims) {
    if (limitIndex >= limits.length) throw badOption('a claim names no limit')
    checkLimitKey(key)
  }
  return limits.map(checkLimit)
}

/** A permit whose grant was lost ends too, because a rate has counted it at an earlier time. */
function listOutdated({ claims }: Holder, request: HoldRequest): number[] {
  const isHeldById = new Map(request.claims.map(({ id, isHeld }) => [id, isHeld]))
  return [...claims.keys()].filter(
    (id) => isHeldById.get(id) !== (claims.get(id)!.phase === 'held'),
  )
}
