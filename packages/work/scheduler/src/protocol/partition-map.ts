/** The map from ids and tokens to partitions, which the scheduler and its clients share. */
import { hash32 } from '@settee/kit/internal'
import { familyOf } from './job-name.ts'

export const maxPartitions = 64
export const slotCount = 1024

/** Where new work goes. */
export interface PartitionMap {
  readonly count: number
  /** Tokens up to this one were issued before there were partitions. */
  readonly lastEarlyToken: number
  /** The partition of each slot. Empty while partition 0 has all of them. */
  readonly slots: readonly number[]
  /** The families that are spread by id; see {@link familyOf}. Partition 0 has all others. */
  readonly spread: ReadonlySet<string>
}

/**
 * @param name the `familyCallName` of a firing. The hash is the first word by which the scheduler
 *   remembers an id, so the slot of a remembered id is known without its name. @format
 */
export function slotOf(name: string): number {
  return slotOfWord(hash32(name, 5))
}

export function slotOfWord(word: number): number {
  return (word >>> 8) % slotCount
}

/** An id that is older than the map may be in another partition, to which this one forwards. */
export function partitionOfId({ slots, spread }: PartitionMap, job: string, id: string): number {
  const family = familyOf(job)
  return spread.has(family) ? (slots[slotOf(`${family}/${id}`)] ?? 0) : 0
}

export function partitionOfToken({ lastEarlyToken }: PartitionMap, token: number): number {
  return token <= lastEarlyToken ? 0 : token % maxPartitions
}
