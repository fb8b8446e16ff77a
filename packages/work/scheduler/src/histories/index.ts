/** Internal exports for `@settee/workflow`. They are not a stable API. */
import type { AppContext } from '@settee/boot/internal'
import { linkOf } from '../client/link.ts'
import { HistoryLink } from './client/link.ts'
import type { HistoryApi } from './protocol/api.ts'

export { encodePayload } from '../client/job.ts'
export { jobError } from '../errors.ts'
export * from '../protocol/attributes.ts'
export { checkCall } from '../protocol/call.ts'
export { checkLimit, checkLimitKey, type Limit } from '../protocol/limit.ts'
export { maxStepClaims, type PermitApi } from '../protocol/permits.ts'
export * from './protocol/history.ts'
export { reusingPrefix, stagedRef, undoPrefix } from '../protocol/marked-text.ts'
export type { SummaryRevision } from './protocol/summary-revision.ts'
export { maxTraceLength } from '../protocol/worker-api.ts'
export { addRunHead, readRunFacts } from './protocol/runs.ts'
export type { RunApi, RunEntry, RunFacts, RunHead } from './protocol/runs.ts'
export { keyOfRequest, requestKeyLength } from './protocol/requests.ts'
export type { RequestCall, RequestState } from './protocol/requests.ts'
export { HistoryLink, type HistoryApi }

/** Uses the application's connection to the scheduler. */
export function historyLinkOf(ctx: AppContext): HistoryLink {
  return new HistoryLink(linkOf(ctx).caller)
}
export * from '../protocol/search-terms.ts'
