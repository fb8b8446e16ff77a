/** One process of the control plane. A node that restarts is a new one. */
import type { PartitionMap } from '../../src/protocol/partition-map.ts'

export class Node {
  readonly id: string
  readonly clockOffsetMs: number
  isAlive = true
  isDrained = false
  /** Until then it reaches its journals and its clients, but no other node. */
  isolatedUntilMs = 0
  /** What it has read from the main journal. Undefined while there is one partition. */
  map: PartitionMap | undefined
  /** They are called when it crashes. */
  readonly onDeath = new Set<() => void>()

  constructor(id: string, clockOffsetMs: number) {
    this.id = id
    this.clockOffsetMs = clockOffsetMs
  }
}
