/** Describes the rows that a statement has changed or locked, for `ReadTracker.noteChange`. */
import { changedRows } from '../branch.ts'
import { lockKeysOf, type LockableRecords } from '../lock-keys.ts'
import type { StatementUndoLog } from '../undo/undo-log.ts'

export function foundRowsOf({
  undo,
  locked = [],
}: {
  readonly undo: readonly StatementUndoLog[]
  readonly locked?: readonly LockableRecords[] | undefined
}): (() => string) | undefined {
  if (undo.length === 0 && locked.every(({ rows }) => rows.length === 0)) return undefined
  return () => lockKeysOf([...undo.map(changedRows), ...locked])
}
