/**
 * Begins transactions without a round trip; see protocol/reservation.ts. Any request that names a
 * reserved xid begins it. A notice is sent only for a business key, or if the turn of the event loop
 * ends without such a request.
 */
import { currentContext, runWithContext } from '@settee/kit/internal'
import { unmarkXid } from '../protocol/carried.ts'
import { MessageType, ResultCode, type RequestMessage } from '../protocol/index.ts'
import { reservationOffer } from '../protocol/offers.ts'
import { beginNotice } from '../protocol/reservation.ts'
import { joinName } from '../protocol/transaction-name.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import type { TransactionManager } from './transaction-manager.ts'
import { XidSupply, type Begun } from './xid-supply.ts'

export interface ReservedXidsOptions {
  /** Default `setImmediate`. */
  readonly afterTurn?: (run: () => void) => void
  /** So many begins within `reservationUseMs` make a reservation worth its record. Default 8. */
  readonly busyCount?: number
}

interface Notice {
  readonly fullName: string
  readonly hasKey: boolean
  /** The link on which it waits for its response. */
  link: CoordinatorLink | undefined
}

/** The most pairs of name and timeout whose begins are counted. */
const maxSupplies = 256
const noticeTimeoutMs = 15_000

export class ReservedXids {
  readonly #manager: TransactionManager
  readonly #link: CoordinatorLink
  readonly #afterTurn: (run: () => void) => void
  readonly #busyCount: number
  readonly #supplies = new Map<string, XidSupply>()
  /** The notices that the coordinator has not confirmed, by xid. */
  readonly #notices = new Map<string, Notice>()
  readonly #xidsOfTurn: string[] = []

  /** @param link that of `manager`. */
  constructor(
    manager: TransactionManager,
    link: CoordinatorLink,
    { afterTurn = setImmediate, busyCount = 8 }: ReservedXidsOptions = {},
  ) {
    this.#manager = manager
    this.#link = link
    this.#afterTurn = afterTurn
    this.#busyCount = busyCount
  }

  /** Like `manager.open`. Call {@link forget} when the transaction has ended. */
  open(name: string, key: string | undefined, timeoutMs: number): Begun | Promise<Begun> {
    const fullName = joinName(name, key)
    const nowMs = this.#link.clock.monotonic()
    const { deadlineMs = Infinity, span } = currentContext()
    const supply = nowMs < deadlineMs ? this.#supplies.get(keyOf(name, timeoutMs)) : undefined
    const begun = supply?.take(nowMs)
    if (begun === undefined) return this.#begin(name, fullName, timeoutMs)
    // The trace store recognises an open transaction by this span.
    if (span !== undefined) this.#link.tracer.open('client', 'tx GlobalBegin', span)?.end()
    this.#notices.set(begun.xid, { fullName, hasKey: fullName !== name, link: undefined })
    if (this.#xidsOfTurn.push(begun.xid) === 1) this.#afterTurn(this.#sendNotices)
    return begun
  }

  /** Call it before each request on either link, so that no request overtakes the business key. */
  beforeCall(request: RequestMessage, link: CoordinatorLink): void {
    if (this.#notices.size === 0) return
    const { type } = request
    const isEnd = type === MessageType.GlobalCommit || type === MessageType.GlobalRollback
    if (!isEnd && type !== MessageType.BranchRegister) return
    const xid = unmarkXid(request.xid) ?? request.xid
    const notice = this.#notices.get(xid)
    if (notice === undefined) return
    if (!notice.hasKey) this.#notices.delete(xid)
    else if (isEnd ? notice.link !== link : !notice.link) this.#send(xid, notice, link)
  }

  forget(xid: string): void {
    this.#notices.delete(xid)
  }

  async #begin(name: string, fullName: string, timeoutMs: number): Promise<Begun> {
    const begun = await this.#manager.open(fullName, timeoutMs)
    if (!begun.extraData.includes(reservationOffer)) return begun
    const [supplies, key] = [this.#supplies, keyOf(name, timeoutMs)]
    const nowMs = this.#link.clock.monotonic()
    if (!supplies.has(key)) {
      if (supplies.size === maxSupplies)
        for (const [other, supply] of supplies) if (!supply.hasXid(nowMs)) supplies.delete(other)
      if (supplies.size < maxSupplies)
        supplies.set(key, new XidSupply(this.#link, name, timeoutMs, this.#busyCount))
    }
    supplies.get(key)?.countBegin(nowMs)
    return begun
  }

  readonly #sendNotices = (): void => {
    for (const xid of this.#xidsOfTurn.splice(0)) {
      const notice = this.#notices.get(xid)
      if (notice !== undefined && notice.link === undefined) this.#send(xid, notice, this.#link)
    }
  }

  /** After a failure, the transaction's next request sends the notice again. */
  #send(xid: string, notice: Notice, link: CoordinatorLink): void {
    notice.link = link
    const request = {
      type: MessageType.GlobalStatus,
      xid,
      extraData: beginNotice + notice.fullName,
    }
    const onFailure = (): void => void (notice.link = undefined)
    runWithContext({}, () => link.call<typeof request.type>(request, noticeTimeoutMs)).then(
      ({ resultCode }) => (resultCode === ResultCode.Success ? this.forget(xid) : onFailure()),
      onFailure,
    )
  }
}

/** Saves building and hashing a string for each transaction. */
let last = { name: '', timeoutMs: 0, key: '' }

function keyOf(name: string, timeoutMs: number): string {
  if (name !== last.name || timeoutMs !== last.timeoutMs)
    last = { name, timeoutMs, key: `${timeoutMs} ${name}` }
  return last.key
}
