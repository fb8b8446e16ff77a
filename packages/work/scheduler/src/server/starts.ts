/** Builds the message that gives a leased run to its worker. */
import { failureOf } from '../core/follow-ups.ts'
import { retryPolicyOf } from '../core/retry-policy.ts'
import { keyOf, type Firing, type ShardRun } from '../core/state.ts'
import { isWorkflow } from '../histories/core/history.ts'
import { buildFirstPage } from '../histories/server/pages.ts'
import { managerOf } from '../protocol/job-name.ts'
import { isLargeText } from '../protocol/payload-field.ts'
import type { RunDetails, Start } from '../protocol/worker-api.ts'
import { keyPartsOf } from './run-keys.ts'

export function buildStart(run: ShardRun, details?: RunDetails): Start {
  const { token, firing, shard, shardCount, attempt, attempts } = run
  const { job, scheduledAt, results, trace } = firing
  const sent = keyPartsOf(firing)
  const wantsResult = job.policy.next.length > 0 && details?.failureReason === undefined
  // prettier-ignore
  return {
    token, job: sent.job, jobId: job.id, handler: job.policy.handler, key: sent.key, scheduledAt,
    startedAt: attempts.at(-1)!.startedAt, shard, shardCount, attempt, payload: firing.payload || job.payload,
    results, wantsResult, trace, details,
  }
}

/** Returns undefined for a saga or workflow. */
export function buildDetails(firing: Firing, hasNewFormat: boolean): RunDetails | undefined {
  const { job, cause } = firing
  if (managerOf(job.name) !== undefined) return undefined
  const failure = failureOf(firing)
  return {
    id: failure?.id ?? keyOf(firing),
    maxAttempts: retryPolicyOf(firing).maxAttempts,
    keepsResult: cause === 'call' || cause === 'person',
    takesLargeResult: hasNewFormat,
    failureReason: failure?.reason,
  }
}

/** Whether a worker of release 0.4.0 would misread the firing. */
export function needsNewWorker(firing: Firing): boolean {
  if (managerOf(firing.job.name) !== undefined) return false
  const { payload, results } = firing
  return isLargeText(payload) || results.some(isLargeText) || failureOf(firing) !== undefined
}

export function addHistory(start: Start, firing: Firing, at: number): Start {
  if (isWorkflow(firing))
    return { ...start, payload: firing.payload, history: buildFirstPage(firing, at) }
  if (firing.history === undefined) return start
  const { entries, signals } = firing.history
  return { ...start, sagaHistory: { at, entries: entries.slice(), signals: signals.slice() } }
}
