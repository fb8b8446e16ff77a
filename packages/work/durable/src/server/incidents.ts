/** Words the incidents about a whole version, of which each partition may report a part. */
import type { Incident } from '@settee/boot/internal'
import { oneLine } from '@settee/kit/internal'
import type { ReportView } from '../api.ts'
import type { Kind } from './kind.ts'
import { reportPhrases } from './reports.ts'

export type ModuleIncident = Omit<Incident, 'module'>
export type Finding = Omit<ModuleIncident, 'since'>

/** The stuck firings of one version that have the same kind of incident and the same cause. */
interface StuckGroup {
  readonly kind: string
  /** The value of the filter `group` that lists them. */
  readonly group: string
  readonly count: number
  /** The id, the reason and the page of the oldest one. */
  readonly id: string
  readonly reason: string
  readonly page: string
}

/** @param name `NAME@VERSION`. */
export function describeVersion(
  { name: noun }: Kind,
  name: string,
  { kind, values, message }: Pick<Finding, 'kind' | 'values' | 'message'>,
): Finding {
  const page = `/${noun}s/${encodeURIComponent(name)}`
  return { id: `${noun}:${kind}:${name}`, kind, values: { [noun]: name, ...values }, message, page }
}

export function describeStuck(kind: Kind, name: string, group: StuckGroup): Finding {
  const { count, id, reason } = group
  const others = describeOthers(count)
  const finding = describeVersion(kind, name, {
    kind: group.kind,
    values: { ids: id + others, group: group.group, reason, count },
    message: `${kind.name} "${name}" with id "${id}"${others} ${kind.describeIncident(group.kind, reason)}`,
  })
  const list = `${finding.page}?only=stuck&group=${encodeURIComponent(group.group)}`
  return { ...finding, page: count > 1 ? list : group.page }
}

export function describeReports({ name: noun }: Kind, reports: ReportView): ModuleIncident {
  const { name, group, kind, count, since, why: reason } = reports
  const [id = ''] = reports.ids
  const [shownId, others] = [oneLine(id) || '…', describeOthers(count)]
  const command = `settee ${noun} dismiss-reports ${name} --group ${group}`
  const retry =
    noun === 'workflow' && kind === 'failed'
      ? `retry it with "settee workflow bulk retry ${name} --only reported --group ${group}", or `
      : ''
  const page = `/${noun}s/${encodeURIComponent(name)}`
  const hasPage = count === 1 && id !== '' && kind !== 'missedTime'
  return {
    id: `${noun}:${kind}:${name}:${group}`,
    kind,
    values: { [noun]: name, ids: shownId + others, group, reason, count, command },
    message: `${noun} "${name}" with id "${shownId}"${others} ${reportPhrases[kind]}: ${reason}; ${retry}handle it manually and run "${command}"`,
    since,
    page: hasPage ? `${page}/${encodeURIComponent(id)}` : `${page}?only=reported&group=${group}`,
  }
}

export function describeUnserved(kind: Kind, name: string, count: number): Finding {
  const message = `no application orchestrates ${kind.name} "${name}" (${count} open); run that version until all its ${kind.name}s have ended`
  const finding = describeVersion(kind, name, { kind: 'unserved', values: { count }, message })
  return { ...finding, page: `${finding.page}?only=open` }
}

function describeOthers(count: number): string {
  return count > 1 ? ` (+${count - 1})` : ''
}

/** Returns, by kind, how the incidents that several partitions report for a version become one. */
export function createCombiners(
  kind: Kind,
): Record<string, (group: readonly ModuleIncident[]) => ModuleIncident> {
  const countOf = ({ values }: ModuleIncident): number => Number(values['count'])
  const combine = (group: readonly ModuleIncident[]): ModuleIncident => {
    const oldest = group.reduce((one, other) => (other.since < one.since ? other : one))
    const { values, since } = oldest
    const [name, ids] = [String(values[kind.name]), String(values['ids'])]
    const count = group.reduce((sum, one) => sum + countOf(one), 0)
    if (oldest.kind === 'unserved') return { ...describeUnserved(kind, name, count), since }
    const id = ids.slice(0, ids.length - describeOthers(countOf(oldest)).length)
    const shared = { count, group: String(values['group'] ?? '') }
    const reason = String(values['reason'])
    if (Object.hasOwn(reportPhrases, oldest.kind)) {
      const reports = { ...shared, name, why: reason, ids: [id] }
      return group.length === 1 ? oldest : describeReports(kind, { ...oldest, ...reports })
    }
    const finding = describeStuck(kind, name, { ...oldest, ...shared, id, reason })
    return { ...finding, id: oldest.id, since }
  }
  const counted = [...kind.incidentKinds, ...Object.keys(reportPhrases), 'unserved'].map(
    (one) => [one, combine] as const,
  )
  // All partitions use the same tables.
  const alike = ['full', 'archiveTableUnwritable', 'archiveViewsMissing'].map(
    (one) => [one, (group: readonly ModuleIncident[]) => group[0]!] as const,
  )
  return Object.fromEntries([...counted, ...alike])
}
