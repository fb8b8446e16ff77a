/** Stores and removes the claims of workflows. */
import { list, type FieldReader, type FieldWriter } from '@settee/kit/internal/fields'
import type { Firing, State } from '../state.ts'
import { claimFields, type StoredClaims } from './stored-claims.ts'

const allClaims = list(claimFields)

/** Returns the token of a durable firing's running attempt. */
export function findLeaseToken({ firings }: State, firing: number): number | undefined {
  const run = firings.get(firing)?.runs[0]
  return run?.phase === 'leased' ? run.token : undefined
}

export function storeClaims(state: State, content: StoredClaims): number {
  if (findLeaseToken(state, content.firing) !== content.token) return 0
  if (content.claims.length === 0) state.claims.delete(content.firing)
  else state.claims.set(content.firing, content)
  return 1
}

/** Claims outlast only the attempt that has listed them, because other code may not want them. */
export function settleClaims({ claims }: State, { id, runs }: Firing, isSuspending: boolean): void {
  const stored = claims.get(id)
  if (stored === undefined) return
  const isCurrent = isSuspending && stored.token === runs[0]!.attempts.at(-1)!.token
  if (!isCurrent || stored.claims.every(({ isHeld }) => isHeld)) claims.delete(id)
}

export const claimSection = {
  isUsed: ({ claims }: State): boolean => claims.size > 0,
  write: (writer: FieldWriter, { claims }: State): void =>
    allClaims.write(writer, [...claims.values()]),
  read(reader: FieldReader, { claims }: State): void {
    for (const stored of allClaims.read(reader)) claims.set(stored.firing, stored)
  },
}
