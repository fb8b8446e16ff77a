/** What the services of the shop offer each other. Amounts of money are in cents. */
import { defineContract, method, topic } from 'settee'

/** Who takes part in the transaction of a purchase. */
export type ServiceName = 'order' | 'stock' | 'account'
export type DatabaseName = ServiceName | 'shipping'

/** What was bought, and who hears of it. */
export const orders = topic<{ orderId: string; userId: string; sellerId: number; amount: number }>(
  'orders',
)
export const consumerNames = ['shipping', 'mail'] as const

export const sellerCount = 20

/** Who gets the money for a product, from 0: the number in its name tells. */
export function sellerOf(productId: string): number {
  return Number(productId.split('-')[1]) % sellerCount
}

export interface Purchase {
  /** Chosen by the buyer, so that asking twice buys once. */
  readonly orderId: string
  readonly userId: string
  readonly productId: string
  readonly quantity: number
  /** How long the account service takes, in ms: lets a purchase run into its timeout. */
  readonly paymentDelayMs: number
}

export interface Deduction {
  readonly orderId: string
  readonly productId: string
  readonly quantity: number
}

export interface Debit {
  readonly orderId: string
  readonly userId: string
  readonly amount: number
  readonly delayMs: number
}

export const orderContract = defineContract('shop.OrderService', {
  purchase: method<Purchase, { amount: number }>({ timeoutMs: 30_000 }),
})

export const stockContract = defineContract('shop.StockService', {
  quote: method<{ productId: string }, { price: number }>({ timeoutMs: 30_000 }),
  deduct: method<Deduction, { price: number }>({ timeoutMs: 10_000 }),
})

export const accountContract = defineContract('shop.AccountService', {
  debit: method<Debit, { balance: number }>({ timeoutMs: 10_000 }),
})
