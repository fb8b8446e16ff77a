/** Detects `--data` folders that do not hold the complete state. */
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { bootError } from '@settee/boot/internal'
import { parseSegmentName } from '@settee/journal/internal'
import { serverError } from '../errors.ts'

/** The name of a marker file that exists in the `--data` folder while a restore is unfinished. */
export const markName = 'restoring'

/** The name of the marker of a finished restore. The first start removes it. */
export const restoredMarkName = 'restored'
/** The name of the file that exists while a repair is unfinished. */
export const repairMarkName = 'repairing'

export function refuseHalfRepaired(dir: string): void {
  if (!existsSync(join(dir, repairMarkName))) return
  const message = `a repair of ${dir} did not finish; run the same settee repair command again`
  throw serverError('SETTEE_BACKUP_HALF_RESTORED', message)
}

export function refuseHalfRestored(dir: string): void {
  if (!existsSync(join(dir, markName))) return
  const message = `a restore into ${dir} did not finish; run the same settee restore command again`
  throw serverError('SETTEE_BACKUP_HALF_RESTORED', message)
}

/**
 * Refuses to start if `--journal` was added or removed for an existing folder. The process would
 * otherwise ignore the existing journal and begin with empty state.
 */
export function refuseJournalMismatch(dir: string, isNode: boolean): void {
  const remedy = 'to move its state, use settee backup --offline and settee restore'
  const otherNames = isNode ? ['journal'] : ['witness', 'raft']
  if (otherNames.some((name) => existsSync(join(dir, name)))) {
    const problem = isNode
      ? 'has a journal of its own'
      : 'belongs to a cluster node, and needs the --journal of that cluster'
    throw bootError('SETTEE_BOOT_FORGOTTEN_STATE', `${dir} ${problem}; ${remedy}`)
  }
  if (!isNode || !hasLegacyJournal(dir)) return
  throw bootError(
    'SETTEE_BOOT_FORGOTTEN_STATE',
    `${join(dir, 'tx')} holds the transactions of release 0157875, which a node with --journal ` +
      `does not read; ${remedy}, or move that directory away if they have all ended`,
  )
}

/** Whether the folder has a coordinator journal of release 0157875 that has not been migrated. */
function hasLegacyJournal(dir: string): boolean {
  const legacyDir = join(dir, 'tx')
  if (!existsSync(legacyDir)) return false
  return readdirSync(legacyDir).some((name) => parseSegmentName(name) !== undefined)
}
