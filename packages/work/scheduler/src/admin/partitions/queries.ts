/** The read-only handlers of a scheduler with partitions. */
import type { ApiCall, TimelineEvent } from '@settee/boot/internal'
import { jobError } from '../../errors.ts'
import { describeMissing } from '../../partitions/peers.ts'
import { listWorkers, type Handlers } from '../queries.ts'
import { listJobs } from './job-list.ts'
import { mergeFirings, mergeJobs, mergeTimelines, mergeWorkers } from './merge.ts'
import { describeGaps, invokeAtFiring, type Scope } from './scope.ts'
import type { RequestOf, ResponseOf } from './service.ts'

export function createQueries(scope: Scope, now: number): Partial<Handlers> {
  const { local, own, client, others, isPlaced } = scope
  return {
    list: (request, call) =>
      readPage(
        request,
        (limit) => listJobs(scope, { ...request, limit, skip: 0 }, call),
        ({ job }) => job,
      ),
    async show(request, call) {
      if (!isPlaced(request.job)) return local.show(request, call)
      const { responses, gaps } = await readEach(scope, 'show', request, call)
      return { ...mergeJobs(responses, now, request.spanMs), ...gaps }
    },
    async firings(request, call) {
      if (!isPlaced(request.job)) return local.firings(request, call)
      return readPage(
        request,
        async (limit) => {
          const first = { ...request, limit, skip: 0 }
          const { responses, gaps } = await readEach(scope, 'firings', first, call)
          return { ...mergeFirings(responses, limit), ...gaps }
        },
        ({ id }) => id,
      )
    },
    firing: (request, call) => invokeAtFiring(scope, 'firing', request, call),
    async log(request, call) {
      const firing = request.firing ?? (await findNewest(scope, request.job))
      if (firing === undefined) return local.log(request, call)
      return invokeAtFiring(scope, 'log', { ...request, firing }, call)
    },
    async workers({ app, ...page }) {
      const busy = await client.askEach('listWorkers', { app, onlyBusy: true }, others)
      const workers = mergeWorkers([
        ...own.listWorkers({ app, onlyBusy: false }),
        ...busy.answers.flatMap(({ response }) => response),
      ])
      return {
        ...listWorkers(workers, page),
        ...describeGaps(busy.missing),
      }
    },
    async timeline(key) {
      const { answers, missing } = await client.askEach('timeline', { key })
      const gaps = missing.map(({ partition, message }): TimelineEvent => ({
        at: now,
        kind: 'untold',
        message: `the jobs of partition ${partition} could not be read`,
        subject: `job (partition ${partition})`,
        why: message,
        values: {},
        page: '/nodes',
      }))
      return [...mergeTimelines(answers.flatMap(({ response }) => response)), ...gaps]
    },
  }
}

/**
 * Partitions select their first items in another order than the merged list has. So a page is what a
 * longer list has in addition to a shorter one, and no item falls between two pages.
 */
async function readPage<List extends { readonly items: readonly unknown[] }>(
  { limit, skip = 0 }: { readonly limit: number; readonly skip?: number | undefined },
  readFirst: (count: number) => Promise<List>,
  keyOf: (item: List['items'][number]) => unknown,
): Promise<List> {
  const list = await readFirst(skip + limit)
  if (skip === 0) return list
  const earlier = new Set((await readFirst(skip)).items.map(keyOf))
  return { ...list, items: list.items.filter((item) => !earlier.has(keyOf(item))) }
}

/** Returns at least one response. */
async function readEach<Name extends 'show' | 'firings'>(
  { local, client }: Scope,
  method: Name,
  request: RequestOf<Name> & { job: string },
  call: ApiCall,
): Promise<{ responses: ResponseOf<Name>[]; gaps: ReturnType<typeof describeGaps> }> {
  const { outcomes, missing } = await client.invokeEach(method, request)
  const gaps = describeGaps(missing)
  if (outcomes.length > 0) return { responses: outcomes.map((one) => one.response), gaps }
  if (missing.length > 0) throw jobError('SETTEE_JOB_BUSY', describeMissing(missing))
  // This throws the usual error for a job that does not exist.
  return { responses: [(await local[method](request as never, call)) as ResponseOf<Name>], gaps }
}

async function findNewest({ client, isPlaced }: Scope, job: string): Promise<number | undefined> {
  if (!isPlaced(job)) return undefined
  const firings = (await client.askAll('findNewest', { job })).flatMap((one) => one ?? [])
  firings.sort(
    (one, other) => other.startedAt - one.startedAt || other.scheduledAt - one.scheduledAt,
  )
  return firings[0]?.id
}
