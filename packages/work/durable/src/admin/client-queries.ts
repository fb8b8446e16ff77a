/**
 * Answers the client; see protocol/queries.ts. The scheduler has checked the access rules, and has
 * passed a query with an `id` to the partition of that id.
 */
import { isSetteeError } from '@settee/kit/internal'
import { readAttributes } from '@settee/scheduler/internal/histories'
import { hasSignal, isOver, type Firing } from '@settee/scheduler/internal/module'
import * as v from 'valibot'
import { readAttributeFilter } from '../protocol/attributes.ts'
import { cursorPattern, maxListLimit, type Requests, type Responses } from '../protocol/queries.ts'
import type { Instances, Service } from '../server/instances.ts'
import { splitName } from '../server/kind.ts'
import type { Monitor } from '../server/monitor.ts'
import { keepUndelivered } from '../server/undelivered.ts'
import { mergeGenerations } from './continued-items.ts'
import { joinPages, listOwnPage, type OwnPage } from './list-pages.ts'
import { hasEnded, requireLive } from './lookup.ts'
import type { Row } from './open-rows.ts'
import { findErrorCode } from './search.ts'
import { callAll, callPartition, defineService } from './services.ts'

export type CancelDecision = Responses['cancel']

/** How a kind reads its firings for the client. */
export interface ClientAnswers {
  /** For each status that the client can ask for, the `only` of a list. */
  readonly groupsByStatus: Readonly<Record<string, string>>
  /** The maximum total length of a firing's events, in characters. */
  readonly maxSignalsLength: number
  status(name: string, id: string, run?: number): Promise<object>
  /** Returns the client's name of the status. */
  statusOf(row: Row): string
  awaitsEvent(row: Row, event: string): boolean | Promise<boolean>
  /** Returns the members of a list's item other than its id, version, status and start. */
  detailsOf(row: Row): object | Promise<object>
  /**
   * Returns `decision` if the result of a cancellation is already determined, and otherwise whether
   * a cancellation is waiting for a worker.
   */
  readonly examineCancel: (firing: Firing, signalId: string) => CancelState | Promise<CancelState>
}

export interface CancelState {
  readonly decision?: CancelDecision | undefined
  readonly isPending: boolean
  /** The next worker may refuse it, so a transaction must keep asking even if no worker runs. */
  readonly mayBeRefused?: boolean
}

const [id, signalId, text] = [v.string(), v.string(), v.string()]
const requestSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.variant('kind', [
    v.object({ kind: v.literal('status'), id, run: v.optional(v.number()) }),
    v.object({
      kind: v.picklist(['list', 'search']),
      attributes: v.optional(v.unknown()),
      errorCode: v.optional(v.string()),
      status: v.optional(v.string()),
      event: v.optional(v.string()),
      limit: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(maxListLimit)),
      cursor: v.optional(v.pipe(v.string(), v.regex(cursorPattern))),
    }),
    v.object({
      kind: v.literal('check'),
      id,
      signalId,
      isCancel: v.boolean(),
      stamp: v.optional(v.object({ contentHash: v.number(), isDerived: v.boolean() })),
    }),
    v.object({ kind: v.literal('cancel'), id, signalId, text }),
    v.object({
      kind: v.literal('keep'),
      id,
      signalId,
      text,
      cause: v.picklist(['ended', 'full', 'pivot', 'refused', 'unknown']),
    }),
  ]),
)

type ListRequest = Requests['search'] & { readonly name: string }
type KeepRequest = Requests['keep'] & { readonly name: string }

export interface ClientQueries {
  /** Lists one partition. */
  readonly service: Service
  readonly answer: (instances: Instances, job: string, json: string) => Promise<string>
}

/** It runs in partition 0, which has the staged texts. */
export const keepService: Service<KeepRequest, void> = defineService(
  'keep',
  ({ monitor }, request) => keepUndelivered(monitor.kind, monitor.scheduler, request.name, request),
)

export function defineClientQueries(
  answersOf: (instances: Instances) => ClientAnswers,
): ClientQueries {
  const service = defineService('listForClient', (instances, request: ListRequest) =>
    listOwn(instances, answersOf(instances), request),
  )
  async function answer(instances: Instances, job: string, json: string): Promise<object> {
    const { monitor } = instances
    const { name } = splitName({ name: job })
    const { success, output: request } = v.safeParse(requestSchema, json)
    // An empty name would list the firings of every name.
    if (!success || name === '') throw misunderstood(monitor)
    const answers = answersOf(instances)
    if ('limit' in request) {
      const attributes = readAttributeFilter(request.attributes, () => misunderstood(monitor))
      return list(instances, answers, service, { ...request, name, attributes })
    }
    if (request.kind === 'status') {
      const { run } = request
      const status = await answers.status(name, request.id, run)
      return run === undefined ? status : { ...status, run }
    }
    if (request.kind === 'keep') {
      await callPartition(instances, 0, keepService, { ...request, name })
      return {}
    }
    if (request.kind === 'check' && monitor.scheduler.knownIds.hasSignal({ ...request, job }))
      return { isDuplicate: true }
    const firing = await requireLive(monitor, name, request.id)
    if (request.kind === 'check') return check(answers, firing, request)
    return cancel(monitor, answers.examineCancel, firing, request)
  }
  return { service, answer: async (...query) => JSON.stringify(await answer(...query)) }
}

