/** Refuses a start without the folder that has the messages, unless that very loss is accepted. */
import { hash } from 'node:crypto'
import path from 'node:path'
import { bootError, type AppContext } from '@settee/boot/internal'
import type { InSyncSet } from './core/in-sync-set.ts'

/** Whether no other node can have a replica. */
export function isSingleNode({ settings }: AppContext): boolean {
  return settings.values['cluster.single'] === true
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

export function isLossAccepted(ctx: AppContext, recorded: InSyncSet): boolean {
  return ctx.settings.values['mq.accept-loss'] === nameLoss(ctx, recorded)
}

export function logAcceptedLoss(ctx: AppContext): void {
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
    : 'Start a node that has them'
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
