/** Each journal counts its own losses of commits, so an operator accepts them by partition. */
import { isSetteeError } from '@settee/kit/internal'
import { epochJumpAfterLoss } from '../server/engine/sql-engine.ts'

/**
 * Returns 0 if no loss of the partition is accepted.
 *
 * @param accepted the value of `--partition.accept-loss`, such as `3=1,5=2`.
 */
export function findAcceptedLoss(accepted: string, partition: number): number {
  const entry = accepted.split(',').findLast((one) => one.startsWith(`${partition}=`))
  return Number(entry?.split('=')[1] ?? 0)
}

/** Returns a number that rises with each accepted loss, from an epoch of the journal. */
export function countLosses(epoch: number): number {
  return Math.floor(epoch / epochJumpAfterLoss)
}

/** Makes an error about lost commits name the flag for this partition. Returns the same error. */
export function nameLossFlag(error: unknown, partition: number): unknown {
  if (partition > 0 && isSetteeError(error, 'SETTEE_CLUSTER_COMMITS_LOST')) {
    const flag = `--partition.accept-loss ${partition}=`
    error.message = error.message.replace('--cluster.accept-loss ', flag)
  }
  return error
}
