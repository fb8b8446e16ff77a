/**
 * The engine is most of AT mode's code, and no statement needs it before the grammar has loaded. So
 * `at()` loads both in the background, and neither delays the start of the application.
 */
import { loadUndo } from '../load-undo.ts'
import type * as Engine from './engine.ts'

let loading: Promise<typeof Engine> | undefined

export function loadEngine(): Promise<typeof Engine> {
  // A process that has written must be able to roll back, even if a deployment replaces its files.
  return (loading ??= loadUndo().then(() => import('./engine.ts')))
}
