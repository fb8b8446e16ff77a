/** The conditions of `flow.waitUntil` that are open, oldest first. */
import { badOption } from '../errors.ts'

export class Conditions {
  readonly #open = new Map<string, () => unknown>()

  add(key: string, condition: () => unknown): void {
    this.#open.set(key, condition)
  }

  delete(key: string): void {
    this.#open.delete(key)
  }

  /** Only one ends at a time, because the code that follows it may make the others false. */
  findMet(): string | undefined {
    for (const [key, condition] of this.#open) {
      const result = condition()
      if (result instanceof Promise) {
        result.catch(() => {})
        throw badOption(
          'the condition of flow.waitUntil() must not be async; to poll, use a step and flow.sleep()',
        )
      }
      if (result) return key
    }
    return undefined
  }
}
