/**
 * Chooses generated ids so that consecutive ones belong to the same partition. Their commands then
 * share flushes, as they do with one partition. Ids that were scattered one by one would give each
 * partition a flush for every few commands.
 */
import { familyOf } from '../../protocol/job-name.ts'
import { partitionOfId, type PartitionMap } from '../../protocol/partition-map.ts'

/** How many ids go to one partition, before the next one follows. */
const runLength = 64
/** A partition that has no slots yet gets no id, so the search must end. */
const triesPerPartition = 16

export class StickyIds {
  #position: number

  /** @param offset a random number, so that processes begin with different partitions. */
  constructor(offset: number) {
    this.#position = offset
  }

  /** Calls `generate` until it returns an id of the present partition. */
  pick(map: PartitionMap, job: string, generate: () => string): string {
    let id = generate()
    if (!map.spread.has(familyOf(job))) return id
    const partition = Math.floor(this.#position++ / runLength) % map.count
    for (let tries = triesPerPartition * map.count; tries > 0; tries--) {
      if (partitionOfId(map, job, id) === partition) break
      id = generate()
    }
    return id
  }
}
