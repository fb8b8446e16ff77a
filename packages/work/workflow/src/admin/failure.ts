/** Finds out from its history where and why a workflow has failed or is stuck. */
import { hasEnded, sanitizeLines } from '@settee/durable/internal/admin'
import { problemOf, sanitize } from '@settee/durable/internal/server'
import { undoSuffix } from '@settee/durable/internal/text'
import { causesOf } from '@settee/kit/internal'
import type { Firing } from '@settee/scheduler/internal/module'
import type { WorkflowDetail } from '../api.ts'
import type { History } from '../core/history.ts'
import type { Operation } from '../core/operation.ts'
import { messageCatalog } from '../message-catalog.ts'
import { decodeError } from '../values.ts'

type CodedError = Error & { readonly code?: string | number }

/** Returns an error and its causes, or nothing if the text is absent or in another engine's form. */
function readErrors(text: string | undefined): readonly CodedError[] {
  try {
    return text === undefined ? [] : (causesOf(decodeError(text)) as CodedError[])
  } catch {
    return []
  }
}

/** Returns the operation whose failure has ended the function. Release 0.3.0 did not store its key. */
export function findFailedOperation({ close, operations, script }: History): Operation | undefined {
  if (close?.key) return operations.get(close.key)
  const errors = readErrors(close?.value)
  const ends = script.filter((entry) => entry.is === 'end')
  const failed = ends
    .filter(({ status }) => status === 'failed')
    .map(({ key }) => operations.get(key)!)
  const source = failed.findLast(({ begin, outcome }) => {
    if (begin.kind === 'child') return errors.some(({ code }) => code === 'SETTEE_WORKFLOW_FAILED')
    const [own] = readErrors(outcome?.value)
    return errors.some(({ name, message }) => name === own?.name && message === own.message)
  })
  // The code may have answered the last outcome with an error of its own.
  return source ?? (ends.at(-1)?.status === 'failed' ? failed.at(-1) : undefined)
}

/** Whether the workflow has failed by a decision of its code or of a service. */
export function hasRefused(history: History): boolean {
  if (history.finish?.report?.kind === 'failed') return false
  if (findFailedOperation(history)?.outcome?.status === 'failed') return true
  return readErrors(history.close?.value).some(({ code }) => code === 'SETTEE_SAGA_REFUSED')
}

/** What blocks the workflow now has precedence over the failure that it is compensating. */
export function failureViewOf(firing: Firing, history: History): WorkflowDetail['failure'] {
  const problem = hasEnded(firing) ? undefined : problemOf(firing)
  const { close } = history
  if (problem?.key || problem?.stack) {
    const view = describe(history, problem.key, problem)
    if (view === undefined || view.errors.length > 0) return view
    // The history has no entry for the error of a bug.
    const { message } = problem
    return { ...view, errors: [messageCatalog.identify(message)?.values['error'] ?? message] }
  }
  if (close?.how !== 'failed') return undefined
  return describe(history, findFailedOperation(history)?.key ?? '', close)
}

function describe(
  history: History,
  step: string,
  thrown: { readonly value?: string | undefined; readonly stack?: string | undefined },
): WorkflowDetail['failure'] {
  const operation = history.find(step)
  const attempts = step.endsWith(undoSuffix) ? operation?.undoAttempts : operation?.attempts
  const outcomes = attempts?.flatMap(({ outcome }) => outcome ?? []) ?? []
  const errors = readErrors(thrown.value ?? outcomes.at(-1)?.value).map(({ name, code, message }) =>
    sanitize(`${name}${code === undefined ? '' : ` [${code}]`}: ${message}`),
  )
  // The function gets a copy of a step's error, so only the step knows where it was thrown.
  const stack = sanitizeLines(outcomes.findLast((one) => one.stack)?.stack ?? thrown.stack)
  return errors.length > 0 || stack !== '' ? { step, errors, stack } : undefined
}
