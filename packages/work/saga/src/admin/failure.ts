/** Finds the error that blocks a saga, or that has made it fail. */
import { hasEnded, sanitizeLines } from '@settee/durable/internal/admin'
import { problemOf, sanitize } from '@settee/durable/internal/server'
import type { Firing } from '@settee/scheduler/internal/module'
import type { SagaDetail } from '../api.ts'
import type { SagaLog } from '../core/saga-log.ts'

/** Returns undefined without a stack, because the saga log shows the message already. */
export function failureViewOf(firing: Firing, sagaLog: SagaLog | undefined): SagaDetail['failure'] {
  const problem = hasEnded(firing) ? undefined : problemOf(firing)
  const entries = sagaLog?.entries ?? []
  if (entries.some((one) => one.is === 'finish' && one.verdict === 'succeeded')) return undefined
  const failures = entries.filter((one) => one.is === 'end').filter((one) => one.stack)
  const last = failures.findLast(({ key }) =>
    problem ? key === problem.key : sagaLog!.slots.get(key)?.ending?.error !== undefined,
  )
  const stack = sanitizeLines(last?.stack ?? problem?.stack)
  if (stack === '') return undefined
  return {
    step: last?.key ?? problem!.key,
    errors: last?.error ? [sanitize(last.error)] : problem ? [problem.message] : [],
    stack,
  }
}
