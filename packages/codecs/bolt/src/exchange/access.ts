/** What the servers and clients of exchange protocols need for service identity and access rules. */
import { hash } from 'node:crypto'
import { isSetteeError, remember, type Clock } from '@settee/kit/internal'
import type { Authentication } from '@settee/wire/internal'

export const accessDeniedCode = 'SETTEE_ACCESS_DENIED'

const plainNamePattern = /^[!"$-~]{1,100}$/
/** A transaction waits at most this long for the server, so that it can commit without it. */
const precheckTimeoutMs = 1000
const precheckIntervalMs = 5000
const maxPrecheckedResources = 10_000

/**
 * The name under which a server keeps a client's session and leases. A service without the shared
 * token gets `CLIENT#SERVICE`, which no other service can obtain. Other clients keep their id, so
 * that their leases survive an upgrade of the server. @format
 */
export function sessionIdOf(client: string, { caller, hasSharedToken }: Authentication): string {
  const id = client.replaceAll('#', '_')
  if (caller === undefined || hasSharedToken) return id
  const { name } = caller
  return `${id}#${plainNamePattern.test(name) ? name : `#${hash('sha256', name)}`}`
}

/** Whether two results of {@link sessionIdOf} belong to the same service, or both to none. */
export function isSameService(one: string, other: string): boolean {
  return one.replace(/^[^#]*/, '') === other.replace(/^[^#]*/, '')
}

/**
 * Creates a check for work that joins a transaction, so that a refusal rolls the transaction back.
 * It asks the server about each resource at most every five seconds, and rejects only with
 * SETTEE_ACCESS_DENIED. The refusal thus reaches the call itself, whichever coordinator runs.
 * The server checks the work again after the commit.
 *
 * @param ask makes a request without effect that needs the same right.
 */
export function createPrecheck(
  clock: Clock,
  ask: (resource: string) => Promise<unknown>,
): (resource: string) => Promise<void> {
  const checks = new Map<string, { readonly untilMs: number; readonly result: Promise<void> }>()
  return (resource) => {
    const nowMs = clock.monotonic()
    const last = checks.get(resource)
    if (last !== undefined && nowMs < last.untilMs) return last.result
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const timer = clock.after(precheckTimeoutMs, resolve)
    const result = promise.finally(() => timer.cancel())
    const untilMs = nowMs + precheckIntervalMs
    remember(checks, maxPrecheckedResources, resource, { untilMs, result })
    ask(resource).then(
      () => resolve(),
      (error: unknown) => {
        if (!isSetteeError(error, accessDeniedCode)) return resolve()
        checks.delete(resource)
        reject(error)
      },
    )
    return result
  }
}
