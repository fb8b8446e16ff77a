/** The scheduler's Bolt listener. It validates the frames; the handlers validate their content. */
import {
  createExchangeListener,
  type Answerer,
  type Exchanges,
  type ExchangeServerContext,
  type Visit,
} from '@settee/bolt/internal'
import { openAccess, type Caller } from '@settee/kit/internal'
import type { Connection, Listener } from '@settee/wire/internal'
import type { JobRights } from '../core/roster.ts'
import { jobError } from '../errors.ts'
import { partitionExchanges } from '../protocol/partitions.ts'
import type { WorkerApi } from '../protocol/worker-api.ts'
import { eagerExchanges } from '../protocol/eager.ts'
import { exchanges, protocol } from '../protocol/frames.ts'
import { inspectionExchanges } from '../protocol/inspections.ts'
import { isJobWide, jobClientExchanges } from '../protocol/job-client.ts'
import { historyExchanges } from '../histories/protocol/frames.ts'
import type { Durables } from './durables.ts'
import type { EagerStarts } from './eager-starts.ts'
import { requireEnqueue, rightsOf } from './job-access.ts'
import type { WorkflowHistories } from '../histories/server/histories.ts'
import type { JobChanges } from './job-changes.ts'
import type { JobReads } from './job-reads.ts'
import type { Schedules } from './schedules.ts'
import type { ManagedJobs } from './managed-jobs.ts'
import type { PartitionHooks } from './partitioning.ts'
import type { Permits } from './permits/permits.ts'
import type { Receipts } from './receipts.ts'

/** The handlers behind the listener. `worker` is the id from the client's hello. */
export interface ListenerHandlers {
  /** Called for each worker request, and never for a client that only enqueues. */
  workerApiOf(worker: string, silenceMs?: number, rights?: JobRights): WorkerApi
  readonly durables: Pick<Durables, 'save' | 'signal' | 'watch' | 'query' | 'endNotices'>
  readonly histories: Pick<
    WorkflowHistories,
    | 'launch'
    | 'outcome'
    | 'attempts'
    | 'staging'
    | 'inspections'
    | 'runs'
    | 'requests'
    | 'setAttributes'
  >
  readonly eagerStarts: Pick<EagerStarts, 'apiOf'>
  readonly managedJobs: Pick<ManagedJobs, 'put' | 'get' | 'delete' | 'list'>
  readonly permits: Pick<Permits, 'steps' | 'held'>
  readonly receipts: Pick<Receipts, 'enqueue' | 'probe' | 'submit'>
  readonly jobReads: Pick<JobReads, 'status' | 'result' | 'findKey' | 'count' | 'list'>
  readonly jobChanges: Pick<JobChanges, 'apply'>
  readonly schedules: Pick<Schedules, 'list'>
  /**
   * Called when the worker's connection was lost or replaced. It is never called after a newer
   * connection of that worker has begun to be served. It may be called for a worker that has never
   * joined.
   */
  leave(worker: string): void
  readonly partitioning?: PartitionHooks
}

const ownExchanges = {
  ...exchanges,
  ...historyExchanges,
  ...eagerExchanges,
  ...inspectionExchanges,
  ...jobClientExchanges,
}
export const clientExchanges: Exchanges = { ...ownExchanges, ...partitionExchanges }

/** @throws SETTEE_JOB_BAD_OPTION if the port would be reachable without authentication. */
export function createListener(
  scheduler: ListenerHandlers,
  ctx: ExchangeServerContext,
  host: string,
  port: number,
): Listener & { disconnectClients(): void } {
  const connections = new Set<Connection>()
  const disconnectClients = (): void => {
    for (const one of connections)
      one.close(jobError('SETTEE_JOB_CLOSED', 'the scheduler now has partitions'))
  }
  const address = { name: 'job', host, port }
  const listener = createClientListener(ctx, address, (worker, connection, caller) => {
    const visit = scheduler.partitioning?.welcome(worker, caller)
    if (visit !== undefined) return visit
    connections.add(connection)
    const answerer = createAnswerer(scheduler, worker, rightsOf(ctx.access ?? openAccess, caller))
    return {
      answerer: { ...answerer, routes: refuse, joinShare: refuse, pollShare: refuse },
      leave() {
        connections.delete(connection)
        scheduler.leave(worker)
      },
    }
  })
  return Object.assign(listener, { disconnectClients })
}

/** Throws like {@link createListener}. */
export function createClientListener(
  ctx: ExchangeServerContext,
  address: { readonly name: string; readonly host: string; readonly port: number },
  welcome: (worker: string, connection: Connection, caller: Caller | undefined) => Visit,
): Listener {
  const danger = 'start and take all jobs'
  return createExchangeListener({
    protocol: { ...protocol, exchanges: clientExchanges },
    ctx,
    ...address,
    danger,
    welcome,
  })
}

