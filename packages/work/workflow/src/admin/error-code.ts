/** Finds the code of the error that a workflow has failed with or is held up by, without its history. */
import { causeOf, isErrorCode } from '@settee/durable/internal/core'
import { reportedProblemOf } from '@settee/durable/internal/server'
import { isOver, type Firing, type OpenItem } from '@settee/scheduler/internal/module'
import { decodeResult } from '../core/summary.ts'
import { decodeError } from '../values.ts'
import { outcomeOf, readSummary } from './outcome.ts'

export function errorCodeOf({
  firing,
  summary,
}: Pick<OpenItem, 'summary' | 'firing'>): string | undefined {
  if (firing?.phase === 'succeeded' || firing?.phase === 'cancelled' || (firing && isOver(firing)))
    return readFailure(firing)
  const { kind, cause, errorCode } = (firing && reportedProblemOf(firing)) ?? {}
  const open = readSummary(summary)?.open ?? []
  // The cause of a problem may begin with the name of a step.
  const blocker = (kind === 'bug' || kind === 'step') && cause?.split(' ').at(-1)
  return [errorCode, blocker, ...open.map((one) => one.errorCode)].find(isErrorCode)
}

function readFailure(firing: Firing): string | undefined {
  const { status } = outcomeOf(firing)
  if (status !== 'failed' && status !== 'compensated') return undefined
  try {
    return causeOf(decodeError(decodeResult(firing.history!.result!).value!))
  } catch {
    // The error was erased, or another engine has written it.
    return undefined
  }
}
