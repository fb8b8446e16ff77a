/** What the nodes have told each other about their replicas of the partitions. */
import type { Cluster, ClusterNode } from '@settee/boot/internal'
import { balance, type Assignment } from '../core/balance.ts'
import type { LoadInput, LoadPlanner, NodeLoad } from '../core/load-planner.ts'

export interface ReplicaReport {
  readonly partition: number
  /** Above 0 while the replica leads and serves requests. */
  readonly epoch: number
  /** Whether it has read the journal, and could take over at once. */
  readonly isStandby: boolean
  /** Why the node cannot use the partition's journal, or an empty string. */
  readonly problem: string
}

/** Each node sends this to every other node, at each change and once in a lease period. */
export interface NodeReport {
  readonly isDrained: boolean
  /** False while the node is drained, unfit or stopping. */
  readonly isEligible: boolean
  /** The `host:port` at which applications reach the node's partitions. */
  readonly clientAddress: string
  readonly replicas: readonly ReplicaReport[]
  readonly load?: NodeLoad
  /** Only from the leader of the main journal. */
  readonly plan?: readonly Assignment[] | undefined
}

export interface ReportingNode extends ClusterNode {
  readonly report: NodeReport
}

export class Directory {
  /** This node and the reachable ones. */
  nodes: readonly ReportingNode[] = []
  /** By partition. */
  leaders: readonly (ReportingNode | undefined)[] = []
  readonly #cluster: Cluster
  readonly #reports = new Map<string, NodeReport>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** The plan of the main journal's leader, unless that node cannot be reached. */
  get plan(): readonly Assignment[] | undefined {
    return this.nodes.find(({ id }) => id === this.#cluster.leader?.id)?.report.plan
  }

  set(nodeId: string, report: NodeReport): void {
    this.#reports.set(nodeId, report)
    this.refresh()
  }

  /** Call this when the reachability of a node may have changed. */
  refresh(): void {
    const { self, peers } = this.#cluster
    for (const id of this.#reports.keys())
      if (id !== self.id && !peers.some((one) => one.id === id)) this.#reports.delete(id)
    this.nodes = [self, ...peers.filter((one) => one.isReachable)].flatMap(({ id, address }) => {
      const report = this.#reports.get(id)
      return report === undefined ? [] : [{ id, address, report }]
    })
    const leaders: ReportingNode[] = []
    const epochs: number[] = []
    for (const node of this.nodes) {
      for (const { partition, epoch } of node.report.replicas) {
        if (epoch <= (epochs[partition] ?? 0)) continue
        epochs[partition] = epoch
        leaders[partition] = node
      }
    }
    this.leaders = leaders
  }

  replicaOf(nodeId: string, partition: number): ReplicaReport | undefined {
    const node = this.nodes.find(({ id }) => id === nodeId)
    return node?.report.replicas.find((one) => one.partition === partition)
  }

  /** If no node is eligible, all are, so that no check can leave a partition without a leader. */
  computePlan(
    count: number,
    previous: readonly Assignment[],
    planner?: LoadPlanner,
    nowMs = 0,
  ): Assignment[] {
    // A former main leader that has not noticed its replacement hangs, although it is still reachable.
    const isOutdated = ({ id, report }: ReportingNode): boolean =>
      id !== this.#cluster.self.id && report.replicas.some(({ partition }) => partition === 0)
    const eligible = this.nodes.filter((node) => node.report.isEligible && !isOutdated(node))
    const input: LoadInput = {
      mainNode: this.#cluster.self.id,
      nodes: (eligible.length > 0 ? eligible : this.nodes).map(({ id }) => id).sort(),
      leaders: Array.from({ length: count }, (_, partition) => this.leaders[partition]?.id ?? ''),
      previous,
      canRun: (node, partition) => !this.replicaOf(node, partition)?.problem,
      loadOf: (node) => this.#reports.get(node)?.load,
      nowMs,
    }
    return planner?.plan(input) ?? balance(input)
  }
}
