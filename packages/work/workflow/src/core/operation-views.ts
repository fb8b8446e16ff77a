/** Describes the operations of a history for operators. */
import { messageCatalog } from '../message-catalog.ts'
import type { Begin, End, OperationKind, OutcomeEntry, Signal } from './entries.ts'
import type { History } from './history.ts'
import { hasSucceeded, labelOf, type Operation, type RecordedAttempt } from './operation.ts'
import { decodeResult } from './summary.ts'

export interface AttemptView {
  readonly startedAt: number
  readonly endedAt: number | undefined
  readonly status: OutcomeEntry['status'] | 'running'
  readonly error: string | undefined
}

export interface OperationView extends Pick<Begin, 'until' | 'events' | 'target'> {
  readonly key: string
  readonly kind: OperationKind
  /** The name of the step or of the other workflow, or the names of the events. */
  readonly name: string
  readonly startedAt: number
  readonly endedAt: number | undefined
  readonly status: End['status'] | 'open'
  readonly isPivot: boolean
  readonly hasCompensation: boolean
  readonly attempts: readonly AttemptView[]
  /** The attempts of the compensation. */
  readonly compensation: readonly AttemptView[]
  /** The result of a step or child, for `decodeValue`. */
  readonly valueText: string | undefined
  /** The event that a wait has consumed, with its data. */
  readonly event: Signal | undefined
  readonly error: string | undefined
}

export function viewOfOperation(
  history: History,
  operation: Operation,
  signals: readonly Signal[],
): OperationView {
  const { key, begin, end } = operation
  const { kind, at, until, events, target } = begin
  const signal = end?.signal === undefined ? undefined : signals[end.signal]
  const isOpen = history.open.has(operation)
  return {
    key,
    kind,
    name: kind === 'step' ? labelOf(key) : key.replaceAll(/^\w+\(|\)#\d+$/g, ''),
    startedAt: at,
    endedAt: isOpen ? undefined : (end ?? history.close)?.at,
    status: isOpen ? 'open' : (end?.status ?? 'cancelled'),
    isPivot: begin.isPivot === true,
    hasCompensation: begin.hasCompensation === true,
    attempts: operation.attempts.map(viewOfAttempt),
    compensation: operation.undoAttempts.map(viewOfAttempt),
    event: kind === 'wait' ? signal : undefined,
    ...resultOf(operation, signal?.reply),
    ...(until !== undefined && { until }),
    ...(events && { events }),
    ...(target && { target }),
  }
}

function resultOf(
  { key, begin: { kind, at, until }, end, outcome }: Operation,
  reply: Signal['reply'],
): Pick<OperationView, 'valueText' | 'error'> {
  if (kind === 'scope' && end?.status === 'failed' && end.winner === undefined && until) {
    const error = messageCatalog.format('workflow.scopeTimedOut', { key, ms: until - at })
    return { valueText: undefined, error }
  }
  if (reply === undefined)
    return { valueText: hasSucceeded(outcome) ? outcome!.value : undefined, error: outcome?.error }
  if (reply.kind !== 'ended')
    return { valueText: undefined, error: reply.kind === 'done' ? undefined : reply.kind }
  const { status, value, reason } = decodeResult(reply.result)
  return { valueText: status === 'succeeded' ? value : undefined, error: reason }
}

function viewOfAttempt({ begin, outcome }: RecordedAttempt): AttemptView {
  return {
    startedAt: (begin ?? outcome)!.at,
    endedAt: outcome?.at,
    status: outcome?.status ?? 'running',
    error: outcome?.error,
  }
}
