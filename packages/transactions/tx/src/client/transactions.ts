/** The transaction client that all modules of an application share. */
import { checkContext, type AppContext, type InternalModuleInstance } from '@settee/boot/internal'
import { isServiceToken, onNewToken } from '@settee/kit/internal'
import { proofAudience } from '../protocol/proof.ts'
import { createTx, type OwnAccess, type SeataTx, type Tx, type TxOptions } from './tx.ts'

const sharedKey = Symbol.for('settee.transactions')

/**
 * Returns the application's shared client for global transactions.
 *
 * ```ts
 * serve(orderContract, fromContext((ctx) => {
 *   const tx = transactions(ctx)
 *   const pool = at(tx, new pg.Pool({ database: 'orders' }))
 *   pool.on('error', (error) => console.warn(error.message))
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
  checkContext('transactions()', ctx)
  return ctx.share(sharedKey, () => {
    const { identity, clock, random, tracer, meter, log, controlPlane } = ctx
    const access: OwnAccess = {
      proofFor: (audience) => ctx.access.proofFor(audience) ?? findOwnToken(ctx),
      onNewToken: (listener) => onNewIdentity(ctx, listener),
    }
    const value = createTx({
      ...options,
      applicationId: identity.name,
      address: controlPlane.addressOf('tx'),
      access,
      clock,
      random,
      tracer,
      meter,
      log: log.component('tx'),
    }) as SeataTx
    const instance: InternalModuleInstance = {
      stop: () => value.close(),
      pausing: {
        stage: 'transactions',
        pause: (limitMs) => value.pause(limitMs),
        resume: () => value.resume(),
      },
    }
    return { value, instance }
  })
}

/**
 * A process without the module `access` makes no proofs. It sends its token, as it does to the other
 * ports of the control plane, so that it has the same name at all of them.
 */
function findOwnToken({ token }: AppContext): string | undefined {
  return isServiceToken(token.reveal()) ? token.reveal() : undefined
}

/** Less than the time for which a proof is accepted after it has been replaced, in ms. */
const proofCheckMs = 60_000

/**
 * Also calls `listener` for each new proof, because a follower repeats the client's last
 * registration to each new leader, which refuses a proof that has expired.
 */
function onNewIdentity({ token, access, clock }: AppContext, listener: () => void): () => void {
  const stopFollowingToken = onNewToken(token, listener)
  let proof = access.proofFor(proofAudience)
  if (proof === undefined) return stopFollowingToken
  const check = (): void => {
    timer = clock.after(proofCheckMs, check)
    if (proof === access.proofFor(proofAudience)) return
    proof = access.proofFor(proofAudience)
    listener()
  }
  let timer = clock.after(proofCheckMs, check)
  return () => {
    timer.cancel()
    stopFollowingToken()
  }
}
