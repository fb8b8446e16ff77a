/** The commands `settee kv backup`, `restore` and `recover`. They print progress to standard error. */
import { openAdmission } from '@settee/boot/internal'
import { formatBytes, print, printError, printJson, usageError } from '@settee/boot/internal/cli'
import { readToken } from '@settee/boot/internal/token-files'
import { isSetteeError, messageOf, several, systemClock } from '@settee/kit/internal'
import type { Config, Logger } from '@settee/kit/internal'
import { readFolderOwner } from '@settee/raft/internal'
import { withToken } from '../admin/reports.ts'
import { openRouter } from '../client/client.ts'
import { backUpFolder, backUpStore, type BackupSummary } from '../recovery/backup.ts'
import { readFolder, recoverKvStore, useStoreFolder } from '../recovery/recover.ts'
import { restoreKvStore } from '../recovery/restore.ts'
import { checkSource, type NewHistory, type SourceSummary } from '../recovery/rewrite.ts'
import { readNodeFlags } from './node-flags.ts'
import { nameFlags } from '../options.ts'
import type { backupOptions, recoverOptions, restoreOptions } from '../options.ts'

const onProgress = (message: string): void => printError(message)
const report = (message: unknown): void => printError(nameFlags(messageOf(message)))
const log: Logger = { debug() {}, info() {}, warn: report, error: report, component: () => log }

function countKeys({ ranges }: SourceSummary): string {
  const keyCount = ranges.reduce((sum, range) => sum + range.keyCount, 0)
  return several(keyCount, 'key')
}

export async function backUp(file: string, options: Config<typeof backupOptions>): Promise<void> {
  const { 'from-folder': dir, 'allow-missing-ranges': allowMissingRanges } = options
  const summary =
    dir === ''
      ? await backUpRunningStore(file, options).catch(suggestFolder)
      : await backUpFolder(dir, file, { allowMissingRanges, onProgress })
  if (options.json) return printJson({ file, ...summary })
  const { storeId, sizeBytes } = summary
  print(
    `Saved ${countKeys(summary)} of the store ${storeId} in ${file} (${formatBytes(sizeBytes)}).`,
  )
  if (dir !== '') print('The backup lacks the writes that had not reached this node.')
}

function suggestFolder(error: unknown): never {
  if (isSetteeError(error, 'SETTEE_KV_UNAVAILABLE'))
    error.message += '. Without a majority, stop a node and use --from-folder DIR'
  throw error
}

async function backUpRunningStore(
  file: string,
  options: Config<typeof backupOptions>,
): Promise<BackupSummary> {
  const { 'kv.url': url, timeout: timeoutMs } = options
  if (url.isEmpty) throw usageError('give --kv.url raft://HOST:PORT, or --from-folder DIR')
  const { admission } = await openAdmission(options, systemClock)
  const settings = { token: readToken(options), admission, timeoutMs }
  const router = await openRouter(url.reveal(), withToken(url, settings))
  return backUpStore(router, file, onProgress).finally(() => router.close())
}

export async function restore(file: string, options: Config<typeof restoreOptions>): Promise<void> {
  const node = { ...readNodeFlags('restore FILE', options), cluster: options['kv.cluster'], log }
  const history = options.history === 0 ? undefined : options.history
  printHistory(await restoreKvStore(file, node, { history, onProgress }), node.name, options.json)
}

export async function recover(options: Config<typeof recoverOptions>): Promise<void> {
  const flags = readNodeFlags('recover', options)
  const { cluster = 'default' } = (await readFolderOwner(flags)) ?? {}
  const node = { ...flags, cluster, log }
  const history = options.history === 0 ? undefined : options.history
  const settings = { history, onProgress, allowMissingRanges: options['allow-missing-ranges'] }
  if (!options.yes) {
    const found = await useStoreFolder(node, (folder) =>
      checkSource(readFolder(folder, settings), settings),
    )
    const { storeId, ranges } = found
    if (options.json) printJson({ storeId, history: found.history, ranges })
    throw usageError(
      `nothing was changed. The folder has ${countKeys(found)} of the store ${storeId}, and a ` +
        'recovery loses the writes that it lacks. Stop all members, choose the survivor with the ' +
        'highest revisions, and add --yes',
    )
  }
  const { admission } = await openAdmission({ ...options, host: '' }, systemClock)
  const network = { admission, token: readToken(options) }
  printHistory(await recoverKvStore({ ...node, ...network }, settings), node.name, options.json)
}

function printHistory(result: NewHistory, name: string, isJson: boolean): void {
  const { storeId, history, ranges } = result
  if (isJson) return printJson({ storeId, history, ranges })
  print(
    `The store ${storeId} has the new history ${history}, with ${countKeys(result)}, and "${name}" is its only member.\n` +
      "Earlier locks may still be in use: before you start it, stop the old nodes and wait for your locks' longest time to live.\n" +
      `Then start "${name}" with settee kv serve, and add each other node with an empty folder, --kv.join and settee kv add-member.`,
  )
}
