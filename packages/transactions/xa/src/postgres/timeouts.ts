/**
 * Notices the `query_timeout` of `pg`. The driver then rejects the query but does not cancel it, so
 * the statement may still take effect, and so may the application's second attempt.
 */
import { sqlState, type PgPool } from '@settee/drivers/internal/postgres'
import { currentContext, isSetteeError } from '@settee/kit/internal'

interface DriverClient {
  readonly connectionParameters?: { readonly query_timeout?: number | false }
  query(...args: unknown[]): unknown
}

/** @param onTimeout is called before the application gets the error. */
export function watchTimeouts(pool: PgPool, onTimeout: (xid: string) => void): void {
  const watchedClients = new WeakSet<DriverClient>()
  const events = pool as unknown as {
    on(name: 'acquire', on: (client: DriverClient) => void): void
  }
  events.on('acquire', (client) => {
    if (watchedClients.has(client)) return
    watchedClients.add(client)
    const query = client.query.bind(client)
    client.query = (...args) => {
      const config = args[0] as { readonly query_timeout?: number } | undefined
      const hasTimeout = config?.query_timeout || client.connectionParameters?.query_timeout
      const xid = hasTimeout ? currentContext().xid : undefined
      return xid === undefined ? query(...args) : runWatched(query, args, () => onTimeout(xid))
    }
  })
}

function runWatched(query: DriverClient['query'], args: unknown[], onTimeout: () => void): unknown {
  // The driver's error has no code. Those of the server and of Settee tell the outcome.
  const check = (error: unknown): void => {
    if (error && sqlState(error) === undefined && !isSetteeError(error)) onTimeout()
  }
  const callback = args.at(-1)
  if (typeof callback === 'function') {
    return query(...args.slice(0, -1), (error: unknown, ...results: unknown[]) => {
      check(error)
      callback(error, ...results)
    })
  }
  const result = query(...args)
  if (!(result instanceof Promise)) return result
  return result.catch((error: unknown) => {
    check(error)
    throw error
  })
}
