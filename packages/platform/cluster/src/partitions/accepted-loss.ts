/** Each journal counts its own losses of commits, so an operator accepts them by partition. */
import { isSetteeError } from '@settee/kit/internal'
import type { Databases } from '../server/database/databases.ts'
import type { DatabaseOwner } from '../server/database/owner.ts'
import { epochJumpAfterLoss, openPooledEngine } from '../server/engine/sql-engine.ts'
import { locateJournals } from './addresses.ts'

const maxPartitions = 64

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

/**
 * Adds the flag for the partitions to an error about lost commits of the main journal, so that one
 * restart suffices. It names all partitions, because only some nodes can detect the loss of each.
 * Never rejects.
 *
 * @param others the value of `--partition.journals`.
 */
export async function nameAllLossFlags(
  error: Error,
  databases: Databases,
  mainUrl: string,
  others: string,
): Promise<void> {
  const entries = await listNextLosses(databases, mainUrl, others).catch(() => [])
  if (entries.length === 0) return
  const flag = `--partition.accept-loss ${entries.join(',')}`
  error.message = error.message.replace(/--cluster\.accept-loss \d+/, `$& ${flag}`)
}

/** Leaves out the partitions whose database cannot be read. */
async function listNextLosses(databases: Databases, mainUrl: string, others: string) {
  const urlOf = locateJournals(mainUrl, others)
  const lists = new Map<DatabaseOwner, ReadonlyMap<string, string> | undefined>()
  const entries: string[] = []
  for (let partition = 1; partition < maxPartitions; partition++) {
    const place = databases.locate(urlOf(partition))
    const { owner, name } = place
    if (!lists.has(owner)) lists.set(owner, await owner.listJournals().catch(() => undefined))
    if (!lists.get(owner)?.has(name)) continue
    const { history } = await (await openPooledEngine(place, 'log', undefined)).readLease(0)
    entries.push(`${partition}=${history + 1}`)
  }
  return entries
}

/** Makes an error about lost commits name the flag for this partition. Returns the same error. */
export function nameLossFlag(error: unknown, partition: number): unknown {
  if (partition > 0 && isSetteeError(error, 'SETTEE_CLUSTER_COMMITS_LOST')) {
    const flag = `--partition.accept-loss ${partition}=`
    error.message = error.message.replace('--cluster.accept-loss ', flag)
  }
  return error
}
