/** The RPC contracts and the topic of the shop's services. Amounts of money are in cents. */
import { defineContract, method, topic } from 'settee'
import { java, javaMethod } from 'settee/rpc/java'

/** The services that take part in the global transaction of a purchase. */
export type ServiceName = 'order' | 'stock' | 'account'
export type DatabaseName = ServiceName | 'shipping'

/** The topic that announces each committed order to the consumers below. */
export const orders = topic<{ orderId: string; userId: string; sellerId: number; amount: number }>(
  'orders',
)
export const consumerNames = ['shipping', 'mail'] as const

export const sellerCount = 20

/** Returns the id of a product's seller, from 0, derived from the number in the product id. */
export function sellerOf(productId: string): number {
  return Number(productId.split('-')[1]) % sellerCount
}

export interface Purchase {
  /** Chosen by the buyer, so that a repeated request cannot buy twice. */
  readonly orderId: string
  readonly userId: string
  readonly productId: string
  readonly quantity: number
  /** A saved cart, which the purchase removes. */
  readonly cartId?: string | undefined
  /** An artificial delay in the account service, in ms, to make a purchase time out. */
  readonly paymentDelayMs: number
}

export interface Deduction {
  readonly orderId: string
  readonly productId: string
  readonly quantity: number
  readonly cartId?: string | undefined
}

export interface Debit {
  readonly orderId: string
  readonly userId: string
  readonly amount: number
  readonly delayMs: number
}

export const orderContract = defineContract('shop.OrderService', {
  purchase: method<Purchase, { amount: number }>({ timeoutMs: 30_000 }),
  announceReturn: method<{ orderId: string }, { itemCount: number }>({ timeoutMs: 30_000 }),
})

export const stockContract = defineContract('shop.StockService', {
  quote: method<{ productId: string }, { price: number }>({ timeoutMs: 30_000 }),
  deduct: method<Deduction, { price: number }>({ timeoutMs: 10_000 }),
  /** A negative quantity takes a returned item out of the stock again. */
  restock: method<Deduction, void>({ timeoutMs: 10_000 }),
})

/**
 * It has Java types, so that `--java` can replace its provider. Both methods return the new
 * balance. A negative amount takes a refund back.
 */
export const accountContract = defineContract('shop.AccountService', {
  debit: javaMethod({
    parameters: { orderId: java.string, userId: java.string, amount: java.int, delayMs: java.int },
    returns: java.int,
    timeoutMs: 10_000,
  }),
  refund: javaMethod({
    parameters: { orderId: java.string, userId: java.string, amount: java.int },
    returns: java.int,
    timeoutMs: 10_000,
  }),
})
