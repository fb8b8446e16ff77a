/** Puts the files of a folder aside after a move, so that no control plane serves them again. */
import path from 'node:path'
import type { AppContext } from '@settee/boot/internal'
import { nodeFiles } from '@settee/journal/internal'
import { isLogFile, labelName, repairName } from '../replication/replica-directory.ts'

/** The folder itself stays, because it is locked and may be a mount point. It is safe to interrupt. */
export async function retireFolder({ dataDir, clock, log }: AppContext): Promise<void> {
  const dir = path.resolve(dataDir!, 'mq')
  const names = await nodeFiles.list(dir)
  const aside = path.join(dir, `moved-${new Date(clock.now()).toISOString().replaceAll(':', '')}`)
  await nodeFiles.makeDir(aside)
  // Without these two, the remaining files do not count as a replica.
  const identity = [repairName, labelName].filter((name) => names.includes(name))
  // The segments go last, because the next start continues only if one is left.
  for (const name of [...identity, ...names.filter(isLogFile).toSorted().toReversed()])
    await nodeFiles.rename(path.join(dir, name), path.join(aside, name))
  await nodeFiles.syncDir(aside)
  await nodeFiles.syncDir(dir)
  log.info(`the queue is in the database; the former files of its folder are now in ${aside}`)
}
