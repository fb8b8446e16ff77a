/** Reads the problem that a worker has reported for a saga or workflow. */
import { hideSecretsOf, oneLine } from '@settee/kit/internal'
import type { Firing } from '@settee/scheduler/internal/module'
import type { Problem } from '../core/problem.ts'

const maxMessageLength = 1000

export const unreadable = 'the data that the worker stored cannot be read'

/**
 * Whether the stored problem lists unused events. The text of a problem's message cannot match this
 * search by accident, because JSON escapes the quotes in it.
 */
export function hasUnhandledEvents({ memory }: Firing): boolean {
  return memory!.trouble.includes('"events":[')
}

/** Returns why the firing is stuck, or undefined if it is not. */
export function problemOf({ phase, runs, memory }: Firing): Problem | undefined {
  if (phase === 'dead') return { key: '', sentence: sanitize(runs[0]?.reason ?? '') }
  if (memory!.trouble === '') return undefined
  try {
    const { key, sentence } = JSON.parse(memory!.trouble) as Problem
    return { key: key.toWellFormed(), sentence: sanitize(sentence) }
  } catch {
    return { key: '', sentence: unreadable }
  }
}

/** Makes a worker's text safe to display: one line, limited length, and no secrets. */
export function sanitize(text: string): string {
  const ellipsis = text.length > maxMessageLength ? '…' : ''
  return oneLine(hideSecretsOf('', text.slice(0, maxMessageLength))) + ellipsis
}
