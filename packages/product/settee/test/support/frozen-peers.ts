/** The code that both processes of `frozen-peers.test.ts` share. */
import { defineContract, method, type Contract, type Method } from '@settee/rpc'
import { until } from '@settee/test-support/until'

export interface Order {
  readonly id: number
  readonly items: readonly { readonly sku: string; readonly count: number }[]
}

export const storeContract: Contract<{
  readonly put: Method<Order, boolean>
  readonly page: Method<number, string>
}> = defineContract('test.Store', {
  put: method<Order, boolean>({ timeoutMs: 60_000 }),
  page: method<number, string>({ timeoutMs: 60_000 }),
})

export function createOrder(id: number): Order {
  return { id, items: [1, 2, 3].map((count) => ({ sku: `article-${id}-${count}`, count })) }
}

/** The service whose providers change during the test, and the provider that is added last. */
export const watchedService = 'test.Watched'
export const newestProvider = '127.0.0.1:65535'

/**
 * Retries `call` until it succeeds, because the first attempts may use a connection that the peer
 * has closed.
 */
export async function untilDone(call: () => Promise<unknown>): Promise<void> {
  await until(() => call().then(() => true), {
    what: String(call),
    intervalMs: 0,
    timeoutMs: Infinity,
    retriesErrors: true,
  })
}
