/**
 * Where the progress of a step is stored. While an attempt runs, each checkpoint's summary has its
 * newest value. The attempt's outcome then takes the value over, so no report adds an entry, and the
 * summary does not grow with the steps that wait for a retry.
 */
import type { History } from './history.ts'
import type { Operation } from './operation.ts'

/** An item of a summary. Its field names must not change. */
export interface StoredProgress {
  readonly key: string
  /** A summary can be older than the entries, and a retry can give the key to another step. */
  readonly attempt: string
  /** For `decodeValue`. */
  readonly value: string
}

/** The progress of an outcome after which the step must start from nothing. */
export const discardedProgress = ''

/** Returns the newest progress of a step that has neither succeeded nor refused. */
export function findProgress({ attempts }: Operation): string | undefined {
  for (let i = attempts.length - 1; i >= 0; i--) {
    const { outcome, progress: reported } = attempts[i]!
    if (outcome !== undefined && outcome.status !== 'unknown') return undefined
    const progress = outcome === undefined ? reported : outcome.progress
    if (progress !== undefined) return progress === discardedProgress ? undefined : progress
  }
  return undefined
}

export function listProgress(history: History, keys: Iterable<string>): StoredProgress[] {
  return [...new Set(keys)].flatMap((key) => {
    const operation = history.operations.get(key)
    const value = operation && findProgress(operation)
    return value === undefined ? [] : { key, attempt: attemptIdOf(operation!), value }
  })
}

export function hasOpenAttempt({ attempts, outcome }: Operation): boolean {
  return attempts.length > 0 && outcome === undefined
}

/** Returns what a summary has for the step's attempt, if that has no outcome. */
export function findReported(
  operation: Operation,
  stored: readonly StoredProgress[] = [],
): string | undefined {
  if (!hasOpenAttempt(operation)) return undefined
  const id = attemptIdOf(operation)
  return stored.find(({ attempt }) => attempt === id)?.value
}

function attemptIdOf({ entryIndex, attempts }: Operation): string {
  return `${entryIndex}/${attempts.length}`
}
