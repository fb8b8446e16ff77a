/**
 * Holds an application's single worker, and connects it to Settee's scheduler or an XXL-Job admin.
 * The worker's code loads at the start, so that an application without jobs never loads it.
 */
import type { AppContext, InternalModuleInstance } from '@settee/boot/internal'
import { countRange, numberOption } from '@settee/kit/internal'
import type { Job } from './client/job.ts'
import { configOf, linkOf } from './client/link.ts'
import type { Handler } from './client/run.ts'
import type { Worker } from './client/worker.ts'
import { badOption } from './errors.ts'
import { maxConcurrency, type Offer, type WorkerApi } from './protocol/worker-api.ts'
import { executorApiOf } from './xxl/executor/lazy-executor.ts'

const workerKey = Symbol('worker')

export class WorkerHolder {
  worker: Worker | undefined
  readonly #create: (WorkerClass: typeof Worker) => Worker
  /** By the name of the job. */
  readonly #pendingAdds = new Map<string, (worker: Worker) => void>()

  constructor(ctx: AppContext, api: WorkerApi, concurrency: number) {
    this.#create = (WorkerClass) => new WorkerClass(ctx, api, concurrency)
  }

  get handlerNames(): readonly string[] {
    return this.worker?.handlerNames ?? [...this.#pendingAdds.keys()]
  }

  add<Payload>(offer: Offer, job: Job<Payload>, handler: Handler<Payload>): void {
    if (this.worker !== undefined) this.worker.add(offer, job, handler)
    else this.#pendingAdds.set(offer.name, (worker) => worker.add(offer, job, handler))
  }

  /** Returns the worker, and creates it on the first call. */
  get(WorkerClass: typeof Worker): Worker {
    const worker = (this.worker ??= this.#create(WorkerClass))
    for (const add of this.#pendingAdds.values()) add(worker)
    this.#pendingAdds.clear()
    return worker
  }
}

export function workerHolderOf(ctx: AppContext): WorkerHolder {
  return ctx.share(workerKey, () => {
    const config = configOf(ctx)
    const range = { ...countRange, max: maxConcurrency }
    const value = new WorkerHolder(
      ctx,
      config['xxl-admin'] === '' ? linkOf(ctx) : executorApiOf(ctx, config),
      numberOption('--job.concurrency', config.concurrency, 0, range, badOption),
    )
    const instance: InternalModuleInstance = {
      start: async () => void value.get((await import('./client/worker.ts')).Worker),
      open: () => value.worker!.start(),
      close: async () => value.worker?.stop(config['drain-limit']),
      pausing: {
        stage: 'work',
        pause: async (limitMs) => value.worker?.pause(Math.min(limitMs, config['drain-limit'])),
        resume: () => value.worker?.resume(),
      },
    }
    return { value, instance }
  })
}
