/**
 * Notices a forgotten COMMIT. A local transaction becomes a branch only at its COMMIT, so the global
 * transaction would commit without its changes.
 */
import { currentContext, trackFailure } from '@settee/kit/internal'

const message =
  'a local transaction has changed rows, but has sent neither COMMIT nor ROLLBACK; await one of ' +
  'them before its connection is released and the function returns'

export class ExpectedEnd {
  #cancel: (() => void) | undefined

  /** Call it after a statement of a local transaction that has changes to undo. */
  expect(): void {
    this.#cancel ??= trackFailure(message, currentContext())
  }

  /** The transaction has ended, or the application gets an error and may just release it. */
  cancel(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  /** The connection is released. The rollback that follows is not the application's. */
  miss(): void {
    this.#cancel = undefined
  }
}
