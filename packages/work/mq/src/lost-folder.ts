/** Refuses a start without the folder that has the messages, unless that very loss is accepted. */
import { hash } from 'node:crypto'
import path from 'node:path'
import { bootError, type AppContext } from '@settee/boot/internal'
import { sleep } from '@settee/kit/internal'
import { inSyncSetFor, type InSyncSet } from './core/in-sync-set.ts'
import type { InSyncSetMachine } from './replication/in-sync-set-machine.ts'
import type { LocalReplica } from './replication/local-replica.ts'

const pollMs = 25
/** A node without the messages claims the lease of a dead leader after two periods. */
const maxWaitLeases = 4

/** Changes when the journal is restored from a backup. */
export function clusterIdOf({ cluster }: AppContext): string {
  return hash('sha256', `mq ${cluster!.secret.reveal()}`).slice(0, 16)
}

/** Whether no other node can have a replica. */
export function isSingleNode({ settings }: AppContext): boolean {
  return settings.values['cluster.single'] === true
}

/**
 * Call it when the journal has been read.
 * @throws SETTEE_BOOT_FORGOTTEN_STATE if the queue would wait for a node that cannot exist.
 */
export async function refuseLostFolder(
  ctx: AppContext,
  folders: InSyncSetMachine,
  replica: LocalReplica,
): Promise<void> {
  const { known } = replica.directory
  // After a restore without messages, no folder is missing, and an operator decides.
  if (!replica.isBehind || !folders.recorded || known === undefined || folders.isLeftOut) return
  const hasLog = known.lastSegment > 0
  const isLost =
    isSingleNode(ctx) || (!hasLog && hadOnlyReplica(ctx, folders) && (await isAlone(ctx)))
  if (isLost && replica.isBehind && !mayAbandon(ctx, folders.recorded, hasLog))
    throw lostFolderError(ctx, folders.recorded, hasLog)
}

/** Whether the queue has never had a replica except on this node, not even an outdated one. */
function hadOnlyReplica(ctx: AppContext, { recorded, wasReplicated }: InSyncSetMachine): boolean {
  const { self, database } = ctx.cluster!
  const [member] = inSyncSetFor(clusterIdOf(ctx), recorded).members
  // The other members of a Raft journal may need this node's vote.
  if (member === undefined || wasReplicated || /^raft:.*,/.test(database)) return false
  // An embedded instance has no lasting address.
  return member.address === self.address || ctx.settings.values['instances'] === 'replicas'
}

/** Waits until it is clear whether the holder of the lease is alive. */
async function isAlone({ cluster, clock, settings, startup }: AppContext): Promise<boolean> {
  const untilMs = clock.monotonic() + maxWaitLeases * (settings.values['cluster.lease'] as number)
  while (!cluster!.peers.some(({ isReachable }) => isReachable)) {
    if (cluster!.leader === undefined || cluster!.epoch > 0) return true
    if (clock.monotonic() >= untilMs || startup.signal.aborted) break
    await sleep(pollMs, clock)
  }
  return false
}

/**
 * The name stays the same while no queue runs. Accepting the loss replaces the in-sync set, and a
 * restore replaces the secret, so a flag that is left in a deployment accepts no later loss.
 */
function nameLoss({ cluster }: AppContext, { history, members, index }: InSyncSet): string {
  const replicas = members.map(({ id, address }) => [id, address])
  const text = JSON.stringify(['mq loss', cluster!.secret.reveal(), history, replicas, index])
  return `loss-${hash('sha256', text).slice(0, 10)}`
}

function isLossAccepted(ctx: AppContext, recorded: InSyncSet): boolean {
  return ctx.settings.values['mq.accept-loss'] === nameLoss(ctx, recorded)
}

/**
 * Whether the queue may continue without the recorded replicas.
 * @param hasLog whether the folder has the log of some queue.
 */
export function mayAbandon(ctx: AppContext, recorded: InSyncSet, hasLog: boolean): boolean {
  const { isUnused = false } = inSyncSetFor(clusterIdOf(ctx), recorded)
  return (isUnused && isSingleNode(ctx) && !hasLog) || isLossAccepted(ctx, recorded)
}

export function logAcceptedLoss(ctx: AppContext, recorded: InSyncSet): void {
  if (!isLossAccepted(ctx, recorded)) return
  ctx.log.warn(
    `the queue continues without the messages that ${folderOf(ctx)} lacks; you can remove --mq.accept-loss now`,
  )
}

/** @param hasLog whether the folder has the log of some queue. */
export function lostFolderError(ctx: AppContext, recorded: InSyncSet, hasLog: boolean): Error {
  const { values } = ctx.settings
  const [folder, loss] = [folderOf(ctx), nameLoss(ctx, recorded)]
  const state = hasLog ? "has an outdated replica or another queue's files" : 'is missing or empty'
  const restore = isSingleNode(ctx)
    ? 'Restore that folder, or set --data to the data folder that has them'
    : 'Restore that folder, or first start any other node that has a replica, even an outdated one'
  const move =
    values['mq.store'] === 'database'
      ? '; leave out --mq.store database until you have run `settee mq move`'
      : ''
  const earlier = values['mq.accept-loss'] === '' ? '' : ' (the given value names another loss)'
  const keep =
    move === '' && !hasLog && !ctx.cluster!.database.startsWith('raft:')
      ? '. Without a persistent disk, also add --mq.store database'
      : ''
  return bootError(
    'SETTEE_BOOT_FORGOTTEN_STATE',
    `the queue's messages are in a folder, but ${folder} ${state}. ${restore}${move}. ` +
      `If they are gone for good, start with --mq.accept-loss ${loss} to continue without them${earlier}${keep}`,
    { details: { folder, loss } },
  )
}

function folderOf({ dataDir }: AppContext): string {
  return dataDir === null ? 'the folder mq of --data' : path.resolve(dataDir, 'mq')
}
