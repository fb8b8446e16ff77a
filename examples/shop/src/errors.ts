/** How a purchase can fail for a reason of the shop itself. The codes travel with the calls. */
import { defineErrors, isSetteeError, type ErrorFactory } from '@settee/kit'

export const shopErrors = {
  SHOP_OUT_OF_STOCK: { retryable: false, summary: 'Fewer pieces are left than were ordered.' },
  SHOP_BAD_DATABASE: { retryable: false, summary: 'The database cannot be used.' },
  SHOP_NOT_ENOUGH_MONEY: { retryable: false, summary: 'The balance does not cover the amount.' },
  SHOP_REFUSED: { retryable: false, summary: 'The bank or the couriers have said no.' },
  SHOP_NO_ANSWER: { retryable: false, summary: 'Nobody knows what bank or couriers have done.' },
  SHOP_NOT_SETTLED: { retryable: false, summary: 'The job that pays the sellers is stuck.' },
  SHOP_NOT_RECOVERED: { retryable: false, summary: 'The nodes have not got over a fault.' },
} as const

export const shopError: ErrorFactory<keyof typeof shopErrors> = defineErrors(shopErrors)

/** What a caller was told. */
export function codeOf(error: unknown): string {
  return isSetteeError(error) ? error.code : 'unknown error'
}
