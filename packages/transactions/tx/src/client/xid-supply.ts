/**
 * The reserved xids of one transaction name and timeout. Only a begin causes a request for more, so
 * an idle client sends nothing.
 */
import { runWithContext } from '@settee/kit/internal'
import { ResultCode, type GlobalBeginResponse, type MessageType } from '../protocol/index.ts'
import { reservationOffer } from '../protocol/offers.ts'
import { encodeReservation, maxReservedCount, reservationUseMs } from '../protocol/reservation.ts'
import type { CoordinatorLink } from './coordinator-link.ts'

export type Begun = Pick<GlobalBeginResponse, 'xid' | 'extraData'>

interface Block {
  readonly prefix: string
  nextId: number
  readonly endId: number
  readonly count: number
  readonly offers: string
  /** When it was requested, on the monotonic clock. The coordinator's period starts later. */
  readonly askedAtMs: number
  readonly connectionCount: number
}

/** A block has at most this many ids for each begin since the previous request. */
const maxGrowth = 8

export class XidSupply {
  readonly #link: CoordinatorLink
  readonly #terms: { readonly name: string; readonly timeoutMs: number }
  readonly #busyCount: number
  #block: Block | undefined
  /** The first unused id of the previous block, which the next request returns; 0 for none. */
  #returnedId = 0
  #countedSinceMs = -Infinity
  #beginCount = 0
  #nextRequestAtMs = -Infinity

  constructor(link: CoordinatorLink, name: string, timeoutMs: number, busyCount: number) {
    this.#busyCount = busyCount
    this.#link = link
    this.#terms = { name, timeoutMs }
  }

  hasXid(nowMs: number): boolean {
    const block = this.#block
    if (block === undefined || block.nextId === block.endId) return false
    // A new connection may lead to a coordinator with another state.
    const isConnected = this.#link.isReady && this.#link.connectionCount === block.connectionCount
    return isConnected && nowMs - block.askedAtMs < reservationUseMs
  }

  take(nowMs: number): Begun | undefined {
    if (!this.hasXid(nowMs)) return undefined
    const block = this.#block!
    const xid = block.prefix + block.nextId++
    this.countBegin(nowMs)
    return { xid, extraData: block.offers }
  }

  /** Asks for a block if the begins are frequent, and half of the ids or of the time is used. */
  countBegin(nowMs: number): void {
    if (nowMs - this.#countedSinceMs > reservationUseMs) this.#restartCount(nowMs)
    this.#beginCount++
    if (nowMs >= this.#nextRequestAtMs && this.#needsBlock(nowMs))
      void runWithContext({}, () => this.#request(nowMs))
  }

  #needsBlock(nowMs: number): boolean {
    if (!this.hasXid(nowMs)) return this.#beginCount >= this.#busyCount
    const { nextId, endId, count, askedAtMs } = this.#block!
    const isHalfUsed = endId - nextId <= count / 2 || nowMs - askedAtMs >= reservationUseMs / 2
    return isHalfUsed && this.#beginCount >= this.#busyCount / 2
  }

  #restartCount(nowMs: number): void {
    this.#countedSinceMs = nowMs
    this.#beginCount = 0
  }

  async #request(askedAtMs: number): Promise<void> {
    const { connectionCount } = this.#link
    const growth = Math.min((2 * reservationUseMs) / (askedAtMs - this.#countedSinceMs), maxGrowth)
    const count = Math.min(Math.ceil(this.#beginCount * growth), maxReservedCount)
    const request = encodeReservation({ ...this.#terms, count, returnedId: this.#returnedId })
    this.#restartCount(askedAtMs)
    this.#nextRequestAtMs = Infinity
    const response = await this.#link
      .call<typeof MessageType.GlobalBegin>(request, reservationUseMs)
      .catch(() => undefined)
    // After a refusal the old block ends too, so that ordinary begins report the reason.
    const old = this.#block
    if (old !== undefined) this.#returnedId = old.nextId < old.endId ? old.nextId : 0
    this.#block = undefined
    const isGranted = response?.resultCode === ResultCode.Success
    this.#nextRequestAtMs = isGranted ? askedAtMs : askedAtMs + reservationUseMs
    if (!isGranted || !response.extraData.includes(reservationOffer)) return
    const { xid, extraData: offers } = response
    const prefix = xid.slice(0, xid.lastIndexOf(':') + 1)
    const nextId = Number(xid.slice(prefix.length))
    this.#block = {
      prefix,
      nextId,
      endId: nextId + count,
      count,
      offers,
      askedAtMs,
      connectionCount,
    }
  }
}
