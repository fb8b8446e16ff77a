/**
 * The local transaction of a barrier, as part of the context of its work. The scope learns its
 * connection from the statement that claims the barrier's record, so it also works below an ORM.
 */
import {
  callWithContext,
  currentContext,
  noteAwaited,
  runWithContext,
  tolerateRefusal,
  type RequestContext,
} from '@settee/kit/internal'
import type { SqlDialect } from './write-statement.ts'

const scopeKey: unique symbol = Symbol.for('settee.barrierScope')
type ScopedContext = RequestContext & { readonly [scopeKey]?: BarrierScope | undefined }

export interface BarrierConnection {
  /** The driver's object whose methods send statements. */
  readonly receiver: object
  /** The same for all objects that stand for this connection. */
  readonly handle: object
  readonly driver: string
  readonly dialect: SqlDialect
  readonly database: string | undefined
}

let scopeCount = 0

/**
 * The barrier's own statements have one scope, and each run of its work has another, because what a
 * failed run has left running must not write in the next one.
 */
export class BarrierScope {
  readonly id: number = ++scopeCount
  /** The pool or ORM that the barrier was created for. */
  readonly source: object
  /** The barrier in whose work this one was called. */
  readonly outer: BarrierScope | undefined
  /** Undefined before the claim, and for a driver that Settee does not know. */
  connection: BarrierConnection | undefined
  /** True while the work runs. Timers that it has started keep the scope afterwards. */
  isOpen = false
  /** Whether the work has not been committed, so that another attempt may repeat it. */
  hasFailed = false
  /** Set when the database has rolled the transaction back, and would commit further statements. */
  abort: { readonly cause: unknown } | undefined
  /** Makes the error for a write after {@link abort}. */
  readonly createAbortError: (cause: unknown) => Error
  readonly #callerContext: RequestContext
  readonly #context: ScopedContext
  #latestRun: BarrierScope | undefined
  #objections: Set<() => Error> | undefined

  constructor(
    source: object,
    createAbortError: (cause: unknown) => Error,
    context: RequestContext = currentContext(),
  ) {
    this.source = source
    this.createAbortError = createAbortError
    this.outer = scopeOf(context)
    this.#callerContext = context
    this.#context = { ...context, [scopeKey]: this }
  }

  /** Runs the barrier's own statements. The next claim selects the connection. */
  claim<Result>(run: () => Result): Result {
    this.fail()
    this.connection = undefined
    return runWithContext(this.#context, run)
  }

  /** Runs the work of the barrier, in the context of the barrier's caller. */
  async cover(work: () => unknown): Promise<void> {
    const run = new BarrierScope(this.source, this.createAbortError, this.#callerContext)
    this.#latestRun = run
    run.connection = this.connection
    run.isOpen = true
    try {
      await runWithContext(run.#context, work)
      if (run.abort !== undefined) throw this.createAbortError(run.abort.cause)
      for (const createError of run.#objections ?? []) throw createError()
    } catch (error) {
      run.hasFailed = true
      noteAwaited(error)
      throw error
    } finally {
      run.isOpen = false
    }
  }

  /** Call it if the transaction has not certainly committed. */
  fail(): void {
    if (this.#latestRun !== undefined) this.#latestRun.hasFailed = true
  }

  /** The work fails with that error when it returns, unless the returned function has been called. */
  preventCommit(createError: () => Error): () => void {
    const objections = (this.#objections ??= new Set()).add(createError)
    return () => void objections.delete(createError)
  }

  /** Fails the work even if it catches `refusal`, or does not await what was refused. */
  noteRefusal(refusal: Error): Error {
    this.preventCommit(() => refusal)
    return tolerateRefusal(refusal)
  }
}

export function scopeOf(context: RequestContext): BarrierScope | undefined {
  return (context as ScopedContext)[scopeKey]
}

/** Hides the scope from what a connection does for a statement, such as reading the catalog. */
export function callWithoutScope<Result>(call: () => Result): Result {
  return callWithContext({ ...currentContext(), [scopeKey]: undefined } as ScopedContext, call)
}
