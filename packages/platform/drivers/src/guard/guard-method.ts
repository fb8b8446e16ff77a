/** Puts the checks of verdict.ts in front of a driver's method that sends a statement. */
import { callWithContext, currentContext } from '@settee/kit/internal'
import { bindCallbacks } from '../caller-context.ts'
import { callWithoutScope, scopeOf, type BarrierScope } from './barrier-scope.ts'
import { ownerOf, roleOf, type Method } from './handles.ts'
import {
  findRefusal,
  isInTransaction,
  noteClaim,
  toRoutedContext,
  type Statement,
} from './verdict.ts'
import type { SqlDialect } from './write-statement.ts'

/** How to read the calls on one class of a driver. */
export interface HandleKind<Receiver> {
  readonly driver: string
  readonly dialect: SqlDialect
  /** Default: the receiver. */
  handleOf?(receiver: Receiver): object
  /** Whether it only passes statements on to other connections, as that of a sharded pool does. */
  isRouter?(receiver: Receiver): boolean
  databaseOf(receiver: Receiver): string | undefined
  textOf(receiver: Receiver, args: readonly unknown[]): string | undefined
  /** Reports the error as the method would, and returns what the method would return. */
  fail(receiver: Receiver, args: readonly unknown[], error: Error): unknown
}

/**
 * Guards a method of a connection. Callbacks are bound to the caller's context, because the driver
 * calls them in that of its socket, and they may send the next statement.
 */
export function guardConnection<Receiver extends object>(
  kind: HandleKind<Receiver>,
  method: Method,
): Method {
  return function guarded(this: Receiver, ...given: unknown[]): unknown {
    const context = currentContext()
    const scope = scopeOf(context)
    const handle = kind.handleOf?.(this) ?? this
    if (scope === undefined && roleOf(handle) === 'wrapped') return method.apply(this, given)
    let args = bindCallbacks(given)
    if (scope === undefined && !isInTransaction(context)) return method.apply(this, args)
    if (isInTransaction(context) && kind.isRouter?.(this))
      return callWithContext(toRoutedContext(context), () => guarded.apply(this, args))
    const statement = describe(kind, this, args)
    if (scope !== undefined) noteClaim(scope, statement, this)
    const refusal = findRefusal(context, statement)
    if (refusal !== undefined) return kind.fail(this, args, refusal)
    if (scope === undefined) return method.apply(this, args)
    if (kind.dialect !== 'mysql' || scope.connection?.handle !== handle)
      return callWithoutScope(() => method.apply(this, args))
    args = args.map((one) =>
      typeof one === 'function' ? watchCallback(scope, one as Method) : one,
    )
    const result = callWithoutScope(() => method.apply(this, args))
    if (!(result instanceof Promise)) return result
    return result.catch((error: unknown) => {
      noteFailure(scope, error)
      throw error
    })
  }
}

/**
 * Guards a method of a pool that borrows a connection for one statement. In the work of a barrier
 * on this pool, the statement goes to the barrier's connection.
 */
export function joinBarrier(name: string, method: Method): Method {
  return function (this: object, ...args: unknown[]) {
    const context = currentContext()
    // A global transaction that has begun in the barrier cannot share its local transaction.
    let scope = context.xid === undefined ? scopeOf(context) : undefined
    for (; scope !== undefined; scope = scope.outer) {
      const own = scope.connection
      if (scope.isOpen && own !== undefined && ownerOf(own.handle) === this)
        return (Reflect.get(own.receiver, name) as Method).apply(own.receiver, args)
    }
    return method.apply(this, args)
  }
}

function describe<Receiver extends object>(
  kind: HandleKind<Receiver>,
  receiver: Receiver,
  args: readonly unknown[],
): Statement {
  return {
    driver: kind.driver,
    dialect: kind.dialect,
    handle: kind.handleOf?.(receiver) ?? receiver,
    database: kind.databaseOf(receiver),
    text: kind.textOf(receiver, args),
  }
}

/** The errors with which InnoDB rolls back a whole transaction: deadlock, changed row, full lock table. */
const abortingErrors: ReadonlySet<unknown> = new Set([1213, 1020, 1206])

function noteFailure(scope: BarrierScope, error: unknown): void {
  if (abortingErrors.has((error as { errno?: unknown } | null | undefined)?.errno))
    scope.abort ??= { cause: error }
}

function watchCallback(scope: BarrierScope, callback: Method): Method {
  return function (this: unknown, ...args: unknown[]) {
    noteFailure(scope, args[0])
    return callback.apply(this, args)
  }
}

/** The text of a statement that is given as a string, or as the member `key` of an object. */
export function readText(first: unknown, key: string): string | undefined {
  const text: unknown = typeof first === 'string' ? first : Reflect.get(Object(first), key)
  return typeof text === 'string' ? text : undefined
}

/** Passes the error to the callback among the arguments. Without one, returns a rejected promise. */
export function failCall(args: readonly unknown[], error: Error): Promise<never> | undefined {
  const callback = args.findLast((one) => typeof one === 'function')
  if (callback === undefined) return Promise.reject(error)
  process.nextTick(callback as Method, error)
  return undefined
}
