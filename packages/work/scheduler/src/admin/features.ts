/** What the views of a job and a firing say about keys, results, batches and applications' schedules. */
import type { FiringDetail, JobDetail } from '../api.ts'
import { failureOf } from '../core/follow-ups.ts'
import { holderOf } from '../core/keys.ts'
import type { Firing, Job, State } from '../core/state.ts'
import { unstoredMark } from '../protocol/job-client.ts'

/** A page asks for its firing every few seconds. */
const maxShownLength = 32 * 1024

export function describeJobFeatures({ jobs }: State, job: Job): Pick<JobDetail, 'features'> {
  const { name, policy, keys } = job
  const { schedule, next, batch, hasOnFailure } = policy
  // A job gets its table of keys before its first schedule.
  const others = keys === undefined ? [] : jobs.values()
  let scheduleCount = 0
  for (const other of others)
    if (other.policy.schedule && other.policy.next[0] === name) scheduleCount++
  const scheduleOf = schedule ? { job: next[0]!, key: schedule.key } : null
  return {
    features: {
      takesBatches: batch === true,
      hasOnFailure: hasOnFailure === true,
      scheduleCount,
      scheduleOf,
    },
  }
}

export function describeContent(
  firing: Firing,
): Pick<FiringDetail, 'payload' | 'result' | 'heldKey' | 'failureOf'> {
  const [holder, failure] = [holderOf(firing), failureOf(firing)]
  const results = firing.runs.map(({ result }) => result).filter((one) => one !== '')
  const result = results.map((one) => (one.startsWith(unstoredMark) ? `(${one.slice(1)})` : one))
  return {
    payload: shorten(firing.payload),
    ...(results.length > 0 && { result: shorten(result.join('\n')) }),
    ...(holder && { heldKey: { key: holder.key, mode: holder.mode } }),
    ...(failure && { failureOf: failure.id }),
  }
}

function shorten(text: string): string {
  if (text.length <= maxShownLength) return text
  return `${text.slice(0, maxShownLength).toWellFormed()}… (${text.length} characters)`
}
