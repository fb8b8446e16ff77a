/**
 * Detects a missing `await` in a global transaction. Without this check, the transaction would
 * commit without the work that was not awaited. That work would be refused later, while the
 * application assumes that it has succeeded.
 *
 * A statement that is still running may be a framework's background work, which has only inherited
 * the context. It is awaited here, and is a mistake only if it turns out to write in the transaction.
 */
import { findSetteeError, messageOf } from '../errors.ts'
import { systemClock } from '../time/clock.ts'
import { currentContext, type RequestContext } from './context.ts'
import { noteAwaited } from './tolerated-refusals.ts'
import {
  currentPart,
  isConflict,
  missingAwaitAdvice,
  scopeCoordinators,
  TransactionScope,
  type ScopePart,
} from './transaction-scope.ts'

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

/** Like {@link trackWork}, for a statement or the wait for a connection. */
export function trackSql<Result>(name: string, work: Promise<Result>): Promise<Result> {
  return currentPendingWork()?.track(name, work, true) ?? work
}

/** For a driver that passes the error of a statement to a callback, and not to its tracked promise. */
export function noteSqlError(name: string, error: unknown): void {
  currentPendingWork()?.noteError(name, error)
}

/**
 * Registers a failure that no exception reports. The function that runs in `context` fails with
 * `message`, unless the returned function has been called, or the caller's part has thrown.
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
  /**
   * Undefined outside a transaction.
   * @internal
   */
  readonly scope: TransactionScope | undefined
  readonly #names = new Map<Promise<unknown>, string>()
  /** How many of `#names` are statements. */
  #statementCount = 0
  #trackedCount = 0
  #failures: Set<{ readonly message: string; readonly part: ScopePart | undefined }> | undefined
  #onSettled: (() => void) | undefined
  #failing: Promise<void> | undefined

  /** @param context the context in which the function will run. It must not be shared yet. */
  constructor(context: WatchedContext) {
    this.xid = context.xid
    if (context.xid === undefined) return
    context[pendingWork] = this
    this.scope = new TransactionScope(context.xid, context)
  }

  /** Whether `finish` has nothing to wait for or to report. */
  get isEmpty(): boolean {
    const { scope } = this
    const isSettled = !scope?.doomedBy && !scope?.checks && !scope?.hasRefused
    return this.#names.size === 0 && !this.#failures?.size && isSettled
  }

  trackFailure(message: string): () => void {
    const [failures, failure] = [(this.#failures ??= new Set()), { message, part: currentPart() }]
    failures.add(failure)
    return () => void failures.delete(failure)
  }

  track<Result>(name: string, work: Promise<Result>, isStatement = false): Promise<Result> {
    // Uses `then` because it creates half as many promises as `finally`, and this code runs for
    // each statement.
    const tracked = work.then(
      (result) => {
        this.#remove(tracked, isStatement)
        return result
      },
      (error: unknown) => {
        this.noteError(name, error)
        if ((this as CoveredWork)[isReported]) tracked.catch(() => {})
        this.#remove(tracked, isStatement)
        throw error
      },
    )
    this.#names.set(tracked, name)
    this.#trackedCount++
    if (isStatement) this.#statementCount++
    return tracked
  }

  /**
   * Awaits the result of the transaction's function.
   * @throws the error that `fail` creates from a message that names the unfinished work;
   *   SETTEE_TX_ROLLED_BACK if the function has caught the error of work that is half done.
   */
  async finish<Result>(
    result: Result | PromiseLike<Result>,
    fail: (message: string) => Error,
  ): Promise<Result> {
    const { scope } = this
    if (scope === undefined) return result
    try {
      const value = await result
      if (scope.state === 'open') scope.state = 'closing'
      const trackedCount = this.#trackedCount
      // An ORM reaches its driver only after further microtasks, and Prisma after a tick in between.
      // Unlike a turn of the event loop, this wait lets no I/O delay the commit.
      await new Promise(afterMicrotasks)
      await new Promise(afterMicrotasks)
      // Node reports an unhandled refusal only at the end of the turn.
      if (this.#names.size > 0 || this.#trackedCount > trackedCount || scope.hasRefused)
        await this.#awaitStatements()
      if (this.#names.size > 0 || scope.missingAwait !== undefined) throw fail(this.#describe())
      const failure = this.#failures?.values().find(({ part }) => !part?.hasFailed)
      if (failure !== undefined) throw fail(failure.message)
      if (scope.doomedBy !== undefined) throw scope.doomedBy
      if (scope.checks !== undefined) await runChecks(scope)
      // A write may have come during the checks.
      if (scope.missingAwait !== undefined) throw fail(this.#describe())
      scope.end('returned')
      return value
    } catch (error) {
      await this.abandon(error)
      throw error
    }
  }

  /**
   * Ends the scope of a function that has failed. If another process will commit the transaction,
   * and this function has written, the coordinator is told to refuse that commit. Never rejects.
   * @internal
   */
  abandon(error: unknown): Promise<void> | undefined {
    const { scope } = this
    if (scope === undefined || scope.state === 'failed') return this.#failing
    scope.end('failed')
    noteAwaited(error)
    scope.whole.fail('a function that had joined it', error)
    if (scope.owner !== undefined || (!scope.doomedBy && !scope.checks)) return undefined
    return (this.#failing = vetoIfDoomed(scope, error).then(() => (this.#failing = undefined)))
  }

  #remove(tracked: Promise<unknown>, isStatement: boolean): void {
    this.#names.delete(tracked)
    if (isStatement) this.#statementCount--
    this.#onSettled?.()
  }

  /** @internal */
  noteError(name: string, error: unknown): void {
    const { scope } = this
    if (scope === undefined) return
    if (isConflict(error)) scope.hasConflict = true
    const refusal = findSetteeError(error)
    if (refusal?.code.startsWith('SETTEE_TX_')) scope.noteRefusal(name, refusal)
    if (scope.state !== 'closing' || readingStatement.test(name)) return
    // The transaction must not commit without a write that has failed before it could register.
    scope.missingAwait = name
    silenceResults(this)
  }

  /** Ends early if a call is running or a statement has written, because that is a mistake. */
  async #awaitStatements(): Promise<void> {
    let isLate = false
    const timer = systemClock.after(maxStatementWaitMs, () => {
      isLate = true
      this.#onSettled?.()
    })
    for (;;) {
      // Wait one turn of the event loop, because work that has received its response may still be
      // cleaning up, and a statement is often followed by another.
      await new Promise(setImmediate)
      const hasOnlyStatements = this.#names.size > 0 && this.#names.size === this.#statementCount
      if (!hasOnlyStatements || isLate || this.scope!.missingAwait !== undefined) break
      await new Promise<void>((resolve) => (this.#onSettled = resolve))
    }
    this.#onSettled = undefined
    timer.cancel()
  }

  #describe(): string {
    // A later failure of this work is expected, and must not become an unhandled rejection.
    silenceResults(this)
    if (this.#names.size === 0) return describeUnfinished(this.scope!.missingAwait!)
    const names = [...new Set(this.#names.values())]
    const suffix = names.length > maxNames ? ` and ${names.length - maxNames} more` : ''
    return describeUnfinished(`${names.slice(0, maxNames).join(', ')}${suffix}`)
  }
}

function describeUnfinished(names: string): string {
  return `${names} had not ended when the function that began it returned; ${missingAwaitAdvice}`
}

async function runChecks(scope: TransactionScope): Promise<void> {
  const checks = [...(scope.checks?.values() ?? [])]
  scope.checks = undefined
  try {
    await Promise.all(checks.map((check) => check.run()))
  } catch (error) {
    scope.hasConflict ||= isConflict(error)
    throw error
  }
}

/** The caller may catch the error, and may be a Java service, which reads no report. */
async function vetoIfDoomed(scope: TransactionScope, error: unknown): Promise<void> {
  // The caller may act on the error, which may be the result of what the function has read.
  await runChecks(scope).catch((cause) => scope.doom('a check of a failed call has failed', cause))
  if (scope.doomedBy !== undefined && scope.outer === undefined) await vetoCommit(scope, error)
}

/** Tells the coordinator to refuse the commit of the scope's transaction. Never rejects. */
export async function vetoCommit(scope: TransactionScope, error: unknown): Promise<void> {
  const reason = messageOf(findSetteeError(error) ?? error)
  for (const coordinator of scope.coordinator ? [scope.coordinator] : scopeCoordinators)
    if (await coordinator.veto(scope.xid, reason)) return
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
/** The longest wait for the statements that a function has left running, in ms. */
const maxStatementWaitMs = 10_000
const readingStatement = /^select\b/i
