/** Decides what the end of the workflow's function means: a `close` entry, or an incident. */
import type { Problem } from '@settee/durable/internal/core'
import { isSetteeError } from '@settee/kit/internal'
import type { EntryData } from '../core/entries.ts'
import type { History } from '../core/history.ts'
import { messageCatalog } from '../message-catalog.ts'
import { encodeError, encodeValue } from '../values.ts'
import { describeThrown, type FunctionEnding } from './execution.ts'

export function judgeEnding(ending: FunctionEnding, history: History): EntryData | Problem {
  if (history.cancellation !== undefined) return { is: 'close', how: 'cancelled' }
  switch (ending.how) {
    case 'returned':
      return judgeResult(ending.value, history)
    case 'continued':
      return { is: 'close', how: 'continued', job: ending.job, value: ending.payload }
    case 'failed':
      return history.pivots.size === 0
        ? closeWithError(ending.error)
        : pastPivot(ending.error, history)
    case 'bug': {
      const message = messageCatalog.format('workflow.bug', {
        error: describeThrown(ending.error),
      })
      return { key: '', kind: 'bug', sentence: message }
    }
  }
}

export function closeWithError(error: unknown): EntryData {
  return { is: 'close', how: 'failed', reason: describeThrown(error), value: encodeError(error) }
}

function judgeResult(result: unknown, history: History): EntryData | Problem {
  try {
    return {
      is: 'close',
      how: 'returned',
      value: encodeValue(result, 'the result of the workflow'),
    }
  } catch (error) {
    const how = isSetteeError(error, 'SETTEE_WORKFLOW_TOO_LARGE') ? 'failed' : 'bug'
    return judgeEnding({ how, error }, history)
  }
}

function pastPivot(error: unknown, { pivots, script, operations }: History): Problem {
  const [pivot] = pivots.keys()
  const last = script.findLast((entry) => entry.is === 'end')
  const isStep = last?.status === 'failed' && operations.get(last.key)!.begin.kind === 'step'
  const message = messageCatalog.format('workflow.failedAfterPivot', {
    key: pivot!,
    error: describeThrown(error),
  })
  return { key: isStep ? last.key : '', kind: 'step', sentence: message }
}
