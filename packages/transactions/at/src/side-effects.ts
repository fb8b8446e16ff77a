/**
 * What the application does in the global transaction while one of its local transactions is open:
 * calls, messages, jobs and other branches. A local rollback does not undo them, and an application
 * or framework that runs the local transaction again would repeat them. The work of `tx.afterCommit`
 * has not started, so it is dropped.
 */
import { currentPart } from '@settee/kit/internal'

export class SideEffects {
  readonly #part = currentPart()
  readonly #countAtBegin = this.#part?.writeCount ?? 0
  readonly #workCountAtBegin = this.#part?.deferredWork.length ?? 0
  #workCountAtEnd: number | undefined
  #exist: boolean | undefined

  /** Call it before the local transaction registers its own branch. */
  close(): void {
    this.#exist ??= (this.#part?.writeCount ?? 0) > this.#countAtBegin
    this.#workCountAtEnd ??= this.#part?.deferredWork.length ?? 0
  }

  /** Call it after the local rollback. If there are side effects, the transaction cannot commit. */
  doom(cause: unknown = 'it was ended with ROLLBACK'): void {
    this.close()
    const dropped = this.#part?.deferredWork.slice(this.#workCountAtBegin, this.#workCountAtEnd)
    for (const work of dropped ?? []) work.isDropped = true
    const reason = 'a local transaction was rolled back after a call or write that it does not undo'
    if (this.#exist) this.#part!.scope.doom(reason, cause)
    else this.#part?.doomIfUnseenCalls(reason, cause)
  }
}
