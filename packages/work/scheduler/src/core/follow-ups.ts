/** Builds the firings that other firings cause: for `next`, for `onFailure`, and for a schedule. */
import { hash53 } from '@settee/kit/internal'
import { readHeaders } from '../protocol/attributes.ts'
import { stripLog } from './failure-log.ts'
import { keyOf, type Firing, type Job } from './state.ts'

export type FiringContent = Partial<
  Pick<Firing, 'key' | 'priority' | 'payload' | 'results' | 'trace'>
>

/** The firing that an `onFailure` function handles. */
export interface Failure {
  readonly id: string
  readonly reason: string
}

/** The key of a follow-up firing is hashed if it is longer than this. */
const maxKeyLength = 1000
/** It is among the trace headers of a firing that calls `onFailure`. @format */
const failureHeader = 'settee-failure'
const failureSuffix = '/onFailure'

export function buildFollowUp(previous: Firing, job: Job): FiringContent {
  const key = `${previous.job.name}/${keyOf(previous)}`
  return {
    key: key.length > maxKeyLength ? `step/${hash53(key)}` : key,
    payload: job.payload === '' ? previous.payload || previous.job.payload : '',
    results: previous.runs.map(({ result }) => result),
    trace: previous.trace,
  }
}

/** If the firing dies again after an operator's retry, the call has the same idempotency key. */
export function buildFailureCall(dead: Firing): FiringContent {
  const { priority, payload, results, trace, runs } = dead
  const id = keyOf(dead)
  const reason = stripLog(runs.find(({ phase }) => phase === 'dead')!.attempts.at(-1)?.reason ?? '')
  const headers = { ...readHeaders(trace), [failureHeader]: { id, reason } }
  return { key: id + failureSuffix, priority, payload, results, trace: JSON.stringify(headers) }
}

/** Returns undefined unless the firing calls `onFailure` instead of the handler. */
export function failureOf({ cause, trace }: Firing): Failure | undefined {
  if (cause !== 'step' || !trace.includes(`"${failureHeader}":`)) return undefined
  return readHeaders(trace)[failureHeader] as Failure | undefined
}

/** An ended firing has no trace headers any more, so only its id tells. */
export function wasFailureCall({ cause, key }: Firing): boolean {
  return cause === 'step' && key.endsWith(failureSuffix)
}

/** The enqueue that a firing of a schedule stands for; see server/schedules.ts. */
export function buildScheduledEnqueue(firing: Firing): FiringContent & { readonly key: string } {
  const { payload, policy } = firing.job
  const { key, trace, priority } = policy.schedule!
  return {
    key: `schedule/${key}/${keyOf(firing)}`,
    payload: firing.payload || payload,
    trace,
    priority,
  }
}
