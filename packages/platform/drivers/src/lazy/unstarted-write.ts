/**
 * Some libraries send a query only when it is awaited. A write whose `await` was forgotten never
 * reaches a driver, so it is counted when it is built, and its transaction fails unless it starts.
 */
import { currentContext, trackFailure } from '@settee/kit/internal'

/** Returns the function to call when the write starts; undefined outside global transactions. */
export function expectStart(library: string, name: string): (() => void) | undefined {
  const context = currentContext()
  if (context.xid === undefined) return undefined
  return trackFailure(
    `${name} was built with ${library}, but never started; await it, or do not build it`,
    context,
  )
}

/** The verb, if the text begins like a write. Fragments of other statements do not. */
export function writeVerbOf(text: unknown): string | undefined {
  if (typeof text !== 'string') return undefined
  return /^\s*(insert|update|delete|merge|replace(?=\s+into)|call)\s/i.exec(text)?.[1]
}
