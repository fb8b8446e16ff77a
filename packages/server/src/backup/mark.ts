/** A file in the folder of `--data`, from the first write of a restore to its last. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { serverError } from '../errors.ts'

export const markName = 'restoring'

export function refuseHalfRestored(dir: string): void {
  if (!existsSync(join(dir, markName))) return
  const why = `a restore into ${dir} has not ended; run the same settee restore again`
  throw serverError('SETTEE_BACKUP_HALF_RESTORED', why)
}