function misunderstood({ kind }: Monitor): Error {
  return kind.badOption('this server does not understand the query')
}

/** Whether the work goes on. One that remains only as an incident is not open. */
export function isOpen(firing: Firing): boolean {
  return !hasEnded(firing) && !isOver(firing)
}

async function check(
  answers: ClientAnswers,
  firing: Firing,
  request: Requests['check'],
): Promise<Responses['check']> {
  if (request.isCancel) {
    const { decision } = await answers.examineCancel(firing, request.signalId)
    if (decision === undefined) return {}
    return 'refusal' in decision ? decision : { isDuplicate: true }
  }
  if (hasSignal(firing, request.signalId)) return { isDuplicate: true }
  if (!isOpen(firing)) return { refusal: { cause: 'ended', message: 'it has ended' } }
  if (firing.history!.signalsLength < answers.maxSignalsLength) return {}
  const message = `its signals have reached the limit of ${answers.maxSignalsLength} characters`
  return { refusal: { cause: 'full', message } }
}

/**
 * Stores a cancellation as a signal. A worker decides on it, because only the worker knows whether
 * it is about to start the pivot.
 */
export async function cancel(
  monitor: Monitor,
  examineCancel: ClientAnswers['examineCancel'],
  firing: Firing,
  request: Requests['cancel'],
): Promise<CancelDecision> {
  const { durables, writer } = monitor.scheduler
  const job = firing.job.name
  const { decision: earlierDecision, isPending } = await examineCancel(firing, request.signalId)
  if (earlierDecision !== undefined) return earlierDecision
  try {
    if (!isPending) await durables.signal({ ...request, job }, true)
  } catch (error) {
    // The firing has just ended, and its outcome decides.
    if (!isSetteeError(error, 'SETTEE_JOB_CONFLICT')) throw error
  }
  const current = await requireLive(monitor, splitName(firing.job).name, request.id)
  // A signal does not wake a firing whose start is delayed.
  if (current.phase === 'deferred' && current.history!.wakeAt === 0)
    await writer.submit('due', { firing: current.id })
  const hasWorker = isRunning(current) || monitor.hasActiveWorker(current.job)
  const { decision, mayBeRefused } = await examineCancel(current, request.signalId)
  return decision ?? { outcome: hasWorker || mayBeRefused ? 'pending' : 'queued' }
}

export function isRunning({ runs }: Firing): boolean {
  return runs[0]?.phase === 'leased'
}

async function list(
  instances: Instances,
  answers: ClientAnswers,
  service: Service<ListRequest, OwnPage<object>>,
  request: ListRequest,
): Promise<object> {
  const { status, event, limit } = request
  if (status !== undefined && !Object.hasOwn(answers.groupsByStatus, status))
    throw misunderstood(instances.monitor)
  if (event !== undefined && (status ?? 'running') !== 'running') return { items: [] }
  const { items, next } = joinPages(await callAll(instances, service, request), limit)
  return { items, ...(next !== null && { next }) }
}

function listOwn(
  instances: Instances,
  answers: ClientAnswers,
  { name, status, event, limit, cursor, attributes, errorCode }: ListRequest,
): Promise<OwnPage<object>> {
  const only = event === undefined ? status && answers.groupsByStatus[status] : 'open'
  const accepts = (row: Row) =>
    event === undefined
      ? status === undefined || answers.statusOf(row) === status
      : answers.awaitsEvent(row, event)
  // A workflow that has continued as new is listed once, with its newest generation.
  const acceptsEnded = (firing: Firing): boolean =>
    instances.monitor.kind.outcomeOf(firing).status !== 'continued'
  const query = { name, only, limit, accepts, acceptsEnded, attributes, errorCode }
  return listOwnPage(instances, query, cursor, async (row) => {
    const details = {
      ...(await answers.detailsOf(row)),
      attributes: readAttributes(row.trace),
      errorCode: errorCode ?? (await findErrorCode(instances.monitor, row)),
    }
    const { version } = splitName(row.job)
    const startedAt = row.scheduledAt
    return { id: row.key, version, status: answers.statusOf(row), startedAt, ...details }
  }).then(mergeGenerations)
}
