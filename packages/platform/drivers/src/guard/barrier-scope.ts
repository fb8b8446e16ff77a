/**
 * The local transaction of a barrier, as part of the context of its work. The scope learns its
 * connection from the statement that claims the barrier's record, so it also works below an ORM.
 */
import {
  callWithContext,
  currentContext,
  runWithContext,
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

export class BarrierScope {
  readonly id: number = ++scopeCount
  /** The barrier in whose work this one was called. */
  readonly outer: BarrierScope | undefined = scopeOf(currentContext())
  /** Undefined before the claim, and for a driver that Settee does not know. */
  connection: BarrierConnection | undefined
  /** True while the work runs. Timers that it has started keep the scope afterwards. */
  isOpen = false
  /** Set when the database has rolled the transaction back, and would commit further statements. */
  abort: { readonly cause: unknown } | undefined
  readonly #context: ScopedContext = { ...currentContext(), [scopeKey]: this }
  /** Makes the error for a write after {@link abort}. */
  readonly createAbortError: (cause: unknown) => Error

  constructor(createAbortError: (cause: unknown) => Error) {
    this.createAbortError = createAbortError
  }

  /** Runs the barrier's own statements. The next claim selects the connection. */
  claim<Result>(run: () => Result): Result {
    this.connection = this.abort = undefined
    return runWithContext(this.#context, run)
  }

  /** Runs the work of the barrier, in the context of the barrier's caller. */
  async cover(work: () => unknown): Promise<void> {
    this.isOpen = true
    try {
      await runWithContext(this.#context, work)
    } finally {
      this.isOpen = false
    }
  }
}

export function scopeOf(context: RequestContext): BarrierScope | undefined {
  return (context as ScopedContext)[scopeKey]
}

/** Hides the scope from what a connection does for a statement, such as reading the catalog. */
export function callWithoutScope<Result>(call: () => Result): Result {
  return callWithContext({ ...currentContext(), [scopeKey]: undefined } as ScopedContext, call)
}
