/**
 * What is changed while the shop runs, and the proof of each: a sale begins, a crowd asks for the hot
 * product, and a wrong rule is rolled out. Crowd and rollout only ask for prices, and move no money.
 */
import type { ApplicationView } from '@settee/config/api'
import { sleep } from '@settee/kit'
import released from '../deploy/settings/stock.json' with { type: 'json' }
import { changeSettings, showSettings } from './call-api.ts'
import type { ServiceName } from './contracts.ts'
import { serviceNames } from './databases.ts'
import { codeOf } from './errors.ts'
import { salePriceOf } from './purchases.ts'
import type { Shop } from './shop.ts'

export type Check = readonly [name: string, value: string, holds: boolean]

export interface Verdict {
  readonly checks: readonly Check[]
  /** For the JSON line. */
  readonly counts: Readonly<Record<string, number>>
}

export const refused = 'SETTEE_GUARD_REFUSED'

const hot = released['guard.param-flow'][0]!.paramFlowItemList[0]!
const otherProduct = 'product-1'
const crowdSize = 60
const waitLimitMs = 90_000
const pollMs = 50

/** The stock lowers its prices; the others watch for a rush. */
const watchRush = { 'guard.system': [{ maxThread: 1000, monitor: true }] }
const saleValues = { stock: { 'shop.sale': true }, order: watchRush, account: watchRush }

export class Sale {
  readonly #shop: Shop
  readonly #signal: AbortSignal
  readonly #versions = new Map<ServiceName, number>()

  constructor(shop: Shop, signal: AbortSignal) {
    this.#shop = shop
    this.#signal = signal
  }

  /** Resolves when all instances have acknowledged it. */
  async begin(): Promise<Check> {
    const before = await this.#firstQuote()
    await Promise.all(
      serviceNames.map(async (name) => {
        await this.#until(name, isAcknowledged)
        const request = { values: saleValues[name], why: 'the sale begins' }
        const { version } = await changeSettings(this.#shop.httpUrl, `${name}/set`, request)
        this.#versions.set(name, version)
        await this.#until(name, isAcknowledged)
      }),
    )
    const after = await this.#quote(otherProduct)
    const holds = after === salePriceOf(otherProduct) && Number(before) > after
    return ['price switched while buying', `from ${before} to ${after}`, holds]
  }

  /** The minute of the limit is longer than a call may take, so the count is exact on any machine. */
  async burst(): Promise<Check> {
    const pairs = await Promise.all(
      Array.from({ length: crowdSize }, () =>
        Promise.all([this.#quote(hot.object), this.#quote(otherProduct)]),
      ),
    )
    const refusedCount = pairs.filter(([answer]) => answer === refused).length
    const servedCount = pairs.filter(([, other]) => typeof other === 'number').length
    return [
      'burst on the hot product',
      `${refusedCount} of ${crowdSize} refused; ${servedCount} of ${crowdSize} others served`,
      refusedCount === crowdSize - hot.count && servedCount === crowdSize,
    ]
  }

  /** Instances that have the version of the sale, whoever was killed since. */
  async countApplied(): Promise<number> {
    let count = 0
    for (const [name, version] of this.#versions) {
      const { instances } = await this.#until(name, isAcknowledged)
      count += instances.filter((one) => one.state === 'applied' && one.version === version).length
    }
    return count
  }

  /** A rule that is well-formed and refuses everybody: only the health gate can find that out. */
  async rollOutHarm(): Promise<Check> {
    const askMany = () => Promise.all(Array.from({ length: 10 }, () => this.#quote(otherProduct)))
    await this.#until('stock', isAcknowledged)
    // The gate compares with the time before, in which every call may have met a kill.
    await askMany()
    await changeSettings(this.#shop.httpUrl, 'stock/rollout', {
      values: { 'guard.flow': [{ resource: 'product', count: 0 }] },
      why: 'a slip of the pen',
      holdMs: waitLimitMs,
    })
    const { rollout } = await this.#until('stock', async (view) => {
      await askMany()
      return !view.isRollingOut && isAcknowledged(view)
    })
    const { state, reason } = rollout!
    const price = await this.#quote(otherProduct)
    const holds =
      state === 'takenBack' &&
      reason.startsWith('errors rose') &&
      price === salePriceOf(otherProduct)
    return ['bad rollout took itself back', holds ? reason : `${state}; ${reason}; ${price}`, holds]
  }

  /** The first call must also find and connect to the service, which may outlast it on a busy machine. */
  async #firstQuote(): Promise<number | string> {
    const endMs = performance.now() + waitLimitMs
    for (;;) {
      this.#signal.throwIfAborted()
      const answer = await this.#quote(otherProduct)
      if (typeof answer === 'number' || performance.now() > endMs) return answer
      await sleep(pollMs)
    }
  }

  /** The price, or the code of an error. */
  #quote(productId: string): Promise<number | string> {
    const answer = this.#shop.stock.quote({ productId }, { signal: this.#signal })
    return answer.then(({ price }) => price, codeOf)
  }

  /** What was seen last, also when it never held. */
  async #until(
    name: ServiceName,
    holds: (view: ApplicationView) => boolean | Promise<boolean>,
  ): Promise<ApplicationView> {
    const endMs = performance.now() + waitLimitMs
    for (;;) {
      this.#signal.throwIfAborted()
      const answer = showSettings(this.#shop.httpUrl, name)
      if (performance.now() > endMs) return answer
      // A service may be ready before the control plane has heard of it.
      const view = await answer.catch(() => undefined)
      if (view !== undefined && (await holds(view))) return view
      await sleep(pollMs)
    }
  }
}

function isAcknowledged({ instanceCount, appliedCount }: ApplicationView): boolean {
  return instanceCount > 0 && appliedCount === instanceCount
}
