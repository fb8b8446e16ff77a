/**
 * Decides which outcomes still hold when a retry continues a failed workflow. The function gets
 * them again, and their steps are not called. It gets them in their first order, or else concurrent
 * branches would swap their keys, and a race could have another winner.
 */
import type { EntryData, EntryOf } from './entries.ts'
import { hasSucceeded, type Operation } from './operation.ts'

/**
 * @param operation a retry is discarding it.
 * @param failed the operation whose failure the retry repairs, if any.
 */
export function findKeptOutcome(
  operation: Operation,
  failed: Operation | undefined,
): EntryData | undefined {
  const { key, outcome, end, isUndone } = operation
  // What began after the failure may be a reaction to it, and its key may now name other work.
  if (outcome === undefined || operation.position > (failed?.endPosition ?? Infinity))
    return undefined
  const { status, error, value } = outcome
  if (hasSucceeded(outcome)) return isUndone ? undefined : { is: 'outcome', key, status, value }
  // The code has handled this failure, for example by charging another card, and must do so again.
  if (end?.status !== 'failed' || operation.endPosition > (failed?.position ?? -1)) return undefined
  return { is: 'outcome', key, status: isUndone ? 'failed' : status, error: error ?? '', value }
}

/** Returns the position in the script from which the function may take another way. */
export function findTurningPoint(
  script: readonly EntryData[],
  failed: Operation | undefined,
): number {
  if (failed === undefined) return script.findLastIndex(({ is }) => is === 'end')
  const position = script.findIndex(
    (entry, i) =>
      i > failed.position &&
      (entry.is === 'cancel' ||
        (entry.is === 'abort' && entry.key === failed.key) ||
        (entry.is === 'end' && entry.status === 'failed')),
  )
  return position < 0 ? script.length : position
}

export type ExpectedEnd = EntryOf<'end' | 'abort'>

/** A retry repeats the timeouts of scopes and conditions. Their other entries follow from the code. */
export function isRepeated(entry: ExpectedEnd, { begin, end }: Operation): boolean {
  if (entry.is === 'abort') return begin.until !== undefined && end?.winner === undefined
  return begin.kind === 'condition' ? entry.status === 'timedOut' : begin.kind !== 'scope'
}

function statusOf(entry: ExpectedEnd): string {
  return entry.is === 'end' ? entry.status : entry.is
}

/** The ends that a retry has cut off before its turning point, and that have not come again. */
export class ExpectedEnds {
  /** The next one last. */
  readonly #ends: ExpectedEnd[]

  constructor(ends: readonly ExpectedEnd[]) {
    this.#ends = ends.toReversed()
  }

  findNext(isAwaited: (key: string) => boolean): ExpectedEnd | undefined {
    return this.#ends.findLast(({ key }) => isAwaited(key))
  }

  /** After any other end than an expected one, the function has taken another way. */
  onEnd(entry: ExpectedEnd): void {
    const index = this.#ends.findLastIndex(
      (one) => one.key === entry.key && statusOf(one) === statusOf(entry),
    )
    this.#ends.length = Math.max(index, 0)
  }
}
