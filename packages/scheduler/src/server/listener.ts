/** The scheduler's Bolt listener. It validates the frames; the handlers validate their content. */
import { createExchangeListener, type ExchangeServerContext } from '@settee/bolt'
import type { Listener } from '@settee/wire'
import type { WorkerApi } from '../protocol/worker-api.ts'
import { protocol } from '../protocol/frames.ts'
import type { Durables } from './durables.ts'
import type { ManagedJobs } from './managed-jobs.ts'
import type { Receipts } from './receipts.ts'

/** The handlers behind the listener. `worker` is the id from the client's hello. */
export interface ListenerHandlers {
  /** Called for each worker request, and never for a client that only enqueues. */
  workerApiOf(worker: string): WorkerApi
  readonly durables: Pick<Durables, 'save' | 'signal' | 'watch'>
  readonly managedJobs: Pick<ManagedJobs, 'put' | 'get' | 'delete' | 'list'>
  readonly receipts: Pick<Receipts, 'enqueue' | 'check'>
  /**
   * Called when the worker's connection was lost or replaced. It is never called after a newer
   * connection of that worker has begun to be served. It may be called for a worker that has never
   * joined.
   */
  leave(worker: string): void
}

/** @throws SETTEE_JOB_BAD_OPTION if the port would be reachable without authentication. */
export function createListener(
  scheduler: ListenerHandlers,
  ctx: ExchangeServerContext,
  host: string,
  port: number,
): Listener {
  return createExchangeListener({
    protocol,
    ctx,
    name: 'job',
    host,
    port,
    danger: 'start and take all jobs',
    welcome: (worker) => ({
      answerer: {
        join: (profile) => scheduler.workerApiOf(worker).join(profile),
        poll: (heldRuns) => scheduler.workerApiOf(worker).poll(heldRuns),
        report: (report) => scheduler.workerApiOf(worker).report(report),
        save: ({ token, checkpoint }) => scheduler.durables.save(worker, token, checkpoint),
        signal: (signal) => scheduler.durables.signal(signal),
        watch: ({ job, id }) => scheduler.durables.watch(job, id),
        enqueue: (call) => scheduler.receipts.enqueue(call),
        check: async (call) => scheduler.receipts.check(call),
        put: (request) => scheduler.managedJobs.put(request),
        get: async (name) => scheduler.managedJobs.get(name),
        delete: (name) => scheduler.managedJobs.delete(name),
        list: async ({ app, after }) => scheduler.managedJobs.list(app, after),
      },
      leave: () => scheduler.leave(worker),
    }),
  })
}
