/** Internal exports for the runners of sagas and workflows. They are not a stable API. */
import type { AppContext } from '@settee/boot/internal'
import { EagerStarts } from './client/eager-starts.ts'
import { linkOf } from './client/link.ts'
import { eagerExchanges, type EagerApi } from './protocol/eager.ts'
import { workerOf } from './shared-worker.ts'

/**
 * Lets the firings of `job` that this application enqueues start in its own worker. Call it when
 * the worker has the job's handler, and that handler has loaded its code.
 */
export function allowEagerStarts(ctx: AppContext, job: string): void {
  const { caller } = linkOf(ctx)
  const api: EagerApi = {
    time: () => caller.call(eagerExchanges.time, {}),
    start(request) {
      const { payload, trace } = request.call
      return caller.bulk(eagerExchanges.start, request, payload.length + trace.length)
    },
    finish: (report) => caller.call(eagerExchanges.finish, report),
  }
  caller.eagerStarts ??= new EagerStarts(workerOf(ctx), api, ctx.clock)
  caller.eagerStarts.allow(job)
}
