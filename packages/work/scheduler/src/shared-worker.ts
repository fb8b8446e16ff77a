/** An application's single worker, for code that needs it at once. */
import type { AppContext } from '@settee/boot/internal'
import { Worker } from './client/worker.ts'
import { workerHolderOf } from './worker-holder.ts'

export function workerOf(ctx: AppContext): Worker {
  return workerHolderOf(ctx).get(Worker)
}
