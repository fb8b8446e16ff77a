/**
 * Deletes the undo rows of committed branches in batches. The first batch starts immediately. The
 * next batch collects branches while the previous deletion is in flight and during a short pause.
 * The delay is harmless, because the commit has already returned and the global locks are free. A
 * branch is reported as committed only after its row is deleted, so a killed process leaves no row
 * behind. If a deletion fails, the coordinator retries. Seata's equivalent:
 * org.apache.seata.rm.datasource.AsyncWorker, which responds before it deletes.
 */
import { Queue, type Clock } from '@settee/kit/internal'
import type { BranchKey } from './undo/undo-log.ts'

/**
 * Maximum number of rows that one statement or transaction deletes. Such a batch takes the database
 * a few milliseconds.
 */
export const maxDeletionBatch = 1000

/**
 * The pause after a batch, in ms. It lets one deletion serve dozens of branches, so it is longer
 * under a light load. A single branch may come from a coordinator that commits one at a time.
 */
function pauseMsAfter(branchCount: number): number {
  return branchCount > 1 && branchCount < 32 ? 100 : 20
}

export interface UndoDeletion {
  /** Resolves when the row is deleted. */
  add(branch: BranchKey): Promise<void>
  /** Resolves when nothing is in flight. */
  close(): Promise<void>
}

interface PendingDeletion {
  readonly branch: BranchKey
  readonly done: PromiseWithResolvers<void>
}

/** @param remove deletes the rows of some branches. */
export function createUndoDeletion(
  clock: Clock,
  remove: (branches: readonly BranchKey[]) => Promise<void>,
): UndoDeletion {
  const queue = new Queue<PendingDeletion>()
  let drainLoop: Promise<void> | undefined
  let isClosing = false
  let endPause = (): void => {}

  async function removeBatch(): Promise<void> {
    const batch: PendingDeletion[] = []
    while (batch.length < maxDeletionBatch && queue.length > 0) batch.push(queue.shift()!)
    try {
      await remove(batch.map(({ branch }) => branch))
      for (const { done } of batch) done.resolve()
    } catch (error) {
      for (const { done } of batch) done.reject(error)
    }
  }

  function pause(pauseMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = clock.after(pauseMs, resolve)
      endPause = () => {
        timer.cancel()
        resolve()
      }
      if (isClosing) endPause()
    })
  }

  async function run(): Promise<void> {
    // Wait for one microtask, so that requests that arrived in one socket read share the first
    // batch.
    await Promise.resolve()
    while (queue.length > 0) {
      const pauseMs = pauseMsAfter(queue.length)
      await removeBatch()
      // Skip the pause if a full batch is already waiting.
      if (queue.length < maxDeletionBatch) await pause(pauseMs)
    }
    drainLoop = undefined
  }

  return {
    add(branch) {
      const done = Promise.withResolvers<void>()
      queue.push({ branch, done })
      drainLoop ??= run()
      return done.promise
    },
    async close() {
      isClosing = true
      endPause()
      await drainLoop
    },
  }
}
