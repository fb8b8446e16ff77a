/** Finds the values in a workflow's history, and formats them for operators. */
import { writeValue } from '@settee/bolt/internal'
import { hideSecretsOf } from '@settee/kit/internal'
import { isErased, type Firing } from '@settee/scheduler/internal/module'
import type { ValueView } from '../api.ts'
import { hasSucceeded } from '../core/operation.ts'
import { findProgress, findReported, hasOpenAttempt } from '../core/progress.ts'
import { decodeResult } from '../core/summary.ts'
import { decodeValue } from '../values.ts'
import { outcomeOf, readSummary } from './outcome.ts'
import type { Recording } from './recording.ts'

/** A value that is decoded only on demand. */
interface StoredValue {
  readonly length: number
  readonly decode: () => unknown
}

/** A view has the text of a value up to this length. */
const maxInlineLength = 1000

/** @param source as the field of the method `value`. */
export function findValue(
  firing: Firing,
  recording: Recording,
  source: string,
): StoredValue | undefined {
  const { payload } = recording
  const { summary, result = '' } = firing.history!
  const name = source.slice(source.indexOf(':') + 1)
  if (source.startsWith('step:')) return findStepValue(recording, name)
  if (source.startsWith('signal:')) return findSignalValue(recording, Number(name))
  if (source.startsWith('progress:')) return findStepProgress(recording, name, summary)
  if (source.startsWith('answer:')) return findAnswerValue(recording, Number(name))
  if (source === 'status') return fromText(readSummary(summary)?.customStatus)
  if (source === 'input' && payload !== '' && payload !== '[]' && !isErased(firing))
    return { length: payload.length, decode: () => (decodeValue(payload) as unknown[])[0] }
  if (result === '' || outcomeOf(firing).status === 'unreadable') return undefined
  const { status, value } = decodeResult(result)
  return source === (status === 'succeeded' ? 'result' : 'error') ? fromText(value) : undefined
}

function findStepValue(recording: Recording, key: string): StoredValue | undefined {
  const { outcome, end } = recording.history.operations.get(key) ?? {}
  if (end?.signal === undefined) return hasSucceeded(outcome) ? fromText(outcome!.value) : undefined
  const { reply } = recording.signals[end.signal] ?? {}
  if (reply === undefined) return findSignalValue(recording, end.signal)
  const isResult = reply.kind === 'ended' && end.status === 'succeeded'
  return isResult ? fromText(decodeResult(reply.result).value) : undefined
}

function findStepProgress(
  { history }: Recording,
  key: string,
  summary: string | undefined,
): StoredValue | undefined {
  const operation = history.operations.get(key)
  if (operation === undefined) return undefined
  const stored = hasOpenAttempt(operation) ? readSummary(summary)?.progress : undefined
  return fromText(findReported(operation, stored) ?? findProgress(operation))
}

function findSignalValue(recording: Recording, index: number): StoredValue | undefined {
  const { value, length = 0 } = recording.signals[index] ?? {}
  return value === undefined ? undefined : { length, decode: () => value }
}

function findAnswerValue({ history }: Recording, index: number): StoredValue | undefined {
  const { status, value } = history.requests?.answers.get(index) ?? {}
  if (status !== 'succeeded' || value === undefined) return undefined
  return { length: value.length, decode: () => (decodeValue(value) as unknown[])[0] }
}

function fromText(text: string | undefined): StoredValue | undefined {
  return text === undefined ? undefined : { length: text.length, decode: () => decodeValue(text) }
}

export function valueViewOf(
  firing: Firing,
  recording: Recording,
  source: string,
): ValueView | undefined {
  const value = findValue(firing, recording, source)
  if (value === undefined) return undefined
  const view = { source, length: value.length }
  try {
    return value.length > maxInlineLength ? view : { ...view, text: formatValue(value) }
  } catch {
    // The method `value` reports why it is unreadable.
    return view
  }
}

/** Returns the text of `writeValue`, in which secrets are masked as in a log. */
export function formatValue({ decode }: Pick<StoredValue, 'decode'>): string {
  const decoded = decode()
  const text = writeValue(decoded) ?? '~{"$undefined":0}'
  const mask = (name: string, value: unknown): unknown =>
    typeof value === 'string' ? hideSecretsOf(name, value) : value
  if (!text.startsWith('~')) return JSON.stringify(decoded, mask)
  return `~${JSON.stringify(JSON.parse(text.slice(1)), mask)}`
}
