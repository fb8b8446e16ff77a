/** Shows the scheduler's reports about ended sagas or workflows. */
import { countReports, parseJobName } from '@settee/scheduler/internal/module'
import type { Firing, Scheduler } from '@settee/scheduler/internal/module'
import type { ReportView } from '../api.ts'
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

/** Returns the groups of this partition, each with its oldest `limit` ids. */
export function listOwnReports({ kind, scheduler }: Source, limit: number): ReportView[] {
  const { reports } = scheduler.state
  const families = [...reports.families.keys()].filter((family) => isOfKind(kind, family))
  return families.flatMap((family) =>
    reports.list(family).map((group) => {
      const { firings, firstKey, message, cause } = group
      // The message may have values that apply only to its own run.
      const origin = firings.has(firstKey) ? '' : `(${firstKey}) `
      return {
        name: parseJobName(family).name,
        group: group.id,
        kind: Object.hasOwn(reportPhrases, group.kind) ? group.kind : 'other',
        count: countReports(group),
        since: group.since,
        why: sanitize(message === '' ? cause : origin + message),
        ids: firings.keys().take(limit).toArray(),
      }
    }),
  )
}

/** Whether any run with the firing's id has a report that is not dismissed. */
export function isReported({ scheduler }: Source, { job, key }: Firing): boolean {
  const groups = scheduler.state.reports.list(parseJobName(job.name).family)
  return groups.some(({ firings }) => firings.has(key))
}
