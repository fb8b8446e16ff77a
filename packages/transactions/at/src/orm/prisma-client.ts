/** A Prisma client in global transactions. */
import { bindPrismaClient } from '@settee/drivers/internal'

/**
 * Makes a client of Prisma 7 send each query in the global transaction of the code that awaits it.
 * By itself, Prisma sends the queries of concurrent requests in the async context of the first.
 * A transaction in which this client has built a write that was never awaited rolls back.
 *
 * ```ts
 * const pool = at(tx, new pg.Pool({ database: 'shop' })) // or xa(…)
 * pool.on('error', (error) => console.warn(error.message))
 * const prisma = atPrisma(new PrismaClient({ adapter: new PrismaPg(pool) }))
 * ```
 *
 * Returns the same client, modified in place. It may be called before or after `$extends`.
 *
 * @throws SETTEE_DRIVER_UNSUPPORTED for a release of Prisma that is not supported.
 * @throws SETTEE_TX_BAD_OPTION for anything but a Prisma client, and if `PrismaPg` was given no pool.
 */
export function atPrisma<Client extends { readonly $transaction: unknown }>(
  client: Client,
): Client {
  bindPrismaClient(client)
  return client
}
