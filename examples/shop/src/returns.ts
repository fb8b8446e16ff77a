/** Returns some of the confirmed orders, as their buyers would, and reports their parcels. */
import { setTimeout as pause } from 'node:timers/promises'
import { isSetteeError } from '@settee/kit'
import type { CheckResults } from './checks.ts'
import { auditReturns, damagedPosition } from './returns-audit.ts'
import { itemReturn, orderReturn, parcelReceived, parcelWaitMs } from './services/returns.ts'
import type { Shop } from './shop.ts'

/** One of this many confirmed orders is returned. */
const returnPeriod = 16
/** The time between the announcement of a return and the arrival of its parcel, in ms. */
const transitMs = 300
/** Tolerance in ms, because the buyer and the control plane measure time separately. */
const clockSlackMs = 500
const waitLimitMs = 120_000
const pollMs = 200

export class Returns {
  readonly #shop: Shop
  readonly #signal: AbortSignal
  readonly #inTransit = new Set<Promise<void>>()
  /** The orders whose parcel was reported in time, so that their return must not expire. */
  readonly #received = new Set<string>()
  #orderCount = 0

  constructor(shop: Shop, signal: AbortSignal) {
    this.#shop = shop
    this.#signal = signal
  }

  /** Call it for each confirmed order. */
  consider(orderId: string): void {
    if (this.#orderCount++ % returnPeriod !== 0) return
    // A request can fail during a kill. The return then either does not exist, or expires.
    const sent: Promise<void> = this.#sendBack(orderId)
      .catch(() => {})
      .finally(() => this.#inTransit.delete(sent))
    this.#inTransit.add(sent)
  }

  /** Waits up to two minutes until each committed return is closed and its workflow has ended. */
  async whenEnded(): Promise<void> {
    await Promise.all(this.#inTransit)
    const { databases } = this.#shop
    for (const endMs = performance.now() + waitLimitMs; performance.now() < endMs;) {
      const announced = await databases.query('order', 'SELECT order_id FROM order_returns')
      if ((await this.#countEnded(orderReturn)) >= announced.length) return
      await pause(pollMs, undefined, { signal: this.#signal })
    }
  }

  /** Call it when no transaction is open. */
  async audit(): Promise<CheckResults> {
    const endedCount = (await this.#countEnded(orderReturn)) + (await this.#countEnded(itemReturn))
    return auditReturns(this.#shop.databases, this.#received, endedCount)
  }

  async #sendBack(orderId: string): Promise<void> {
    const { orders, workflows } = this.#shop
    const signal = this.#signal
    const lateMs = performance.now() + parcelWaitMs - clockSlackMs
    await orders.announceReturn({ orderId }, { signal })
    const parcel = { damaged: [damagedPosition] }
    for (const endMs = performance.now() + waitLimitMs; performance.now() < endMs;) {
      await pause(transitMs, undefined, { signal })
      try {
        await workflows.signal(orderReturn, orderId, parcelReceived, parcel, { signalId: 'parcel' })
        if (performance.now() < lateMs) this.#received.add(orderId)
        return
      } catch (error) {
        if (isSetteeError(error, 'SETTEE_WORKFLOW_CONFLICT')) return
      }
    }
  }

  async #countEnded(workflow: typeof orderReturn | typeof itemReturn): Promise<number> {
    let [count, cursor] = [0, undefined as string | undefined]
    do {
      const page = await this.#shop.workflows.list(workflow, cursor === undefined ? {} : { cursor })
      count += page.items.filter(({ status }) => status !== 'running').length
      cursor = page.next
    } while (cursor !== undefined)
    return count
  }
}
