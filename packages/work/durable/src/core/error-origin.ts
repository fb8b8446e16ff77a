/** What is stored about an error besides its text: its kind, and where it was thrown. */
import { causesOf, framesOf, printable } from '@settee/kit/internal'
import type { StepEnding } from './step-ending.ts'

const maxStackLength = 1500
const maxStacksPerStep = 10
const causePattern = /^[\w.:-]{1,100}$/

export function isErrorCode(value: unknown): value is string {
  return typeof value === 'string' && causePattern.test(value)
}

/** Returns the first `code` among the error and its causes, or else its name. Never throws. */
export function causeOf(thrown: unknown): string {
  try {
    const errors = causesOf(thrown) as readonly { code?: unknown; name?: unknown }[]
    const candidates = [...errors.map(({ code }) => code), errors[0]?.name]
    return candidates.find(isErrorCode) ?? 'Error'
  } catch {
    return 'Error'
  }
}

/** Returns the first frames without the message, which may have secrets. Never throws. */
export function stackOf(thrown: unknown): string | undefined {
  try {
    return framesOf(thrown as Error)
      ?.slice(0, maxStackLength)
      .split('\n')
      .map((line) => printable(line))
      .join('\n')
      .toWellFormed()
  } catch {
    return undefined
  }
}

/** Adds `cause` and `stack` to a failure. A retry that fails in the same way gets no stack. */
export function withOrigin(
  ending: StepEnding,
  thrown: unknown,
  earlier: readonly StepEnding[],
): StepEnding {
  const { cause = causeOf(thrown), status, retryMs } = ending
  const isRepetition = retryMs !== undefined && earlier.at(-1)?.cause === cause
  const hasRoom = earlier.filter(({ stack }) => stack !== undefined).length < maxStacksPerStep
  const stack = status !== 'failed' && !isRepetition && hasRoom ? stackOf(thrown) : undefined
  return { ...ending, cause, ...(stack !== undefined && { stack }) }
}
