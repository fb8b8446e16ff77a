/**
 * The commit watermarks of a process. They outlive its nodes, so a node that starts over detects
 * lost commits even if it has no folder, or its folder was emptied or is full.
 */
import type { DurablePosition } from '../../core/reading.ts'
import { clusterError } from '../../errors.ts'
import type { CommitWatermark } from './commit-watermark.ts'

export class WatermarkMemory {
  /** By the partition and the secret of a journal. */
  readonly #positions = new Map<string, DurablePosition>()
  #mainSecret: string | undefined

  /** @param file also gets each position, for the next process. */
  createWatermark(partition: number, file: CommitWatermark | undefined): CommitWatermark {
    let key = ''
    return {
      open: (secret) => {
        const stored = file?.open(secret)
        // The main journal knows the identity of the others.
        if (partition === 0 && secret !== (this.#mainSecret ??= secret)) {
          throw clusterError(
            'SETTEE_CLUSTER_OTHER_JOURNAL',
            'this process belongs to another journal than that of --journal, whose database may ' +
              'have been emptied; bring the former database back, or restore a backup',
          )
        }
        key = `${partition} ${secret}`
        const remembered = this.#positions.get(key)
        if (remembered !== undefined) file?.write(remembered)
        else if (stored !== undefined) this.#positions.set(key, stored)
        return remembered ?? stored
      },
      write: (position) => {
        this.#positions.set(key, position)
        file?.write(position)
      },
      close: () => file?.close(),
    }
  }
}
