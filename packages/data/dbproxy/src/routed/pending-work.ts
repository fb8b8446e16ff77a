/** Keeps a call that waits in a queue tied to the global transaction of its caller. */
import { keepContext, trackStatement } from '@settee/drivers/internal'
import { currentContext } from '@settee/kit/internal'

/**
 * Keeps the current global transaction from ending until the returned function is called. Returns
 * undefined outside of a global transaction.
 */
export function holdTransaction(text: unknown): (() => void) | undefined {
  if (currentContext().xid === undefined) return undefined
  const { promise, resolve } = Promise.withResolvers<void>()
  void trackStatement(text, promise)
  return resolve
}

/**
 * Binds a pool's callback to the context of its caller. Otherwise the pool would call it in the
 * context of the call that releases a connection.
 */
export function bindWaiter<Args extends unknown[]>(
  callback: (...args: Args) => void,
): (...args: Args) => void {
  const bound = keepContext(callback as never) as typeof callback
  const releaseTransaction = holdTransaction(undefined)
  if (releaseTransaction === undefined) return bound
  return (...args) => {
    try {
      bound(...args)
    } finally {
      releaseTransaction()
    }
  }
}

export function ignore(): void {}
