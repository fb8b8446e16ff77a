/** Guards the classes of `pg`. */
import { bindCallbacks, isOutside, keepContext, runOutside } from '../caller-context.ts'
import { keepCalls, type DriverQuery } from '../postgres/pg-internals.ts'
import {
  failCall,
  guardConnection,
  joinBarrier,
  readText,
  type HandleKind,
} from './guard-method.ts'
import { hookMethod, roleOf, setOwner, type Method } from './handles.ts'

interface Client {
  readonly database?: string
  readonly connection?: { readonly parsedStatements?: Readonly<Record<string, string>> }
}

const clientKind: HandleKind<Client> = {
  driver: 'pg',
  dialect: 'postgres',
  isRouter: (client) => overridesQueue(client),
  databaseOf: (client) => client.database,
  textOf(client, [first]) {
    const { cursor, name = '' } = Object(first) as Partial<DriverQuery>
    const text = readText(first, 'text') ?? readText(cursor, 'text')
    // The driver itself rejects a call that has neither a text nor a known name.
    return text ?? client.connection?.parsedStatements?.[name] ?? ''
  },
  fail(client, args, error) {
    const query = Object(args[0]) as Partial<DriverQuery>
    if (query.submit === undefined) return failCall([query.callback, ...args], error)
    const callback = args.findLast((one) => typeof one === 'function') as Method | undefined
    if (callback !== undefined) query.callback ??= callback
    // A cursor would send a Sync through the connection that it is given.
    process.nextTick(() => query.handleError!(error, { ...client.connection, sync() {} } as never))
    return query
  },
}

/** Whether a subclass takes the queries from the queue. */
function overridesQueue(client: object): boolean {
  const prototype = Object.getPrototypeOf(client) as object
  const method = '_pulseQueryQueue'
  return Object.hasOwn(prototype, method) && method in Object(Object.getPrototypeOf(prototype))
}

/** @param client a Client, or the prototype of its class. */
export function guardPgClient(client: object): void {
  hookMethod(client, 'query', (query) => {
    const guarded = guardConnection(clientKind, query)
    return function (this: Client, ...args: unknown[]) {
      if (typeof args[0] === 'object' && roleOf(this) !== 'wrapped') args[0] = bindQuery(args[0])
      return guarded.apply(this, args)
    }
  })
  // The events of a socket keep the context in which it was opened.
  hookMethod(
    client,
    'connect',
    (connect) =>
      function (this: Client, ...args: unknown[]) {
        const bound = bindCallbacks(args)
        return runOutside(() => connect.apply(this, bound))
      },
  )
}

/** Binds the callbacks and events that a query object carries. */
function bindQuery(query: Partial<DriverQuery> | null): unknown {
  if (query === null || isOutside()) return query
  if (query.submit === undefined)
    return query.callback ? { ...query, callback: keepContext(query.callback) } : query
  if (typeof query.emit === 'function') keepCalls(query as DriverQuery, false)
  return query
}

/** @param pool a Pool, or the prototype of its class. */
export function guardPgPool(pool: object): void {
  hookMethod(pool, 'query', (query) => joinBarrier('query', query))
  // A waiting caller gets its connection in the context of the caller that has released it.
  hookMethod(
    pool,
    'connect',
    (connect) =>
      function (this: object, ...args: unknown[]) {
        if (roleOf(this) === 'wrapped') return connect.apply(this, args)
        return connect.apply(this, bindCallbacks(args))
      },
  )
  hookMethod(
    pool,
    '_acquireClient',
    (acquire) =>
      function (this: object, client: object, ...rest: unknown[]) {
        setOwner(client, this)
        return runOutside(() => acquire.call(this, client, ...rest))
      },
  )
}
