/**
 * Lets the number of nodes that lead partitions follow the load. The partitions of one node share
 * their writes, so fewer leading nodes do the same work with less CPU time. Whenever the planner
 * lacks information, it uses all nodes.
 */
import { balance, type Assignment, type BalanceInput } from './balance.ts'

export interface NodeLoad {
  /** The part of its available CPU time that the node uses, from 0 to 1. */
  readonly cpuShare: number
  readonly memoryBytes: number
  readonly maxMemoryBytes: number
}

export interface LoadInput extends BalanceInput {
  /** Monotonic. */
  readonly nowMs: number
  /** Undefined until the node has reported. */
  readonly loadOf: (node: string) => NodeLoad | undefined
}

/** At this share of a leader's CPU time or memory, more nodes lead. */
const highShare = 0.6
/** The share that a change aims to stay below. The gap to `highShare` prevents flapping. */
const lowShare = 0.4
const spreadAfterMs = 5000
/** A consolidation that is undone within this many waits doubles the next wait. */
const probationWaits = 12
const maxWaitFactor = 16

export class LoadPlanner {
  readonly #consolidateAfterMs: number
  #nodes: readonly string[] = []
  #busySinceMs: number | undefined
  #quietSinceMs: number | undefined
  #consolidatedAtMs: number | undefined
  #waitFactor = 1

  /** @param consolidateAfterMs how long the load must be low before one node fewer leads. */
  constructor(consolidateAfterMs: number) {
    this.#consolidateAfterMs = consolidateAfterMs
  }

  get #waitMs(): number {
    return this.#waitFactor * this.#consolidateAfterMs
  }

  /** Call this at each change, and about once in a second. */
  plan(input: LoadInput): Assignment[] {
    const leading = [...new Set(input.previous.map(({ leader }) => leader))]
    const isUncertain = this.#isUncertain(input, leading)
    const count = isUncertain ? input.nodes.length : this.#chooseCount(input, leading)
    if (isUncertain || count !== leading.length) this.#busySinceMs = this.#quietSinceMs = undefined
    this.#nodes = input.nodes
    return balance(input, count)
  }

  /** Whether the reported loads say too little about what the nodes of the last plan would carry. */
  #isUncertain(input: LoadInput, leading: readonly string[]): boolean {
    const { mainNode, nodes, loadOf } = input
    if (leading[0] !== mainNode || leading.some((node) => !nodes.includes(node))) return true
    if (nodes.some((node) => loadOf(node) === undefined)) return true
    // When a cluster starts, its first node may still be reading more state than it can hold.
    return !isSettled(input) && nodes.some((node) => !this.#nodes.includes(node))
  }

  #chooseCount(input: LoadInput, leading: readonly string[]): number {
    const { nodes, nowMs, loadOf } = input
    const loads = leading.map((node) => loadOf(node)!)
    const isBusy = loads.some(({ cpuShare }) => cpuShare >= highShare)
    this.#busySinceMs = isBusy ? (this.#busySinceMs ?? nowMs) : undefined
    this.#quietSinceMs = fitsOnFewer(input, leading) ? (this.#quietSinceMs ?? nowMs) : undefined
    if (loads.some((one) => one.memoryBytes >= highShare * one.maxMemoryBytes)) {
      this.#noteSpread(nowMs)
      return nodes.length
    }
    if (this.#busySinceMs !== undefined && nowMs - this.#busySinceMs >= spreadAfterMs) {
      this.#noteSpread(nowMs)
      const needed = Math.ceil(loads.reduce((sum, one) => sum + one.cpuShare, 0) / lowShare)
      return Math.min(Math.max(needed, leading.length + 1), nodes.length)
    }
    if (this.#quietSinceMs === undefined || nowMs - this.#quietSinceMs < this.#waitMs)
      return leading.length
    this.#consolidatedAtMs = nowMs
    return leading.length - 1
  }

  #noteSpread(nowMs: number): void {
    if (this.#consolidatedAtMs === undefined) return
    const wasPremature = nowMs - this.#consolidatedAtMs < probationWaits * this.#waitMs
    this.#waitFactor = wasPremature ? Math.min(2 * this.#waitFactor, maxWaitFactor) : 1
    this.#consolidatedAtMs = undefined
  }
}

function isSettled({ leaders, previous }: BalanceInput): boolean {
  return leaders.every((leader, partition) => leader === previous[partition]?.leader)
}

function fitsOnFewer(input: LoadInput, leading: readonly string[]): boolean {
  const { nodes, leaders, canRun, loadOf } = input
  if (leading.length === 1 || !isSettled(input)) return false
  const partitionsPerNode = Math.ceil(leaders.length / (leading.length - 1))
  const sharePerPartition = (node: string): number =>
    loadOf(node)!.cpuShare / leaders.filter((one) => one === node).length
  if (leading.some((node) => partitionsPerNode * sharePerPartition(node) >= lowShare)) return false
  // The leaders together hold every partition, so no node can come to need more than their sum.
  const memoryBytes = leading.reduce((sum, node) => sum + loadOf(node)!.memoryBytes, 0)
  return nodes.every(
    (node) =>
      memoryBytes < lowShare * loadOf(node)!.maxMemoryBytes &&
      leaders.every((_, partition) => canRun(node, partition)),
  )
}
