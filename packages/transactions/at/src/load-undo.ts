/** The code for rollbacks does not delay the start of an application. */
import type * as Undo from './undo-branch.ts'

let loading: Promise<typeof Undo> | undefined

export function loadUndo(): Promise<typeof Undo> {
  return (loading ??= import('./undo-branch.ts'))
}
