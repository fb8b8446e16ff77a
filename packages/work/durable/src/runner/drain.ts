/** Lets an application's code run until it waits again. */

/** Resolves when no microtask is left. A tick that a microtask has queued runs after all of them. */
export function drainMicrotasks(): Promise<void> {
  return new Promise((resolve) => void Promise.resolve().then(() => process.nextTick(resolve)))
}
