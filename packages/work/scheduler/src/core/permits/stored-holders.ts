/** The processes that may hold permits for handlers of their own, and the names of those limits. */
import { list, struct, text } from '@settee/kit/internal/fields'
import type { FieldReader, FieldWriter, ValueOf } from '@settee/kit/internal/fields'
import type { State } from '../state.ts'

/** Without limits, the holder is removed. @format */
export const holderFields = struct({ holder: text, limits: list(text) })
const allHolders = list(holderFields)

export function storeHolder(
  state: State,
  { holder, limits }: ValueOf<typeof holderFields>,
): number {
  if (limits.length === 0) return Number(state.permitHolders.delete(holder))
  state.permitHolders.set(holder, limits)
  return 1
}

export const holderSection = {
  isUsed: ({ permitHolders }: State): boolean => permitHolders.size > 0,
  write: (writer: FieldWriter, { permitHolders }: State): void =>
    allHolders.write(
      writer,
      Array.from(permitHolders, ([holder, limits]) => ({ holder, limits })),
    ),
  read(reader: FieldReader, state: State): void {
    for (const stored of allHolders.read(reader)) storeHolder(state, stored)
  },
}
