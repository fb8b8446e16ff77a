/** Internal exports for `@settee/workflow`. They are not a stable API. */
import type { AppContext } from '@settee/boot/internal'
import { linkOf } from './client/link.ts'
import { LongLink } from './client/long-link.ts'
import type { LongHistoryApi } from './protocol/long-api.ts'

export { encodePayload } from './client/job.ts'
export { jobError } from './errors.ts'
export * from './protocol/attributes.ts'
export { checkCall } from './protocol/call.ts'
export { checkLimit, checkLimitKey, type Limit } from './protocol/limit.ts'
export { maxStepClaims, type PermitApi } from './protocol/permits.ts'
export * from './protocol/long-history.ts'
export { reusingPrefix, stagedRef } from './protocol/marked-text.ts'
export type { SummaryRevision } from './protocol/summary-revision.ts'
export { maxTraceLength } from './protocol/worker-api.ts'
export { addRunHead, readRunFacts } from './protocol/runs.ts'
export type { RunApi, RunEntry, RunFacts, RunHead } from './protocol/runs.ts'
export { keyOfRequest, requestKeyLength } from './protocol/requests.ts'
export type { RequestCall, RequestState } from './protocol/requests.ts'
export { LongLink, type LongHistoryApi }

/** Uses the application's connection to the scheduler. */
export function longHistoryOf(ctx: AppContext): LongLink {
  return new LongLink(linkOf(ctx).caller)
}
