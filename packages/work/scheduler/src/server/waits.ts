/** Requests that the scheduler holds until something happens, or for a few seconds. */
import { watchWaitMs } from '../protocol/durable.ts'

interface Wait<Value> extends PromiseWithResolvers<Value | undefined> {
  readonly untilMs: number
}

export class Waits<Key, Value = never> {
  readonly #waits = new Map<Key, Wait<Value>>()

  get isEmpty(): boolean {
    return this.#waits.size === 0
  }

  /** Resolves with the value of {@link resolve}, or with undefined after the wait. */
  wait(key: Key, nowMs: number): Promise<Value | undefined> {
    if (!this.#waits.has(key))
      this.#waits.set(key, { ...Promise.withResolvers(), untilMs: nowMs + watchWaitMs })
    return this.#waits.get(key)!.promise
  }

  has(key: Key): boolean {
    return this.#waits.has(key)
  }

  resolve(key: Key, value?: Value): void {
    this.#waits.get(key)?.resolve(value)
    this.#waits.delete(key)
  }

  sweep(nowMs: number): void {
    for (const [key, { untilMs }] of this.#waits) if (untilMs <= nowMs) this.resolve(key)
  }
}
