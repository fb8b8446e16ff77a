/**
 * Carries the incidents and gauges of all modules to partition 0. See shared-incidents.ts and
 * shared-gauges.ts in ../server.
 */
import { countOwners } from '../core/partitions/layout.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { gaugeServicePrefix } from '../server/shared-gauges.ts'
import { incidentServicePrefix } from '../server/shared-incidents.ts'
import type { IncidentCombiners, ModuleIncident } from '../server/shared-incidents.ts'
import type { CallPartition, PartitionStatus, ServiceHandlers } from './services.ts'

export class StatusCollector {
  readonly #scheduler: Pick<Scheduler, 'state' | 'services'>
  readonly #call: CallPartition
  /** The last answer of each further partition. */
  readonly #answers: (PartitionStatus | undefined)[] = []
  readonly #asked = new Set<number>()
  readonly #unreachable = new Set<number>()

  constructor(scheduler: Pick<Scheduler, 'state' | 'services'>, call: CallPartition) {
    this.#scheduler = scheduler
    this.#call = call
  }

  readonly services: Pick<ServiceHandlers, 'readStatus'> = {
    readStatus: () => ({
      incidents: this.#readAll<ModuleIncident[]>(incidentServicePrefix),
      gauges: this.#readAll<number>(gaugeServicePrefix),
      outboxSize: this.#ownOutboxSize,
    }),
  }

  /** The number of partitions whose last request has failed. */
  get unreachableCount(): number {
    return this.#unreachable.size
  }

  get outboxSize(): number {
    return this.#ownOutboxSize + this.#sum(({ outboxSize }) => outboxSize)
  }

  get #ownOutboxSize(): number {
    return this.#scheduler.state.partition?.outbox.size ?? 0
  }

  /** Call this regularly in partition 0. */
  collect(): void {
    const count = countOwners(this.#scheduler.state.partition!.layout)
    for (let partition = 1; partition < count; partition++)
      if (!this.#asked.has(partition)) void this.#ask(partition)
  }

  sumGauge(name: string): number {
    return this.#sum(({ gauges }) => gauges[name] ?? 0)
  }

  addIncidents(
    module: string,
    own: readonly ModuleIncident[],
    combiners: IncidentCombiners,
  ): ModuleIncident[] {
    const isShared = ({ kind }: ModuleIncident): boolean => Object.hasOwn(combiners, kind)
    const others = this.#answers.flatMap((answer, partition) =>
      (answer?.incidents[module] ?? []).map((one) =>
        isShared(one) ? one : namePartition(one, partition),
      ),
    )
    const groups = Map.groupBy([...own, ...others], ({ id }) => id)
    return Array.from(groups, ([id, group]) => {
      const first = group[0]!
      if (group.length === 1 || !isShared(first)) return first
      const since = Math.min(...group.map((one) => one.since))
      return { ...combiners[first.kind]!(group), id, since }
    })
  }

  #sum(valueOf: (status: PartitionStatus) => number): number {
    return this.#answers.reduce((sum, status) => sum + (status ? valueOf(status) : 0), 0)
  }

  #readAll<Value>(prefix: string): Record<string, Value> {
    const values: Record<string, Value> = {}
    for (const [name, read] of this.#scheduler.services)
      if (name.startsWith(prefix)) values[name.slice(prefix.length)] = (read as () => Value)()
    return values
  }

  async #ask(partition: number): Promise<void> {
    this.#asked.add(partition)
    try {
      this.#answers[partition] = await this.#call(partition, 'readStatus', {})
      this.#unreachable.delete(partition)
    } catch {
      // The last answer stays, and a partition that stays away is an incident of its own.
      this.#unreachable.add(partition)
    } finally {
      this.#asked.delete(partition)
    }
  }
}

function namePartition(incident: ModuleIncident, partition: number): ModuleIncident {
  return {
    ...incident,
    id: `${incident.id}/partition-${partition}`,
    message: `partition ${partition}: ${incident.message}`,
    values: { ...incident.values, partition },
  }
}
