/** Asks for the invoices of some confirmed orders, as their buyers would. */
import { setMaxListeners } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { isSetteeError } from '@settee/kit'
import type { CheckResults } from './checks.ts'
import { sellerOf, type Purchase } from './contracts.ts'
import { codeOf } from './errors.ts'
import { auditInvoices, type AskedInvoice } from './invoices-audit.ts'
import { bookClosed, invoiceBook, issueInvoice } from './services/invoices.ts'
import type { Shop } from './shop.ts'

/** The buyer of one of this many confirmed orders wants an invoice. */
const invoicePeriod = 4
/** How long `close` waits for the open requests and for the ends of the books, in ms. */
const closeLimitMs = 120_000
const retryPauseMs = 500

export class Invoices {
  readonly #shop: Shop
  readonly #expiry = new AbortController()
  readonly #signal: AbortSignal
  readonly #asked: Promise<AskedInvoice>[] = []
  #closed: Promise<CheckResults> | undefined
  #orderCount = 0

  constructor(shop: Shop, signal: AbortSignal) {
    this.#shop = shop
    this.#signal = AbortSignal.any([signal, this.#expiry.signal])
    setMaxListeners(0, this.#signal)
  }

  /** Call it for each confirmed order. */
  consider({ orderId, productId }: Purchase): void {
    if (this.#closed !== undefined || this.#orderCount++ % invoicePeriod !== 0) return
    this.#asked.push(this.#ask(`seller-${sellerOf(productId)}`, orderId))
  }

  /** Waits for the open requests, closes the books and audits them. Later orders get no invoice. */
  close(): Promise<CheckResults> {
    return (this.#closed ??= this.#close())
  }

  /** Each buyer asks twice, as if the first answer had been lost. */
  async #ask(seller: string, orderId: string): Promise<AskedInvoice> {
    const options = { requestId: orderId, orStart: { input: 0 }, signal: this.#signal }
    const ask = () =>
      this.#shop.workflows.request(invoiceBook, seller, issueInvoice, { orderId }, options)
    return { seller, orderId, answers: [await this.#insist(ask), await this.#insist(ask)] }
  }

  async #close(): Promise<CheckResults> {
    using _timer = setTimeout(() => this.#expiry.abort(), closeLimitMs)
    const { workflows, taxOffice } = this.#shop
    const asked = await Promise.all(this.#asked)
    const ends = Array.from(new Set(asked.map(({ seller }) => seller)), async (seller) => {
      await this.#insist(() =>
        workflows.signal(invoiceBook, seller, bookClosed, undefined, { signalId: 'closed' }),
      )
      return [
        seller,
        await this.#insist(() => workflows.result(invoiceBook, seller, { signal: this.#signal })),
      ] as const
    })
    return auditInvoices(asked, new Map(await Promise.all(ends)), taxOffice)
  }

  /** Repeats a call that fails during a kill. */
  async #insist<Value>(call: () => Promise<Value>): Promise<Value | { readonly code: string }> {
    for (;;) {
      try {
        return await call()
      } catch (error) {
        if (this.#signal.aborted || !isSetteeError(error) || !error.retryable)
          return { code: codeOf(error) }
        await pause(retryPauseMs, undefined, { ref: false })
      }
    }
  }
}
