/**
 * Some libraries send a query only when it is awaited. A write whose `await` was forgotten never
 * reaches a driver, so it is counted when it is built, and its transaction fails unless it starts.
 */
import { currentContext, trackFailure } from '@settee/kit/internal'
import { branchError } from '../errors.ts'
import { scopeOf } from '../guard/barrier-scope.ts'

/** Whether the caller runs in a global transaction, or in a barrier, whose work may not have begun yet. */
export function countsWrites(): boolean {
  const context = currentContext()
  return context.xid !== undefined || scopeOf(context) !== undefined
}

/** Returns the function to call when the write starts; undefined unless {@link countsWrites}. */
export function expectStart(library: string, name: string): (() => void) | undefined {
  if (!countsWrites()) return undefined
  const context = currentContext()
  const message = `${name} was built with ${library}, but never started; await it, or do not build it`
  if (context.xid !== undefined) return trackFailure(message, context)
  return scopeOf(context)!.preventCommit(() =>
    branchError('SETTEE_TX_NOT_AWAITED', `the work of a barrier was rolled back: ${message}`),
  )
}

/** The verb, if the text begins like a write. Fragments of other statements do not. */
export function writeVerbOf(text: unknown): string | undefined {
  if (typeof text !== 'string') return undefined
  return /^\s*(insert|update|delete|merge|replace(?=\s+into)|call)\s/i.exec(text)?.[1]
}
