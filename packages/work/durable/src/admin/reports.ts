/** Lists and dismisses the reports about ended sagas or workflows, in all partitions. */
import type { ApiCall } from '@settee/boot/internal'
import { messageOf, several } from '@settee/kit/internal'
import { partitionOfFiring, type Firing } from '@settee/scheduler/internal/module'
import type { ReportView } from '../api.ts'
import { parseFullName } from '../protocol/full-name.ts'
import type { Instances, Service } from '../server/instances.ts'
import { splitName } from '../server/kind.ts'
import type { Monitor } from '../server/monitor.ts'
import { selectReports, viewOfReports, type ReportFilter } from '../server/reports.ts'
import {
  callAll,
  callPartition,
  defineService,
  listOwners,
  ownPartitionOf,
  type Identity,
} from './services.ts'

interface Selection {
  readonly name: string
  readonly id?: string | undefined
  readonly group?: string | undefined
  readonly run?: number
}

type ListRequest = ReportFilter & { readonly limit: number }

const maxDescribedIds = 50

/** A list without a filter sends only its limit, which is the request that release 0.4.0 knows. */
const listService = defineService('listReports', ({ monitor }, request: ListRequest | number) => {
  const { limit, ...filter } = typeof request === 'number' ? { limit: request } : request
  const { id }: ReportFilter = filter
  return selectReports(monitor, filter).map(([family, group]): ReportView => {
    const view = viewOfReports(monitor, family, group, limit)
    if (id !== undefined) return { ...view, count: 1, ids: [id], digest: group.firings.get(id) }
    return { ...view, digest: group.firings.values().reduce(addToDigest, 0) }
  })
})
const dismissService = defineService('dismissReports', ({ monitor }, selection: Selection) =>
  dismissOwnReports(monitor, selection),
)

export const reportServices: readonly Service[] = [listService, dismissService]

function addToDigest(digest: number, value: number): number {
  return (digest + value) % 2 ** 48
}

export async function listReports(
  instances: Instances,
  request: ListRequest,
): Promise<ReportView[]> {
  const { name, id, group, limit } = request
  const isFiltered = (name ?? id ?? group) !== undefined
  const all = (await callAll(instances, listService, isFiltered ? request : limit)).flat()
  all.sort((one, other) => one.since - other.since)
  return Array.from(Map.groupBy(all, (one) => `${one.group} ${one.name}`).values(), (parts) => ({
    ...parts[0]!,
    count: parts.reduce((sum, { count }) => sum + count, 0),
    ids: parts.flatMap(({ ids }) => ids).slice(0, limit),
    digest: parts.map(({ digest = 0 }) => digest).reduce(addToDigest, 0),
  }))
}

export async function dismissReports(
  instances: Instances,
  selection: Selection,
  { describe }: ApiCall,
): Promise<{ count: number }> {
  const { kind } = instances.monitor
  const { name } = parseFullName(selection.name)
  if (name === '' || name !== selection.name)
    throw kind.badOption(
      `give the name of the ${kind.name} without a version; all versions share their reports`,
    )
  const groups = await listReports(instances, { ...selection, limit: maxDescribedIds })
  const counts = await callAll(instances, dismissService, selection)
  const count = counts.reduce((sum, one) => sum + one, 0)
  describe({
    message: `dismissed ${several(count, 'report')} of ${kind.name} "${name}"`,
    before: describeIds([...new Set(groups.flatMap(({ ids }) => ids))], count),
  })
  return { count }
}

/** Names the subjects of a bulk action in the change log. */
export function describeIds(ids: readonly string[], count = ids.length): string {
  const shown = ids.slice(0, maxDescribedIds)
  return shown.join(', ') + (count > shown.length ? ` (+${count - shown.length})` : '')
}

/** Returns the number of reports. They stay in the partition that owned the id when the run ended. */
export async function dismissReportsOf(instances: Instances, identity: Identity): Promise<number> {
  const counts = await callAll(instances, dismissService, identity, listOwners(instances, identity))
  return counts.reduce((sum, one) => sum + one, 0)
}

/** Call this after a retry, which itself ends a report only in its own partition. */
export async function withdrawMovedReport(
  instances: Instances,
  { id: run, job, key: id }: Firing,
): Promise<void> {
  const partition = partitionOfFiring(run)
  if (partition === ownPartitionOf(instances)) return
  const { name } = splitName(job)
  await callPartition(instances, partition, dismissService, { name, id, run }).catch(
    (error: unknown) =>
      instances.monitor.scheduler.log.warn(
        `the report of a retried run remains: ${messageOf(error)}`,
        { name, id },
      ),
  )
}

/** Returns the number of reports. It needs neither a worker nor the runs. */
async function dismissOwnReports(monitor: Monitor, selection: Selection): Promise<number> {
  const { id: key = '', run } = selection
  const counts = await Promise.all(
    selectReports(monitor, selection)
      .filter(([, { firings }]) => run === undefined || firings.get(key) === run)
      .map(([family, { id }]) =>
        monitor.scheduler.writer.submit('dismiss', { family, key, group: id }),
      ),
  )
  return counts.reduce((sum, one) => sum + one, 0)
}
