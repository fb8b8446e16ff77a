/**
 * The span and the durations of one statement. Without a `watch`, the functions only run their
 * work.
 */
import {
  callWithContext,
  currentContext,
  isSetteeError,
  remember,
  silentTracer,
  type Clock,
  type Histogram,
  type RequestContext,
  type Span,
  type Tracer,
} from '@settee/kit/internal'
import { digestOf, maxDigestedLength, type DatabaseSystem } from '@settee/sql/internal/text'

/** Longest name of a span and longest list of rows, in characters. */
export const maxNameLength = 200
/** Maximum number of cached digests. The cache is cleared when it is full. */
const maxDigests = 1000

export interface StatementWatch {
  readonly system: DatabaseSystem
  /** Name of the database, or of its file. */
  readonly database: string
  readonly clock: Clock
  readonly tracer: Tracer
  /** Histograms in seconds: the whole statement, and its time in the driver and the database. */
  readonly metrics: Readonly<Record<'statement' | 'driver', Histogram>>
  readonly digests: Map<string, string>
}

export interface Watched {
  readonly watch?: StatementWatch | undefined
}

const statementKey = Symbol('statement')
type StatementContext = RequestContext & { readonly [statementKey]?: WatchedStatement }

/** Measures a statement of the application, from its interception until it has its result. */
export class WatchedStatement {
  /**
   * The context for work on this statement. `trackStatement` needs the caller's original context.
   */
  readonly context: StatementContext
  readonly #watch: StatementWatch
  readonly #span: Span | undefined
  readonly #startMs: number
  #driverMs = 0
  /** When the current driver call began; undefined between driver calls. */
  #sentMs: number | undefined
  #hasEnded = false

  /** @param text the SQL; a value that is not a string gets no digest. */
  constructor(watch: StatementWatch, text: unknown) {
    this.#watch = watch
    this.#startMs = watch.clock.monotonic()
    const span = (this.#span = openStatementSpan(watch, spanAbove(watch), text))
    this.context = {
      ...currentContext(),
      ...(span !== undefined && { span }),
      [statementKey]: this,
    }
  }

  /** Starts counting driver time, until {@link leaveDriver} or the end. */
  enterDriver(): void {
    this.#sentMs ??= this.#watch.clock.monotonic()
  }

  readonly leaveDriver = (): void => {
    if (this.#sentMs !== undefined) this.#driverMs += this.#watch.clock.monotonic() - this.#sentMs
    this.#sentMs = undefined
  }

  /** Only the first call has an effect. */
  end(error?: unknown): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.leaveDriver()
    const { clock, metrics } = this.#watch
    metrics.statement.record((clock.monotonic() - this.#startMs) / 1000, this.#span)
    metrics.driver.record(this.#driverMs / 1000, this.#span)
    this.#span?.set('at.driver_ms', Math.floor(this.#driverMs * 100) / 100)
    endStatementSpan(this.#span, error)
  }
}

/** Runs `work` as part of `statement`. The caller ends the statement. */
export function runForStatement<Result>(
  statement: WatchedStatement | undefined,
  work: () => Result,
): Result {
  return statement === undefined ? work() : callWithContext(statement.context, work)
}

/** Runs `work` and records it as the whole statement `text`. */
export function watchStatement<Result>(
  { watch }: Watched,
  text: string,
  work: () => Promise<Result>,
): Promise<Result> {
  if (watch === undefined) return work()
  const statement = new WatchedStatement(watch, text)
  return onSettled(runForStatement(statement, work), (error) => statement.end(error))
}

/** Runs a call of the driver, and adds its duration to the current statement, if there is one. */
export function inDriver<Result>(call: () => Result): Result {
  const statement = (currentContext() as StatementContext)[statementKey]
  if (statement === undefined) return call()
  statement.enterDriver()
  let result: Result | undefined
  try {
    return (result = call())
  } finally {
    if (result instanceof Promise) result.then(statement.leaveDriver, statement.leaveDriver)
    else statement.leaveDriver()
  }
}

/** The sampled parent span, if any. Database work never starts a trace. */
export function spanAbove({ tracer }: StatementWatch): Span | undefined {
  const { span } = currentContext()
  return tracer !== silentTracer && span?.isSampled === true ? span : undefined
}

type SpanSource = Pick<StatementWatch, 'tracer' | 'system' | 'database' | 'digests'>

export function openStatementSpan(
  watch: SpanSource,
  parentSpan: Span | undefined,
  text: unknown,
): Span | undefined {
  // An empty text only probes the state of a connection.
  if (parentSpan === undefined || text === '') return undefined
  const digest = typeof text === 'string' ? cachedDigestOf(watch, text) : 'a statement'
  const span = watch.tracer.open('client', digest.slice(0, maxNameLength), parentSpan)
  span?.set('db.system.name', watch.system)
  span?.set('db.namespace', watch.database)
  if (digest.length > maxNameLength) span?.set('db.query.text', digest)
  return span
}

export function endStatementSpan(span: Span | undefined, error: unknown): void {
  if (span === undefined) return
  // Records the error code, because a database's error message may contain values.
  const { errcode, errno, code } = (error ?? {}) as Record<string, string | number | undefined>
  const status = isSetteeError(error) ? undefined : (errcode ?? errno ?? code)
  if (status !== undefined) span.set('db.response.status_code', String(status))
  span.end(error)
}

function cachedDigestOf({ digests, system }: SpanSource, text: string): string {
  if (text.length > maxDigestedLength) return digestOf(text, system)
  return digests.get(text) ?? remember(digests, maxDigests, text, digestOf(text, system))
}

/**
 * Calls `end` when `work` settles. Returns a new promise, so that a failure that the caller does
 * not await is still reported as an unhandled rejection.
 */
export function onSettled<Result>(
  work: Promise<Result>,
  end: (error?: unknown) => void,
): Promise<Result> {
  return work.then(
    (result) => {
      end()
      return result
    },
    (error: unknown) => {
      end(error)
      throw error
    },
  )
}
