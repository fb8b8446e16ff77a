/** Shows the scheduler's reports about ended sagas or workflows. */
import { callName, countReports, formatJobName } from '@settee/scheduler/internal/module'
import { parseJobName, readReport } from '@settee/scheduler/internal/module'
import type { Firing, ReportGroup, Scheduler } from '@settee/scheduler/internal/module'
import type { ReportView } from '../api.ts'
import { parseFullName } from '../protocol/full-name.ts'
import { isOfKind, type Kind } from './kind.ts'
import { sanitize } from './problem.ts'

interface Source {
  readonly kind: Kind
  readonly scheduler: Scheduler
}

/** The words after the name and id, by the kind of the report, which is also that of its incident. */
export const reportPhrases: Readonly<Record<string, string>> = {
  failed: 'has failed',
  cleanUp: 'has failed to clean up',
  unreadError: 'has ignored an error',
  leftEffect: 'may have left an effect behind',
  unusedEvent: 'has left an event unused in an earlier run',
  missedTime: 'was not started by its schedule',
  other: 'has ended with one of many different problems',
}

export interface ReportFilter {
  /** `NAME` or `NAME@VERSION`. All versions share their reports. */
  readonly name?: string | undefined
  readonly id?: string | undefined
  readonly group?: string | undefined
}

/** Returns the groups of this partition that have a matching report. */
export function selectReports(
  { kind, scheduler }: Source,
  { name, id, group }: ReportFilter,
): (readonly [family: string, group: ReportGroup])[] {
  const { reports } = scheduler.state
  const families = name
    ? [formatJobName(kind.name, parseFullName(name).name)]
    : [...reports.families.keys()].filter((family) => isOfKind(kind, family))
  return families.flatMap((family) =>
    reports
      .list(family)
      .filter((one) => one.id === (group ?? one.id) && (id === undefined || one.firings.has(id)))
      .map((one) => [family, one] as const),
  )
}

/** Returns the groups of this partition, each with its oldest `limit` ids. */
export function listOwnReports(source: Source, limit: number): ReportView[] {
  return selectReports(source, {}).map((one) => viewOfReports(source, ...one, limit))
}

export function viewOfReports(
  source: Source,
  family: string,
  group: ReportGroup,
  limit: number,
): ReportView {
  return {
    name: parseJobName(family).name,
    group: group.id,
    kind: Object.hasOwn(reportPhrases, group.kind) ? group.kind : 'other',
    count: countReports(group),
    since: group.since,
    why: sanitize(findMessage(source, family, group) || group.cause),
    ids: group.firings.keys().take(limit).toArray(),
  }
}

/** A message may have values that apply only to its own run, so it is that of the oldest report. */
function findMessage({ scheduler }: Source, family: string, group: ReportGroup): string {
  const [oldest] = group.firings
  if (oldest === undefined) return ''
  const [key, run] = oldest
  if (key === group.firstKey) return group.message
  const firing = scheduler.state.durables.get(callName(family, key))
  return firing?.id === run ? (readReport(firing.history!)?.message ?? '') : ''
}

/** Whether any run with the firing's id has a report that is not dismissed. */
export function isReported(
  { scheduler }: Pick<Source, 'scheduler'>,
  { job, key }: Pick<Firing, 'job' | 'key'>,
): boolean {
  const groups = scheduler.state.reports.list(parseJobName(job.name).family)
  return groups.some(({ firings }) => firings.has(key))
}
