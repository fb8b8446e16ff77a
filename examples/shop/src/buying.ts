/** The buyers of a bounded run, and what they were told. */
import { runWithContext, sleep, traceWork } from '@settee/kit'
import { codeOf } from './errors.ts'
import type { Harm, Target } from './harm.ts'
import type { Gaps } from './nodes/gaps.ts'
import { makePurchase, salePriceOf } from './purchases.ts'
import type { Check, Sale } from './sale.ts'
import type { Shop, Victim } from './shop.ts'
import { bar, type ProgressLine } from './terminal.ts'
import type { Bought } from './trace-audit.ts'

export interface BuyingOptions {
  readonly purchases: number
  readonly concurrency: number
  readonly seed: number
  /** The run is rejected with its reason when it aborts. */
  readonly signal: AbortSignal
}

export const wrongPrice = 'a wrong price'

/** The sale begins when this share of the purchases has begun: before anybody is killed. */
const saleShare = 0.2
/** While gaps are measured a purchase begins so often, in ms: a machine at its limit has its own. */
const paceMs = 60
/** So many purchases succeed before anybody is killed. */
const leastConfirmed = 8

export class Buying implements Target {
  readonly shop: Shop
  readonly signal: AbortSignal
  /** Number of purchases by what their caller was told: `ok` or an error code. */
  readonly outcomes = new Map<string, number>()
  readonly bought: Bought[] = []
  /** The orders whose caller was told `ok`. */
  readonly confirmed = new Set<string>()
  readonly killed: Victim[] = []
  readonly #sale: Sale
  readonly #options: BuyingOptions
  readonly #progress: ProgressLine
  #doneCount = 0
  #nextDone = Promise.withResolvers<void>()
  #price: Promise<Check> | undefined
  #burst: Promise<Check> | undefined

  constructor(shop: Shop, sale: Sale, options: BuyingOptions, progress: ProgressLine) {
    this.shop = shop
    this.signal = options.signal
    this.#sale = sale
    this.#options = options
    this.#progress = progress
  }

  /** @param gaps with them it buys at a steady pace, and on until all harm is done. */
  async during(
    harming: Promise<Harm>,
    gaps: Gaps | undefined,
  ): Promise<{ harm: Harm; price: Check; burst: Check }> {
    const { purchases, concurrency } = this.#options
    let endNumber = gaps ? Infinity : purchases
    let nextNumber = 0
    let turn = Promise.resolve()
    const lane = async (): Promise<void> => {
      for (;;) {
        if (gaps) await (turn = turn.then(() => sleep(paceMs)))
        if (nextNumber >= endNumber) return
        await this.#buy(nextNumber++, gaps)
      }
    }
    harming.then(
      () => (endNumber = purchases),
      () => (endNumber = 0),
    )
    const [harm] = await Promise.all([harming, ...Array.from({ length: concurrency }, lane)])
    return { harm, price: await this.#price!, burst: await this.#burst! }
  }

  readonly whenThrough = async (share: number): Promise<void> => {
    const { purchases } = this.#options
    // On a slow machine the first ones time out, and after an early kill none would succeed.
    const isEarly = (): boolean =>
      this.#doneCount < (this.confirmed.size < leastConfirmed ? 1 : share) * purchases
    while (isEarly()) await this.#nextDone.promise
  }

  readonly kill = async (victim: Victim): Promise<void> => {
    this.signal.throwIfAborted()
    this.#progress.log(`  ✗ SIGKILL to ${victim} after ${this.#doneCount} purchases`)
    await this.shop.killAndRestart(victim)
    this.killed.push(victim)
    for (const one of this.bought) one.killed.push(victim)
    this.#progress.log(`  ✓ ${victim} is back`)
  }

  async #buy(number: number, gaps: Gaps | undefined): Promise<void> {
    const { shop, signal, outcomes } = this
    const { purchases, seed } = this.#options
    const purchase = makePurchase(number, seed)
    // Those under way may pay either price; who begins after the acknowledgement pays the new one.
    const isOnSale = number + 1 > saleShare * purchases
    if (isOnSale) {
      await (this.#price ??= this.#sale.begin())
      this.#burst ??= this.#sale.burst()
    }
    const saleAmount = salePriceOf(purchase.productId) * purchase.quantity
    const begunMs = performance.now()
    const span = shop.tracer.open('internal', 'buy', undefined)!
    this.bought.push({ orderId: purchase.orderId, traceId: span.traceId, killed: [] })
    const answer = runWithContext({ span }, () => shop.orders.purchase(purchase, { signal }))
    const outcome = await traceWork(span, answer).then(
      ({ amount }) => (isOnSale && amount !== saleAmount ? wrongPrice : 'ok'),
      codeOf,
    )
    signal.throwIfAborted()
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
    if (outcome === 'ok') {
      this.confirmed.add(purchase.orderId)
      gaps?.note(begunMs)
    }
    this.#doneCount++
    this.#progress.update(
      `buying   ${bar(this.#doneCount, Math.max(purchases, this.bought.length))}`,
    )
    this.#nextDone.resolve()
    this.#nextDone = Promise.withResolvers()
  }
}
