/** Folders of `--data` that must not be taken for all the state that there is. */
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { bootError } from '@settee/boot'
import { parseSegmentName } from '@settee/journal'
import { serverError } from '../errors.ts'

/** A file in the folder of `--data`, from the first write of a restore to its last. */
export const markName = 'restoring'

export function refuseHalfRestored(dir: string): void {
  if (!existsSync(join(dir, markName))) return
  const why = `a restore into ${dir} has not ended; run the same settee restore again`
  throw serverError('SETTEE_BACKUP_HALF_RESTORED', why)
}

/** Who only adds or drops `--journal` would begin with nothing, beside all that was decided. */
export function refuseOtherKind(dir: string, isNode: boolean): void {
  const remedy = 'to move its state, take settee backup --offline and settee restore'
  if (existsSync(join(dir, isNode ? 'journal' : 'witness'))) {
    const whose = isNode ? 'has a journal of its own' : 'is of a node, and needs its --journal'
    throw bootError('SETTEE_BOOT_FORGOTTEN_STATE', `${dir} ${whose}; ${remedy}`)
  }
  if (!isNode || !hasLegacyJournal(dir)) return
  throw bootError(
    'SETTEE_BOOT_FORGOTTEN_STATE',
    `${join(dir, 'tx')} holds the transactions of release 0157875, which a node with --journal ` +
      `does not read; ${remedy}, or move that directory away if they have all ended`,
  )
}

/** Whether the coordinator's journal of release 0157875 is there and has not been migrated. */
function hasLegacyJournal(dir: string): boolean {
  const legacyDir = join(dir, 'tx')
  if (!existsSync(legacyDir)) return false
  return readdirSync(legacyDir).some((name) => parseSegmentName(name) !== undefined)
}
