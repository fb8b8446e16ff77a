/** Lets an operation wait until a handler has received its job or message. */

export interface Arrivals {
  /** Calls `send`, and resolves when that has resolved and `number` has arrived. */
  readonly expect: (number: number, send: () => Promise<unknown>) => Promise<unknown>
  readonly arrive: (number: number) => void
}

export function createArrivals(): Arrivals {
  const waiting = new Map<number, () => void>()
  return {
    expect: (number, send) =>
      Promise.all([new Promise<void>((resolve) => waiting.set(number, resolve)), send()]),
    arrive(number) {
      waiting.get(number)?.()
      waiting.delete(number)
    },
  }
}
