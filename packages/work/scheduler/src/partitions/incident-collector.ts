/** Carries the incidents of all modules to partition 0. See server/shared-incidents.ts. */
import { countOwners } from '../core/partitions/layout.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { incidentServicePrefix } from '../server/shared-incidents.ts'
import type { IncidentCombiners, ModuleIncident } from '../server/shared-incidents.ts'
import type { CallPartition, ServiceHandlers, Services } from './services.ts'

export class IncidentCollector {
  readonly #scheduler: Scheduler
  readonly #call: CallPartition
  /** The last answer of each further partition. */
  readonly #answers: (ReturnType<Services['listIncidents']> | undefined)[] = []
  readonly #asked = new Set<number>()

  constructor(scheduler: Scheduler, call: CallPartition) {
    this.#scheduler = scheduler
    this.#call = call
  }

  readonly services: Pick<ServiceHandlers, 'listIncidents'> = {
    listIncidents: () => {
      const byModule: Record<string, ModuleIncident[]> = {}
      for (const [name, list] of this.#scheduler.services) {
        if (name.startsWith(incidentServicePrefix))
          byModule[name.slice(incidentServicePrefix.length)] = (list as () => ModuleIncident[])()
      }
      return byModule
    },
  }

  /** Call this regularly in partition 0. */
  collect(): void {
    const count = countOwners(this.#scheduler.state.partition!.layout)
    for (let partition = 1; partition < count; partition++)
      if (!this.#asked.has(partition)) void this.#ask(partition)
  }

  add(
    module: string,
    own: readonly ModuleIncident[],
    combiners: IncidentCombiners,
  ): ModuleIncident[] {
    const isShared = ({ kind }: ModuleIncident): boolean => Object.hasOwn(combiners, kind)
    const others = this.#answers.flatMap((answer, partition) =>
      (answer?.[module] ?? []).map((one) => (isShared(one) ? one : namePartition(one, partition))),
    )
    const groups = Map.groupBy([...own, ...others], ({ id }) => id)
    return Array.from(groups, ([id, group]) => {
      const first = group[0]!
      if (group.length === 1 || !isShared(first)) return first
      const since = Math.min(...group.map((one) => one.since))
      return { ...combiners[first.kind]!(group), id, since }
    })
  }

  async #ask(partition: number): Promise<void> {
    this.#asked.add(partition)
    try {
      this.#answers[partition] = await this.#call(partition, 'listIncidents', {})
    } catch {
      // The last answer stays, and a partition that stays away is an incident of its own.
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
