/**
 * Errors that prove a mistake in a handler's code, so that no retry helps before a new deployment.
 * The stored reason of such a failure starts with the error's code. @format
 */
import { describeError, findRepetitionMistake, repetitionErrors } from '@settee/kit/internal'
import { cutReason, maxReasonLength } from '../protocol/engine.ts'

const codes = Object.keys(repetitionErrors)

/** The reason of a failed attempt. A handler may have wrapped the error. */
export function describeFailure(error: unknown): string {
  const mistake = findRepetitionMistake(error)
  if (mistake !== undefined) return cutReason(`${mistake.code}: ${mistake.message}`)
  return describeError(error, maxReasonLength)
}

export function isMistakeReason(reason: string): boolean {
  return reason !== '' && codes.some((code) => reason.startsWith(code))
}
