/**
 * A statement belongs to the transaction of the call that sent it. But drivers invoke callbacks in
 * the async context of the last event on a socket or pool, which may belong to a different or
 * finished transaction. These functions bind callbacks to the context of their call.
 */
import type { EventEmitter } from 'node:events'
import {
  coverResult,
  currentContext,
  currentPart,
  callWithContext,
  noteSqlError,
  trackSql,
  type RequestContext,
} from '@settee/kit/internal'
import type { Outcome } from './lock-conflict.ts'
import { enterQueue, type Bypass } from './pool-queues.ts'

/** Whether the context is empty: the caller is not inside any request or transaction. */
export function isOutside(context: RequestContext = currentContext()): boolean {
  for (const _ in context) return false
  return true
}

/** Runs `work` with an empty context. For work that outlives transactions, such as connecting. */
export function runOutside<Result>(work: () => Result): Result {
  return isOutside() ? work() : callWithContext({}, work)
}

/**
 * Runs one attempt of a local transaction, so that the global transaction can tell its calls from
 * those of concurrent work. After a conflict, its `tx.afterCommit` work is dropped.
 */
export async function runAsPart<Result>(
  attempt: () => Promise<Outcome<Result>>,
): Promise<Outcome<Result>> {
  const { part, context = currentContext() } = currentPart()?.openPart(currentContext()) ?? {}
  const outcome = await callWithContext(context, attempt)
  if ('result' in outcome) return outcome
  part?.fail('the function of a local transaction', outcome.conflict.error)
  // A call may have an effect that no transaction undoes.
  if (part?.hasEffects === true) throw outcome.conflict.error
  return outcome
}

type Call = (this: unknown, ...args: never[]) => unknown

/** Binds `call` to the current context. */
export function keepContext<Callback extends Call>(call: Callback): Callback {
  const context = currentContext()
  return function (this: unknown, ...args: never[]) {
    return callWithContext(context, () => call.apply(this, args))
  } as Callback
}

/**
 * Matches the first words of a statement. They contain no values, so they are safe to show in
 * errors.
 */
const firstWords = /^\s*[a-z]+(?: +(?:into |from )? *[a-z_"`][\w."`]*)?/i

/**
 * Keeps the current global transaction from ending until `result` settles.
 * @param text the statement, whose first words name the pending work.
 */
export function trackStatement<Result>(text: unknown, result: Promise<Result>): Promise<Result> {
  if (currentContext().xid === undefined) return result
  return trackSql(nameStatement(text), result)
}

/** Call it if the promise that {@link trackStatement} got does not reject with the error. */
export function noteStatementError(text: unknown, error: unknown): void {
  noteSqlError(nameStatement(text), error)
}

function nameStatement(text: unknown): string {
  const [name = 'a statement'] = typeof text === 'string' ? (firstWords.exec(text) ?? []) : []
  return name.trim()
}

/**
 * Calls a pool's method that lends a connection, and counts the wait as a statement.
 * @param findBypass called directly after that method; see pool-queues.ts. Without it,
 *   `acquire` must enter the queue by itself.
 */
export function trackAcquisition(
  callback: unknown,
  acquire: (callback: unknown) => unknown,
  findBypass?: () => Bypass,
): unknown {
  const [bound] = bindCallbacks([callback]) as [Call]
  if (currentContext().xid === undefined) return acquire(bound)
  if (typeof callback !== 'function') {
    const result = acquire(callback)
    if (!(result instanceof Promise)) return result
    const leaveQueue = findBypass && enterQueue(findBypass())
    if (leaveQueue !== undefined) result.then(leaveQueue, leaveQueue)
    return trackStatement(undefined, result)
  }
  const acquired = Promise.withResolvers<void>()
  const result = acquire((...args: never[]) => {
    acquired.resolve()
    return bound(...args)
  })
  void trackStatement(undefined, acquired.promise.then(findBypass && enterQueue(findBypass())))
  return result
}

/** Applies `coverResult` to those of the methods that a driver's object has. */
export function coverResults(target: object, names: readonly string[]): void {
  for (const name of names) {
    const method: unknown = Reflect.get(target, name)
    if (typeof method === 'function') override(target, name, coverResult(method as never))
  }
}

/** Binds the functions among the arguments to the current context. */
export function bindCallbacks(args: readonly unknown[]): unknown[] {
  return args.map((one) => (typeof one === 'function' ? keepContext(one as Call) : one))
}

const callerKey = Symbol('caller')

/** Adds the caller's context to `options`, for a driver that uses them later in another context. */
export function withCaller(options: object): object {
  return { ...options, [callerKey]: keepContext((work: () => void) => work()) }
}

/**
 * Runs `work` in the context that {@link withCaller} saved in `options`, or else in the current
 * context.
 */
export function runAsCaller(
  options: Readonly<Record<string | symbol, unknown>> | undefined,
  work: () => void,
): void {
  const runInCallerContext = options?.[callerKey] as ((work: () => void) => void) | undefined
  if (runInCallerContext === undefined) work()
  else runInCallerContext(work)
}

type Listener = ((...args: unknown[]) => unknown) & { listener?: unknown }

/** Makes every listener that is added from now on run in the context in which it was added. */
export function bindListeners(emitter: EventEmitter): void {
  const on = emitter.on.bind(emitter)
  const prepend = emitter.prependListener.bind(emitter)
  const wrapAdder =
    (add: typeof on, isOnce: boolean): typeof on =>
    (name, listener) => {
      if (typeof listener !== 'function') return add(name, listener)
      const bound: Listener = keepContext(listener as Listener)
      const boundListener: Listener = isOnce
        ? (...args) => {
            emitter.removeListener(name, boundListener)
            return bound.apply(emitter, args)
          }
        : bound
      // Node's `once` sets the same property. It lets the emitter find the original listener to
      // remove or list it.
      boundListener.listener = (listener as Listener).listener ?? listener
      return add(name, boundListener)
    }
  override(emitter, 'on', wrapAdder(on, false))
  override(emitter, 'addListener', wrapAdder(on, false))
  override(emitter, 'once', wrapAdder(on, true))
  override(emitter, 'prependListener', wrapAdder(prepend, false))
  override(emitter, 'prependOnceListener', wrapAdder(prepend, true))
}

/** Sets a member on a driver's object. A new member is non-enumerable, so comparisons ignore it. */
export function override(target: object, key: string | symbol, value: unknown): void {
  Object.defineProperty(target, key, { value, configurable: true, writable: true })
}
