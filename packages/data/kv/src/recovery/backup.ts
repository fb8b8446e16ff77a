/** Takes a backup from a running store, or from the folder of a stopped node. */
import { randomUUID } from 'node:crypto'
import { isSetteeError, systemClock } from '@settee/kit/internal'
import { parseClusterId, readFolderOwner } from '@settee/raft/internal'
import { listRanges } from '../client/admin.ts'
import type { Router } from '../client/router.ts'
import { kvError } from '../errors.ts'
import type { BackupChunk } from '../protocol/messages.ts'
import { writeBackupFile } from './backup-file.ts'
import { readFolder, useStoreFolder, type RecoveryOptions } from './recover.ts'
import { describeRange, summarizeRange, type RangeSummary, type SourceSummary } from './rewrite.ts'

export interface BackupSummary extends SourceSummary {
  readonly sizeBytes: number
}

type Progress = (message: string) => void

/** A change of leader ends the copy of a range, and the backup starts again. */
const maxAttempts = 3
const progressBytes = 32 * 2 ** 20

/** Each range includes every write that completed before this call, and is from one moment. */
export async function backUpStore(
  router: Router,
  file: string,
  onProgress: Progress = () => {},
): Promise<BackupSummary> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await copyStore(router, file, onProgress)
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_KV_REVISION_GONE') || attempt === maxAttempts) throw error
      onProgress(`starting again, because ${error.message}`)
    }
  }
}

async function copyStore(router: Router, file: string, onProgress: Progress) {
  const { identity } = router.store
  const ranges: RangeSummary[] = []
  const all = listRanges(router)
  // Only the node that has begun a copy can continue it, so the client does not try another soon.
  const settings = { attemptMs: router.options.timeoutMs }
  async function* copyRange(range: number): AsyncGenerator<Uint8Array> {
    const id = randomUUID()
    for (let number = 0, sizeBytes = 0; ; number++) {
      const chunk = await router.admin<BackupChunk>(
        range,
        { call: 'backup', id, number },
        number === 0 ? {} : settings,
      )
      if (router.store.identity !== identity) {
        throw kvError('SETTEE_KV_REVISION_GONE', 'the store has started a new history')
      }
      if (chunk.data === undefined) {
        ranges.push({ range, ...chunk.summary })
        return onProgress(`copied ${describeRange(ranges.at(-1)!)} (${range + 1} of ${all.length})`)
      }
      const bytes = Buffer.from(chunk.data, 'base64')
      if ((sizeBytes % progressBytes) + bytes.length >= progressBytes) {
        onProgress(`range ${range}: ${Math.floor((sizeBytes + bytes.length) / 2 ** 20)} MiB so far`)
      }
      sizeBytes += bytes.length
      yield bytes
    }
  }
  async function* copyRanges(): AsyncGenerator<AsyncIterable<Uint8Array>> {
    for (const range of all) yield copyRange(range)
  }
  const { clusterId, storeId, history } = identity!
  const header = { clusterId, takenAtMs: router.options.clock.now() }
  return { sizeBytes: await writeBackupFile(file, header, copyRanges()), storeId, history, ranges }
}

/** The folder may lack the latest writes, and may have some that were never confirmed. */
export async function backUpFolder(
  dir: string,
  file: string,
  options: RecoveryOptions = {},
): Promise<BackupSummary> {
  return useStoreFolder(await describeOwner(dir), async (folder) => {
    const ranges: RangeSummary[] = []
    async function* copyRanges(): AsyncGenerator<Iterable<Uint8Array>> {
      for await (const machine of readFolder(folder, options).readRanges()) {
        yield machine.snapshot()
        ranges.push(summarizeRange(ranges.length, machine))
        options.onProgress?.(`copied ${describeRange(ranges.at(-1)!)}`)
      }
    }
    const { clusterId } = folder
    const header = { clusterId, takenAtMs: systemClock.now() }
    const { origin: storeId, history } = parseClusterId(clusterId)
    return {
      sizeBytes: await writeBackupFile(file, header, copyRanges()),
      storeId,
      history,
      ranges,
    }
  })
}

/** The options for reading a folder, which needs no address. */
async function describeOwner(dir: string) {
  const { name = 'none', cluster = 'default' } = (await readFolderOwner({ dir })) ?? {}
  return { dir, name, cluster, members: { [name]: '127.0.0.1:0' } }
}
