/**
 * Decides which runs of ordinary jobs get the keys of protocol/header-keys.ts. A worker joins the
 * name and the id that it is sent.
 */
import { policy as policies, type Content } from '../core/commands.ts'
import { keyOf, type Firing } from '../core/state.ts'
import { readHeaders } from '../protocol/attributes.ts'
import { escapeJobName, fitsHeader, toHeaderKey } from '../protocol/header-keys.ts'
import { parseJobName } from '../protocol/job-name.ts'
import type { Call, Start } from '../protocol/worker-api.ts'

/** It is among the trace headers of a firing, which follow-up jobs inherit. @format */
const markHeader = 'settee-header-key'

/** Returns the trace to store with a new firing. */
export function markFiring({ job, id, trace }: Pick<Call, 'job' | 'id' | 'trace'>): string {
  if (!needsMark(job, job) && !needsMark(job, id)) return trace
  return JSON.stringify({ ...readHeaders(trace), [markHeader]: '1' })
}

/**
 * Only a new job is marked, because a replay needs the keys that the past times have had.
 * @param waiting the firings that were enqueued before this declaration. One of an earlier release
 *   may have run with the plain key, if the state is from a backup.
 */
export function markJob(draft: Content<'define'>, waiting: Iterable<Firing>): Content<'define'> {
  if (draft.version !== 0 || !needsMark(draft.job, draft.job)) return draft
  if (![...waiting].every(hasMark)) return draft
  return { ...draft, policy: policies.share({ ...draft.policy, hasHeaderKeys: true }) }
}

/** The name and the id that a worker gets. */
export function keyPartsOf(firing: Firing): Pick<Start, 'job' | 'key'> {
  const { name, policy } = firing.job
  const key = keyOf(firing)
  if (policy.hasHeaderKeys) return { job: escapeJobName(name), key: toHeaderKey(key) }
  const isMarked = !fitsHeader(key) && isOrdinary(name) && hasMark(firing)
  return { job: name, key: isMarked ? toHeaderKey(key) : key }
}

function hasMark({ trace }: Firing): boolean {
  return markHeader in readHeaders(trace)
}

function needsMark(job: string, text: string): boolean {
  return !fitsHeader(text) && isOrdinary(job)
}

function isOrdinary(job: string): boolean {
  return parseJobName(job).kind === 'job'
}
