/** The barriers of one attempt of a step. All have its one key, so a second work in a store would be left out. */
import { badOption } from '../errors.ts'

/** For the overseer of a step. */
export class Passages {
  readonly #last = new Map<object, Promise<boolean>>()
  /** Stores that are passed, or being passed. */
  readonly #taken = new Set<object>()

  /** Whether one store has failed it, while another may have its work. */
  get isPartial(): boolean {
    return this.#taken.size > 0 && this.#taken.size < this.#last.size
  }

  /** Rejects with SETTEE_TX_BAD_OPTION, which names `who`, unless all before it in `source` have failed. */
  pass(who: string, source: object, run: () => Promise<boolean>): Promise<boolean> {
    const passage = this.#take(who, source, run)
    this.#last.set(source, passage)
    return passage
  }

  /** Waits for the last passage of each store, and fails with it. */
  async settle(): Promise<void> {
    await Promise.all(this.#last.values())
  }

  async #take(who: string, source: object, run: () => Promise<boolean>): Promise<boolean> {
    // At once: the first may be waiting for this one, with its rows locked.
    if (this.#taken.has(source))
      throw badOption(`${who} passes one barrier twice; make one work of both`)
    this.#taken.add(source)
    try {
      return await run()
    } catch (error) {
      this.#taken.delete(source)
      throw error
    }
  }
}
