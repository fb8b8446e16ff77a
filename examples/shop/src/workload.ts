/** Runs the buyers of `--once` and records the response to each purchase. */
import { runWithContext, sleep, traceWork } from '@settee/kit'
import { codeOf } from './errors.ts'
import type { FaultResult, Target } from './inject-faults.ts'
import { Invoices } from './invoices.ts'
import type { Gaps } from './nodes/gaps.ts'
import { makePurchase, salePriceOf } from './purchases.ts'
import { Returns } from './returns.ts'
import type { Sale } from './sale.ts'
import type { Check } from './checks.ts'
import type { Shop, Victim } from './shop.ts'
import { bar, type ProgressLine } from './terminal.ts'
import type { Bought } from './trace-audit.ts'

export interface WorkloadOptions {
  readonly purchases: number
  readonly concurrency: number
  readonly seed: number
  /** When it aborts, the run rejects with the signal's reason. */
  readonly signal: AbortSignal
}

export const wrongPrice = 'a wrong price'

/**
 * The sale starts after this fraction of the purchases has started, which is before the first kill.
 */
const saleShare = 0.2
/**
 * The interval between purchases while downtime is measured, in ms. Without this pacing, an
 * overloaded machine would cause gaps that are not due to a fault.
 */
const paceMs = 60
/** The number of purchases that must succeed before the first kill. */
const minConfirmedCount = 8

export class Workload implements Target {
  readonly shop: Shop
  readonly signal: AbortSignal
  /** The number of purchases by response: `ok` or an error code. */
  readonly outcomes = new Map<string, number>()
  readonly bought: Bought[] = []
  /** The orders whose caller received `ok`. */
  readonly confirmed = new Set<string>()
  readonly killed: Victim[] = []
  readonly returns: Returns
  readonly invoices: Invoices
  readonly #sale: Sale
  /** The carts that a purchase had already deleted when its payment failed. */
  unpaidCartCount = 0
  readonly #options: WorkloadOptions
  readonly #progress: ProgressLine
  #doneCount = 0
  #nextDone = Promise.withResolvers<void>()
  #price: Promise<Check> | undefined
  #burst: Promise<Check> | undefined

  constructor(shop: Shop, sale: Sale, options: WorkloadOptions, progress: ProgressLine) {
    this.shop = shop
    this.signal = options.signal
    this.returns = new Returns(shop, options.signal)
    this.invoices = new Invoices(shop, options.signal)
    this.#sale = sale
    this.#options = options
    this.#progress = progress
  }

  /**
   * Buys while `faultInjection` runs.
   *
   * @param gaps if given, purchases run at a steady rate and continue until the last fault is over.
   */
  async during(
    faultInjection: Promise<FaultResult>,
    gaps: Gaps | undefined,
  ): Promise<{ faultResult: FaultResult; price: Check; burst: Check }> {
    const { purchases, concurrency } = this.#options
    let endNumber = gaps ? Infinity : purchases
    let nextNumber = 0
    let turn = Promise.resolve()
    const runBuyer = async (): Promise<void> => {
      for (;;) {
        if (gaps) await (turn = turn.then(() => sleep(paceMs)))
        await this.shop.sidecars?.pace()
        // Otherwise all remaining purchases could fail during one restart, before the next kill.
        await this.shop.points?.whenRunning()
        if (nextNumber >= endNumber) return
        await this.#buy(nextNumber++, gaps)
      }
    }
    faultInjection.then(
      () => (endNumber = purchases),
      () => (endNumber = 0),
    )
    const [faultResult] = await Promise.all([
      faultInjection,
      ...Array.from({ length: concurrency }, runBuyer),
    ])
    return { faultResult, price: await this.#price!, burst: await this.#burst! }
  }

  readonly whenCompleted = async (share: number): Promise<void> => {
    const { purchases } = this.#options
    // Also wait for some successful purchases. On a slow machine the first purchases time out, and
    // after an early kill no purchase at all might succeed.
    const isEarly = (): boolean =>
      this.#doneCount < (this.confirmed.size < minConfirmedCount ? 1 : share) * purchases
    while (isEarly()) await this.#nextDone.promise
  }

  readonly kill = async (victim: Victim): Promise<void> => {
    this.signal.throwIfAborted()
    this.#progress.log(`  ✗ SIGKILL to ${victim} after ${this.#doneCount} purchases`)
    await this.shop.killAndRestart(victim)
    this.killed.push(victim)
    // A runtime reports its spans under the name of its application.
    const service = victim === 'points-runtime' ? 'points' : victim
    for (const one of this.bought) one.killed.push(service)
    this.#progress.log(`  ✓ ${victim} is back`)
  }

  async #buy(number: number, gaps: Gaps | undefined): Promise<void> {
    const { shop, signal, outcomes } = this
    const { purchases, seed } = this.#options
    const purchase = makePurchase(number, seed)
    // Purchases in flight may pay either price. Purchases that start after all instances have
    // acknowledged the sale must pay the sale price.
    const isOnSale = number + 1 > saleShare * purchases
    if (isOnSale) {
      await (this.#price ??= this.#sale.begin())
      this.#burst ??= this.#sale.burst()
    }
    const saleAmount = salePriceOf(purchase.productId) * purchase.quantity
    const begunMs = performance.now()
    const span = shop.tracer.open('internal', 'buy', undefined)!
    this.bought.push({ orderId: purchase.orderId, traceId: span.traceId, begunMs, killed: [] })
    const response = runWithContext({ span }, () => shop.orders.purchase(purchase, { signal }))
    const outcome = await traceWork(span, response).then(
      ({ amount }) => (isOnSale && amount !== saleAmount ? wrongPrice : 'ok'),
      codeOf,
    )
    signal.throwIfAborted()
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
    if (purchase.cartId && outcome === 'SHOP_NOT_ENOUGH_MONEY') this.unpaidCartCount++
    if (outcome === 'ok') {
      this.confirmed.add(purchase.orderId)
      this.returns.consider(purchase.orderId)
      this.invoices.consider(purchase)
      gaps?.note(begunMs)
    }
    this.#doneCount++
    this.#progress.update(
      `[1/4] buying ${bar(this.#doneCount, Math.max(purchases, this.bought.length))}`,
    )
    this.#nextDone.resolve()
    this.#nextDone = Promise.withResolvers()
  }
}
