/** Lets a module of partition 0 report the incidents of its instances in all partitions. */
import type { Incident } from '@settee/boot/internal'

export type ModuleIncident = Omit<Incident, 'module'>

/**
 * By kind, for the incidents that are about a whole job: makes one incident of those with the same
 * id, which are in the order of their partitions. The result keeps that id and the earliest `since`.
 */
export type IncidentCombiners = Readonly<
  Record<string, (group: readonly ModuleIncident[]) => ModuleIncident>
>

export type AddIncidents = (
  module: string,
  own: readonly ModuleIncident[],
  combiners: IncidentCombiners,
) => ModuleIncident[]

interface Host {
  readonly services: Map<string, (request: never) => unknown>
  readonly peers: { readonly addIncidents: AddIncidents } | undefined
}

export const incidentServicePrefix = 'incidents:'

/**
 * Returns the module's `incidents` hook. Call this in `create`. The incidents of other partitions
 * are a few seconds old, and stay while their partition is away. Unless their kind has a combiner,
 * their id and their message name the partition.
 */
export function shareIncidents(
  scheduler: Host,
  module: string,
  listOwn: () => ModuleIncident[],
  combiners: IncidentCombiners = {},
): () => ModuleIncident[] {
  scheduler.services.set(incidentServicePrefix + module, listOwn)
  return () => scheduler.peers?.addIncidents(module, listOwn(), combiners) ?? listOwn()
}
