/** The scheduler alone in its process, so that it can be killed. Takes the flags of the control plane. */
import { answerLines } from '@settee/interop/lines'
import type { Definition } from '../../../packages/work/scheduler/src/core/options.ts'
import { startAdmin } from '../../../packages/work/scheduler/test/support/xxl/peers.ts'

const admin = await startAdmin(new AsyncDisposableStack(), { argv: process.argv.slice(2) })

await answerLines<{ job: string; definition: Definition }>({
  define: ({ job, definition }) => admin.define(job, definition),
  fire: ({ job, definition }) => admin.fire(job, definition),
  pause: ({ job }) => admin.engine.catalog.pause(job),
  cancel: ({ job }) => admin.cancel(job),
  see: ({ job }) => admin.see(job),
  workers: admin.workers,
})
