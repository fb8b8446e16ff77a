/** Runs `settee backup`, which reads its file back and verifies the rows of all evicted work. */
import { execFile } from 'node:child_process'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { messageOf } from '@settee/kit'
import type { Check } from '../checks.ts'
import { setteeScript, type ControlPlane } from '../control-plane.ts'
import { environmentWithoutSettee, nodeOptions } from '../processes.ts'

/** @param waitingCount the number of evicted workflows that the backup must contain. */
export async function checkBackup(
  plane: ControlPlane,
  waitingCount: number,
  signal: AbortSignal,
): Promise<Check> {
  const name = 'backup after the failover'
  await using folder = await mkdtempDisposable(join(tmpdir(), 'settee-shop-backup-'))
  const command = ['backup', join(folder.path, 'backup'), '--json', '--timeout=2m']
  try {
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [...nodeOptions, setteeScript, ...command],
      { env: { ...environmentWithoutSettee(), ...plane.env }, signal },
    )
    const { evictedCount = 0, partitionCount = 1 } = JSON.parse(stdout) as Record<string, number>
    const isComplete = evictedCount >= waitingCount && partitionCount === plane.partitionCount
    return [name, `intact, with ${evictedCount} evicted firings`, isComplete]
  } catch (error) {
    signal.throwIfAborted()
    return [name, (error as { stderr?: string }).stderr?.trim() || messageOf(error), false]
  }
}
