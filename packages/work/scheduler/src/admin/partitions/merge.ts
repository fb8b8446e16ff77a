/** Makes one view of those that several partitions have of the same job or worker. */
import type { TimelineEvent } from '@settee/boot/internal'
import type { FiringView, JobView, Mark, WorkerView } from '../../api.ts'
import { isWorse, statuses } from '../../statuses.ts'
import { describeOpenCount, maxTimelineFirings } from '../timeline.ts'
import { maxOpenMarks, slotCount } from '../views.ts'
import type { ResponseOf } from './service.ts'

type FiringList = ResponseOf<'firings'>

export function sumOf<Item>(items: readonly Item[], valueOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + valueOf(item), 0)
}

/** The definition and the schedule are those of the first view. */
export function mergeJobs<View extends JobView>(
  views: readonly View[],
  now: number,
  spanMs: number,
): View {
  const first = views[0]!
  // Only the first partition has the schedule, so the others count only with a firing.
  const { status, why, since, firing } = views
    .filter((one) => one === first || one.firing !== null)
    .toSorted((one, other) => byStatus(one, other) || (one.since ?? now) - (other.since ?? now))[0]!
  const last = views.flatMap((one) => one.last ?? []).toSorted(byEnd)[0] ?? null
  const incidents = views
    .flatMap((one) => one.incident ?? [])
    .filter(({ id, endedAt }) => id === last?.id || (endedAt ?? now) >= now - spanMs)
  return {
    ...first,
    status,
    why,
    since,
    firing,
    openCount: sumOf(views, (one) => one.openCount),
    deadCount: sumOf(views, (one) => one.deadCount),
    last,
    marks: thinMarks(
      views.flatMap((one) => one.marks),
      spanMs,
      firing,
    ),
    incident:
      incidents.toSorted((one, other) => byStatus(one, other) || byEnd(one, other))[0] ?? null,
    keptSince: mergeKeptSince(views),
  }
}

/** Keeps the worst ended firing of each slot, and the worst open ones. */
function thinMarks(marks: readonly Mark[], spanMs: number, firing: number | null): Mark[] {
  const slots = new Map<number, Mark>()
  const open: Mark[] = []
  for (const mark of marks) {
    if (mark.endedAt === null) {
      open.push(mark)
      continue
    }
    const slot = Math.floor((mark.endedAt * slotCount) / spanMs)
    if (!slots.has(slot) || isWorse(mark.status, slots.get(slot)!.status)) slots.set(slot, mark)
  }
  const cause = marks.filter(({ id }) => id === firing)
  return [...new Set([...slots.values(), ...open.sort(byStatus).slice(0, maxOpenMarks), ...cause])]
}

export function mergeFirings(lists: readonly FiringList[], limit: number): FiringList {
  const items: FiringView[] = lists.flatMap((one) => one.items)
  const open = items
    .filter(({ isOpen }) => isOpen)
    .sort((one, other) => byStatus(one, other) || one.scheduledAt - other.scheduledAt)
  const ended = items.filter(({ isOpen }) => !isOpen).sort(byEnd)
  const counts = statuses.map(
    (status) => [status, sumOf(lists, (one) => one.counts?.[status] ?? 0)] as const,
  )
  return {
    count: sumOf(lists, (one) => one.count),
    openCount: sumOf(lists, (one) => one.openCount ?? 0),
    listed: lists.flatMap((one) => one.listed ?? []).join(),
    counts: Object.fromEntries(counts.filter(([, count]) => count > 0)),
    keptSince: mergeKeptSince(lists),
    items: [...open, ...ended].slice(0, limit),
  }
}

export function mergeWorkers(views: readonly WorkerView[]): WorkerView[] {
  return Array.from(Map.groupBy(views, ({ worker }) => worker).values(), (group) => ({
    ...group[0]!,
    runCount: sumOf(group, (one) => one.runCount),
  }))
}

export function mergeTimelines(events: readonly TimelineEvent[]): TimelineEvent[] {
  const totals = events.filter(({ kind }) => kind === 'job')
  const firings = events
    .filter(({ kind }) => kind !== 'job')
    .sort((one, other) => one.at - other.at)
  const isOpen = ({ kind }: TimelineEvent) =>
    ['deferred', 'queued', 'active', 'dead'].includes(kind)
  return [
    ...firings.filter((one) => !isOpen(one)).slice(-maxTimelineFirings),
    ...firings.filter(isOpen).slice(0, maxTimelineFirings),
    ...Array.from(Map.groupBy(totals, ({ subject }) => subject).values(), (ofJob) => ({
      ...ofJob[0]!,
      ...describeOpenCount(sumOf(ofJob, ({ values }) => Number(values['count']))),
    })),
  ]
}

/** The list is complete only from the time at which it is complete in every partition. */
function mergeKeptSince(views: readonly { readonly keptSince: number | null }[]): number | null {
  const times = views.flatMap(({ keptSince }) => keptSince ?? [])
  return times.length === 0 ? null : Math.max(...times)
}

function byStatus(one: Pick<Mark, 'status'>, other: Pick<Mark, 'status'>): number {
  return statuses.indexOf(one.status) - statuses.indexOf(other.status)
}

/** The newest first. */
function byEnd(one: Mark, other: Mark): number {
  return (other.endedAt ?? other.scheduledAt) - (one.endedAt ?? one.scheduledAt)
}
