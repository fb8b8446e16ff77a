/**
 * The list of jobs. Partition 0 lists all of them, and the few that have firings in other partitions
 * are then counted and shown with their worst status.
 */
import type { ApiCall } from '@settee/boot/internal'
import { hasProblem, isWorse, statuses, type Status } from '../../statuses.ts'
import { compareJobs } from '../queries.ts'
import { mergeJobs } from './merge.ts'
import { describeGaps, type Scope } from './scope.ts'
import type { JobSummary, RequestOf, ResponseOf } from './service.ts'

export async function listJobs(
  { local, client, own, others }: Scope,
  request: RequestOf<'list'>,
  call: ApiCall,
): Promise<ResponseOf<'list'>> {
  const { match, only, limit, spanMs } = request
  const found = await client.askEach('summarizeUsed', { match }, others)
  const elsewhere = found.answers.flatMap(({ response }) => response)
  const names = new Set(elsewhere.map(({ job }) => job))
  const here = await own.summarize({ jobs: [...names] })
  const spread = mergeSummaries([...here, ...elsewhere])
  const list = await local.list({ ...request, limit: limit + names.size }, call)

  const totals = new Map<Status, number>(list.counts.map(({ status, count }) => [status, count]))
  for (const { status } of here) totals.set(status, Math.max((totals.get(status) ?? 0) - 1, 0))
  for (const { status } of spread) totals.set(status, (totals.get(status) ?? 0) + 1)
  const counts = statuses
    .map((status) => ({ status, count: totals.get(status) ?? 0 }))
    .filter(({ count }) => count > 0)

  const jobs = spread
    .filter(({ status }) => only === undefined || status === only)
    .sort((one, other) => rankOf(one) - rankOf(other) || (one.job < other.job ? -1 : 1))
    .slice(0, limit)
    .map(({ job }) => job)
  const partitions = jobs.length === 0 ? [] : [0, ...found.answers.map((one) => one.partition)]
  const shown = await client.askEach('view', { jobs, spanMs }, partitions)
  const views = Map.groupBy(
    shown.answers.flatMap(({ response }) => response),
    ({ job }) => job,
  )
  const items = [
    ...list.items.filter(({ job }) => !names.has(job)),
    ...views.values().map((group) => mergeJobs(group, list.now, spanMs)),
  ]
  return {
    ...list,
    count: counts.reduce(
      (sum, one) => sum + ((only ?? one.status) === one.status ? one.count : 0),
      0,
    ),
    counts,
    items: items.sort(compareJobs).slice(0, limit),
    ...describeGaps([...found.missing, ...shown.missing]),
  }
}

function mergeSummaries(summaries: readonly JobSummary[]): JobSummary[] {
  return Array.from(
    Map.groupBy(summaries, ({ job }) => job),
    ([job, group]) => ({
      job,
      status: group
        .map((one) => one.status)
        .reduce((one, other) => (isWorse(other, one) ? other : one)),
      hasLastFailed: group.some((one) => one.hasLastFailed),
    }),
  )
}

function rankOf({ status, hasLastFailed }: JobSummary): number {
  return hasProblem(status) ? statuses.indexOf(status) : statuses.length + Number(!hasLastFailed)
}
