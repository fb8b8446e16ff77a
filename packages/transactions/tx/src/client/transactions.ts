/** The transaction client that all modules of an application share. */
import type { AppContext } from '@settee/boot/internal'
import { isServiceToken, onNewToken } from '@settee/kit/internal'
import { createTx, type Tx, type TxOptions } from './tx.ts'

const sharedKey = Symbol.for('settee.transactions')

/**
 * Returns the application's shared client for global transactions.
 *
 * ```ts
 * serve(orderContract, fromContext((ctx) => {
 *   const tx = transactions(ctx)
 *   const pool = at(tx, new pg.Pool({ database: 'orders' }))
 *   return { place: (order) => tx.run({ name: 'purchase' }, () => …) }
 * }))
 * ```
 *
 * @param options used only by the first call.
 */
export function transactions(
  ctx: AppContext,
  options: Omit<
    TxOptions,
    'applicationId' | 'address' | 'clock' | 'random' | 'tracer' | 'meter' | 'log'
  > = {},
): Tx {
  return ctx.share(sharedKey, () => {
    const { identity, clock, random, tracer, meter, log, controlPlane } = ctx
    const value = createTx({
      ...options,
      applicationId: identity.name,
      address: controlPlane.addressOf('tx'),
      access: {
        proofFor: (audience) => ctx.access.proofFor(audience) ?? findOwnToken(ctx),
        onNewToken: (listener) => onNewToken(ctx.token, listener),
      },
      clock,
      random,
      tracer,
      meter,
      log: log.component('tx'),
    })
    return { value, instance: { stop: () => value.close() } }
  })
}

/**
 * A process without the module `access` makes no proofs. It sends its token, as it does to the other
 * ports of the control plane, so that it has the same name at all of them.
 */
function findOwnToken({ token }: AppContext): string | undefined {
  return isServiceToken(token.reveal()) ? token.reveal() : undefined
}
