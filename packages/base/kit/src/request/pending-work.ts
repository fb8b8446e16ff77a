/**
 * Detects a missing `await` in a global transaction. Without this check, the transaction would
 * commit without the work that was not awaited. That work would be refused later, while the
 * application assumes that it has succeeded.
 */
import { currentContext, type RequestContext } from './context.ts'

/**
 * The tracker is stored as a context property, so that it is kept when the context is copied to add
 * a business key or a span.
 */
const pendingWork: unique symbol = Symbol.for('settee.pendingWork')
type WatchedContext = RequestContext & { [pendingWork]?: PendingWork }

/** These members have symbols as keys, because the class is public and they are not. */
const latestResult: unique symbol = Symbol.for('settee.pendingWork.latestResult')
const isReported: unique symbol = Symbol.for('settee.pendingWork.isReported')
type CoveredWork = PendingWork & { [latestResult]?: Promise<unknown>; [isReported]?: boolean }
type Method = (this: unknown, ...args: unknown[]) => unknown

/**
 * Registers `work` and returns a promise of its result. The work must finish before the function
 * that runs in `context` returns.
 */
export function trackWork<Result>(
  name: string,
  work: Promise<Result>,
  context: RequestContext = currentContext(),
): Promise<Result> {
  if (context.xid === undefined) return work
  const pending = (context as WatchedContext)[pendingWork]
  return pending?.xid === context.xid ? pending.track(name, work) : work
}

/**
 * Registers a failure that no exception reports. The function that runs in `context` fails with
 * `message`, unless the returned function has been called.
 */
export function trackFailure(message: string, context: RequestContext): () => void {
  const pending = (context as WatchedContext)[pendingWork]
  return pending !== undefined && pending.xid === context.xid
    ? pending.trackFailure(message)
    : () => {}
}

/** Whether the function of the current global transaction has failed for a missing `await`. */
export function isMissingAwaitReported(): boolean {
  const pending = currentPendingWork()
  return pending?.[isReported] === true
}

/**
 * Wraps a method whose work is tracked further down, but which returns a promise of its own. Once
 * the missing `await` has been reported, that promise causes no unhandled rejection either.
 */
export function coverResult(method: Method): Method {
  return function (this: unknown, ...args) {
    const pending = currentPendingWork()
    const wasIdle = pending?.isEmpty
    const result = method.apply(this, args)
    if (pending === undefined || !(result instanceof Promise)) return result
    // Calls in sequence need no further promise. A list of all results would retain their rows.
    if (wasIdle) return (pending[latestResult] = result)
    const covered: Promise<unknown> = result.catch((error: unknown) => {
      if (pending[isReported]) covered.catch(() => {})
      throw error
    })
    return covered
  }
}

function currentPendingWork(): CoveredWork | undefined {
  const context: WatchedContext = currentContext()
  const pending = context[pendingWork]
  return pending?.xid === context.xid ? pending : undefined
}

/**
 * Tracks the work that a function has started in a global transaction, to detect a missing `await`.
 */
export class PendingWork {
  readonly xid: string | undefined
  readonly #names = new Map<Promise<unknown>, string>()
  #trackedCount = 0
  #failures: Set<{ readonly message: string }> | undefined

  /** @param context the context in which the function will run. It must not be shared yet. */
  constructor(context: WatchedContext) {
    this.xid = context.xid
    if (context.xid !== undefined) context[pendingWork] = this
  }

  get isEmpty(): boolean {
    return this.#names.size === 0 && !this.#failures?.size
  }

  trackFailure(message: string): () => void {
    const [failures, failure] = [(this.#failures ??= new Set()), { message }]
    failures.add(failure)
    return () => void failures.delete(failure)
  }

  track<Result>(name: string, work: Promise<Result>): Promise<Result> {
    // Uses `then` because it creates half as many promises as `finally`, and this code runs for
    // each statement.
    const tracked = work.then(
      (result) => {
        this.#names.delete(tracked)
        return result
      },
      (error: unknown) => {
        this.#names.delete(tracked)
        throw error
      },
    )
    this.#names.set(tracked, name)
    this.#trackedCount++
    return tracked
  }

  /**
   * Awaits the result of the transaction's function.
   * @throws the error that `fail` creates from a message that names the unfinished work.
   */
  async finish<Result>(
    result: Result | PromiseLike<Result>,
    fail: (message: string) => Error,
  ): Promise<Result> {
    const value = await result
    const trackedCount = this.#trackedCount
    // An ORM reaches its driver only after further microtasks, and Prisma after a tick in between.
    // Unlike a turn of the event loop, this wait lets no I/O delay the commit.
    await new Promise(afterMicrotasks)
    await new Promise(afterMicrotasks)
    // Wait one turn of the event loop, because work that has received its response may still be
    // cleaning up, and a BEGIN that needed no round trip is followed by further statements.
    if (this.#names.size > 0 || this.#trackedCount > trackedCount) await new Promise(setImmediate)
    if (this.#names.size > 0) throw fail(this.#describe())
    const failure = this.#failures?.values().next().value
    if (failure !== undefined) throw fail(failure.message)
    return value
  }

  #describe(): string {
    // A later failure of this work is expected, and must not become an unhandled rejection.
    for (const work of this.#names.keys()) work.catch(() => {})
    silenceResults(this)
    const names = [...new Set(this.#names.values())]
    const suffix = names.length > maxNames ? ` and ${names.length - maxNames} more` : ''
    const workNames = `${names.slice(0, maxNames).join(', ')}${suffix}`
    return `${workNames} had not ended when the function that began it returned; await it there`
  }
}

/** A tick that is queued from a microtask runs after all microtasks. */
function afterMicrotasks(resolve: (value?: unknown) => void): void {
  process.nextTick(resolve)
}

function silenceResults(pending: CoveredWork): void {
  pending[isReported] = true
  pending[latestResult]?.catch(() => {})
}

const maxNames = 5
