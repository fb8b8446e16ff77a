/** The requests that no handler has received yet, as indexes of signals. */
import { Queue } from '@settee/kit/internal'

export class RequestQueue {
  readonly #byName = new Map<string, Queue<number>>()

  add(name: string, index: number): void {
    if (!this.#byName.has(name)) this.#byName.set(name, new Queue())
    this.#byName.get(name)!.push(index)
  }

  findOldest(accepts: (name: string) => boolean): number | undefined {
    let oldest: number | undefined
    for (const [name, queue] of this.#byName)
      if (queue.peek()! < (oldest ?? Infinity) && accepts(name)) oldest = queue.peek()
    return oldest
  }

  /** Removes the oldest request of this name. */
  shift(name: string): void {
    const queue = this.#byName.get(name)!
    queue.shift()
    if (queue.length === 0) this.#byName.delete(name)
  }
}
