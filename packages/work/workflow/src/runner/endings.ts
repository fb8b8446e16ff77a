/** Decides what the end of the workflow's function means: a `close` entry, or an incident. */
import { causeOf, stackOf, type Problem } from '@settee/durable/internal/core'
import { writeResult } from '@settee/durable/internal/runner'
import type { EntryData } from '../core/entries.ts'
import type { History } from '../core/history.ts'
import { messageCatalog } from '../message-catalog.ts'
import { encodeError, encodeValue } from '../values.ts'
import { describeThrown, type FunctionEnding } from './execution.ts'

export function judgeEnding(ending: FunctionEnding, history: History): EntryData | Problem {
  if (ending.how === 'postponed') return ending.problem
  if (history.cancellation !== undefined) return { is: 'close', how: 'cancelled' }
  switch (ending.how) {
    case 'returned':
      return judgeResult(ending.value, history)
    case 'continued':
      return { is: 'close', how: 'continued', job: ending.job, value: ending.payload }
    case 'failed':
      return history.pivots.size === 0
        ? closeWithError(ending.error, ending.key)
        : pastPivot(ending.error, ending.key, history)
    case 'bug': {
      const code = history.pivots.size === 0 ? 'workflow.bug' : 'workflow.bugAfterPivot'
      const message = messageCatalog.format(code, { error: describeThrown(ending.error) })
      return {
        key: '',
        kind: 'bug',
        message,
        cause: causeOf(ending.error),
        stack: stackOf(ending.error),
      }
    }
  }
}

export function closeWithError(error: unknown, key?: string): EntryData {
  // The error of an operation is a copy. The step's outcome has the stack of the original.
  const stack = key === undefined ? stackOf(error) : undefined
  return {
    is: 'close',
    how: 'failed',
    reason: describeThrown(error),
    key,
    stack,
    value: encodeError(error),
  }
}

function judgeResult(result: unknown, history: History): EntryData | Problem {
  try {
    return {
      is: 'close',
      how: 'returned',
      value: encodeValue(result, 'the result of the workflow', writeResult),
    }
  } catch (error) {
    return judgeEnding({ how: 'bug', error }, history)
  }
}

function pastPivot(
  error: unknown,
  key: string | undefined,
  { pivots, script, operations }: History,
): Problem {
  const [pivot] = pivots.keys()
  const last = script.findLast((entry) => entry.is === 'end')
  const isStep = last?.status === 'failed' && operations.get(last.key)!.begin.kind === 'step'
  const message = messageCatalog.format('workflow.failedAfterPivot', {
    key: pivot!,
    error: describeThrown(error),
  })
  return {
    key: key ?? (isStep ? last.key : ''),
    kind: 'step',
    message,
    errorCode: causeOf(error),
  }
}