async function refuse(): Promise<never> {
  throw jobError('SETTEE_JOB_CLOSED', 'the scheduler has only one partition')
}

/** A worker needs no right to report on the runs that it already has. */
export function createAnswerer(
  scheduler: ListenerHandlers,
  worker: string,
  rights: JobRights,
): Answerer<typeof ownExchanges> {
  const { durables, histories, receipts, managedJobs, eagerStarts, jobReads } = scheduler
  /** Returns the request if the client has the right `enqueue` on its job. */
  const allow = <Request extends { readonly job: string }>(request: Request): Request => {
    requireEnqueue(rights, request.job)
    return request
  }
  /** For a request that reads or changes what other services have enqueued. */
  const allowAll = <Request extends { readonly job: string }>(request: Request): Request => {
    const denial = rights('run', request.job)
    if (denial !== undefined) throw denial
    return request
  }
  return {
    join: (profile) => scheduler.workerApiOf(worker, undefined, rights).join(profile),
    poll: (heldRuns) => scheduler.workerApiOf(worker).poll(heldRuns),
    report: (report) => scheduler.workerApiOf(worker, undefined, rights).report(report),
    time: () => eagerStarts.apiOf(worker, rights).time(),
    start: (request) => eagerStarts.apiOf(worker, rights).start(request),
    finish: (report) => eagerStarts.apiOf(worker, rights).finish(report),
    save: ({ token, checkpoint }) => durables.save(worker, token, checkpoint),
    signal: (signal) => durables.signal(allow(signal)),
    watch: (request) => durables.watch(allow(request).job, request.id),
    awaitEnds: (request) => durables.endNotices.awaitEnds(allow(request).job, request.ids),
    query: (request) => durables.query(allow(request).job, request.text),
    enqueue: (call) => receipts.enqueue(allow(call)),
    check: async (call) => receipts.probe(allow(call)),
    submit: ({ call, isCheck }) => receipts.submit(allow(call), isCheck),
    status: (request) => jobReads.status(allow(request).job, request.id),
    result: (request) => jobReads.result(allow(request).job, request.id, request.mayWait),
    findKey: async (request) => jobReads.findKey(allow(request).job, request.key),
    counts: (request) => jobReads.count(allow(request).job),
    firings: (request) => jobReads.list(allowAll(request)),
    schedules: async (request) =>
      scheduler.schedules.list(allowAll(request).job, request.after, request.limit),
    change: (request) =>
      scheduler.jobChanges.apply((isJobWide(request.change) ? allowAll : allow)(request), rights),
    put: (request) => managedJobs.put(request, rights),
    get: async (name) => managedJobs.get(allow(name)),
    delete: (name) => managedJobs.delete(allow(name)),
    list: async ({ app, after }) => managedJobs.list(app, after, rights),
    launch: ({ call, signal }) => histories.launch(allow(call), signal),
    launchRun: ({ call, signal }) => histories.runs.launchRun(allow(call), signal),
    prepareRun: (request) =>
      histories.runs.prepareRun(allow(request).job, request.id, request.mayRestart),
    runOutcome: (request) => histories.runs.runOutcome(allow(request).job, request.id, request.run),
    probe: async (call) => receipts.probe(allow(call)),
    post: (signal) => durables.signal(allow(signal)),
    append: ({ token, checkpoint }) => histories.attempts.append(worker, token, checkpoint, rights),
    read: ({ token, entryIndex, signalIndex, wantsSerials }) =>
      histories.attempts.read(worker, token, entryIndex, signalIndex, wantsSerials),
    listen: ({ token, seen }) => histories.attempts.listen(worker, token, seen, false),
    summary: async ({ token }) => histories.attempts.readSummary(worker, token),
    setAttributes: (update) => histories.setAttributes(worker, update),
    outcome: (request) => histories.outcome(allow(request).job, request.id),
    request: (call) => histories.requests.request(allow(call)),
    stage: (request) =>
      histories.staging.stage(allow(request).job, request.id, request.text, request.isTemporary),
    claim: (request) => scheduler.permits.steps.claim(worker, request, rights),
    awaitOffer: ({ token }) => scheduler.permits.steps.awaitOffer(worker, token),
    holdPermits: (request) => scheduler.permits.held!.hold(worker, request, rights),
    awaitPermits: () => scheduler.permits.held!.awaitOffer(worker),
    unstage: (request) => histories.staging.unstage(allow(request).job, request.id),
    inspect: (request) => histories.inspections.serve(allow(request).job, request.id, request.text),
    readInspection: async ({ key, from }) => histories.inspections.read(worker, key, from),
    answerInspection: async ({ key, text }) => histories.inspections.answer(worker, key, text),
  }
}
