/** Lets the workflow's code run until it waits again. */
import { promiseHooks } from 'node:v8'

/** Resolves when no microtask is left. A tick that a microtask has queued runs after all of them. */
export function drainMicrotasks(): Promise<void> {
  return new Promise((resolve) => void Promise.resolve().then(() => process.nextTick(resolve)))
}

/**
 * Until the returned function is called, marks each promise that settles as handled if `isOwn`.
 * The error of a step can reject an async function that the workflow awaits only later. Node would
 * end the process for that, and again in each replay.
 */
export function handleRejections(isOwn: () => boolean): () => void {
  const handled = new WeakSet<Promise<unknown>>()
  return promiseHooks.onSettled((promise) => {
    if (handled.has(promise) || !isOwn()) return
    handled.add(Promise.prototype.then.call(promise, undefined, () => {}))
  }) as () => void
}
