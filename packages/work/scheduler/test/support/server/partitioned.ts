/** Real partitions without sockets, each on the in-memory journal of a test cluster. */
import { openAccess } from '@settee/kit/internal'
import { familyCallName } from '../../../src/core/call-ids.ts'
import { emptyLayout, growTable, type Layout } from '../../../src/core/partitions/layout.ts'
import { Partition } from '../../../src/partitions/partition.ts'
import type { CallPartition, Services } from '../../../src/partitions/services.ts'
import { slotOf } from '../../../src/protocol/partition-map.ts'
import type { SchedulerLimits } from '../../../src/server/scheduler.ts'
import { TestCluster } from './cluster.ts'

/** Returns an id whose owners are these, as the partitions grow one by one from two on. */
export function findId(job: string, owners: readonly number[], prefix = 'id'): string {
  let layout: Layout = emptyLayout
  for (const i of owners.keys())
    layout = { ...layout, tables: [...layout.tables, growTable(layout, i + 2)] }
  for (let number = 0; ; number++) {
    const slot = slotOf(familyCallName(job, prefix + number))
    if (layout.tables.every((table, i) => table[slot] === owners[i])) return prefix + number
  }
}

export class PartitionedCluster {
  readonly clusters: TestCluster[] = []
  readonly partitions: Partition[] = []
  /** The calls that are refused. */
  readonly refused = new Set<keyof Services>()
  /** Fill it to put the partitions on one node. */
  readonly led = new Map<number, Partition>()
  readonly #limits: Partial<SchedulerLimits>

  constructor(limits: Partial<SchedulerLimits> = {}) {
    this.#limits = limits
  }

  readonly call = (async (partition: number, name: keyof Services, request: unknown) => {
    if (this.refused.has(name)) throw new Error(`${name} is refused`)
    const copy = JSON.parse(JSON.stringify(request)) as never
    return this.partitions[partition]!.services[name](copy)
  }) as CallPartition

  async grow(count: number): Promise<void> {
    for (let index = this.clusters.length; index < count; index++) {
      const partitioning = { index, findPeers: () => this.partitions[index]?.peers }
      this.clusters.push(await TestCluster.start(this.#limits, 0, partitioning))
      this.#lead(index)
    }
    this.partitions[0]!.manager!.wantedCount = count
    await this.pass(500)
  }

  async restart(index: number): Promise<void> {
    this.partitions[index]!.stop()
    await this.clusters[index]!.restart()
    this.#lead(index)
  }

  /** Sends the request of a client to partition 0, which forwards it. */
  async ask(name: string, request: unknown): Promise<unknown> {
    const session = { id: 'one', worker: 'client', caller: undefined }
    return this.call(0, 'client', { session, name, request, hops: 0 })
  }

  async pass(ms: number): Promise<void> {
    for (let rest = ms; rest > 0; rest -= 250)
      await Promise.all(this.clusters.map((cluster) => cluster.pass(Math.min(rest, 250))))
  }

  #lead(index: number): void {
    const { scheduler } = this.clusters[index]!
    const { call, led } = this
    this.partitions[index] = new Partition({ index, scheduler, access: openAccess, call, led })
  }
}
