/** The admin handlers of traces. All of them are read-only, and run in the store's thread. */
import { bootError, type ApiHandlers } from '@settee/boot/internal'
import { parseTimeRange } from '@settee/boot/internal/archive'
import type { Clock } from '@settee/kit/internal'
import type { observeApi } from '../api.ts'
import type { TraceFinder } from '../store/fragments.ts'
import type { StoreThread } from '../store/store-thread.ts'
import { findTraces } from './find-traces.ts'

/**
 * @param finder finds traces, on all nodes if this is a cluster. The statistics come from this node
 *   alone.
 */
export function createTraceHandlers(
  thread: StoreThread,
  finder: TraceFinder,
  clock: Clock,
): ApiHandlers<typeof observeApi.methods> {
  return {
    traces({ since, until, ...query }) {
      const range = parseTimeRange({ since, until }, clock.now())
      const before = Math.min(query.before || Infinity, range.until)
      // Queries go to other nodes as JSON, in which 0 means no limit.
      return findTraces(finder, {
        ...query,
        notBefore: range.since,
        before: before === Infinity ? 0 : before,
      })
    },
    trace: async ({ traceId }) => (await finder.trace(traceId)) ?? throwTraceNotFound(traceId),
    map: ({ minutes }) => thread.query('map', minutes),
    operations: async ({ service, minutes, limit, skip }) =>
      (await thread.query('operations', service, minutes, skip + limit)).slice(skip),
    series: ({ service, name, minutes }) => thread.query('series', service, name, minutes),
    store: async () => ({ ...(await thread.query('state')), otlpAddress: thread.address }),
  }
}

function throwTraceNotFound(traceId: string): never {
  const reason = 'it may have expired, or sampling may have discarded it'
  throw bootError('SETTEE_HTTP_NOT_FOUND', `there is no trace ${traceId}; ${reason}`)
}
