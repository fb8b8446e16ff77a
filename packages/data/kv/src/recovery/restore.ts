/** Writes a backup into an empty folder, whose node is the only member of a new history. */
import {
  parseClusterId,
  useFolder,
  type RaftNodeOptions,
  type RewritableFolder,
} from '@settee/raft/internal'
import { badRequest } from '../errors.ts'
import { openBackupFile } from './backup-file.ts'
import { writeHistory, type HistoryOptions, type NewHistory } from './rewrite.ts'

/** @param node the options with which the node is started afterwards. */
export async function restoreKvStore(
  file: string,
  node: RaftNodeOptions,
  options: HistoryOptions = {},
): Promise<NewHistory> {
  await using backup = await openBackupFile(file)
  options.onProgress?.(`verified ${file}, taken at ${new Date(backup.takenAtMs).toISOString()}`)
  return await useFolder(node, async (folder) => {
    if (!(await isReplaceable(folder, backup.clusterId))) {
      throw badRequest(
        `${node.dir} holds data, so nothing was changed; restore into an empty folder`,
      )
    }
    return writeHistory(folder, 'restoring', backup, { clock: node.clock, ...options })
  })
}

/** Whether the folder is empty, or holds a restore of this store with which no node has started. */
async function isReplaceable(folder: RewritableFolder, clusterId: string): Promise<boolean> {
  if (folder.clusterId === '') return folder.groups.length === 0
  const { origin, history } = parseClusterId(folder.clusterId)
  if (origin !== parseClusterId(clusterId).origin) return false
  if (folder.state !== undefined) return folder.state === 'restoring'
  return history > 0 && (await folder.describe()).term === 1
}
