/**
 * What a database tells of its work, in spans and metrics. Where nobody observes it has no watch,
 * and the functions here only run what they are given.
 *
 * ```
 * UPDATE account SET money = ?     at.driver_ms of it in driver and database; the rest is ours
 *   ├ lock wait account            tx.lock: the row, tx.lock.holder: its transaction
 *   ├ tx BranchRegister
 *   ├ undo log write               with the local COMMIT, for they travel together
 *   └ … tx BranchCommit ─ undo log delete      or      tx BranchRollback ─ undo log apply
 * ```
 */
import {
  callWithContext,
  currentContext,
  isSetteeError,
  silentMeter,
  silentTracer,
  systemClock,
  type Clock,
  type Histogram,
  type RequestContext,
  type Span,
  type Tracer,
} from '@settee/kit'
import type { Resource, ResourceHost } from '@settee/tx/resource'
import { measureDatabase, type DatabaseMetrics } from './metrics.ts'
import { digestOf, maxDigestedLength, type DatabaseSystem } from './statement-digest.ts'

/** Longest name of a span and longest list of rows, in characters. */
const maxNameLength = 200
/** Texts whose digests are remembered; beyond it all are forgotten. */
const maxDigests = 1000

export interface Watch {
  readonly system: DatabaseSystem
  /** Name of the database, or of its file. */
  readonly database: string
  readonly clock: Clock
  readonly tracer: Tracer
  readonly metrics: DatabaseMetrics
  readonly digests: Map<string, string>
}

/** The environment of a database. */
export interface Watched {
  readonly watch?: Watch | undefined
}

/** Undefined where nobody traces or measures. */
export function createWatch(
  { tracer = silentTracer, meter = silentMeter, clock = systemClock }: Partial<ResourceHost>,
  system: DatabaseSystem,
  resourceId: string,
): Watch | undefined {
  if (tracer === silentTracer && meter === silentMeter) return undefined
  const database = resourceId.replace(/\?.*/, '').replace(/.*[/\\:]/, '')
  const metrics = measureDatabase(meter, database)
  return { system, database, clock, tracer, metrics, digests: new Map() }
}

const running = Symbol('statement')
type StatementContext = RequestContext & { readonly [running]?: WatchedStatement }

/** A statement of the application from when it is taken until it has its answer. */
export class WatchedStatement {
  /** For what is done for it. `trackStatement` needs the caller's own. */
  readonly context: StatementContext
  readonly #watch: Watch
  readonly #span: Span | undefined
  readonly #startMs: number
  #driverMs = 0
  /** Undefined while the driver does not have it. */
  #sentMs: number | undefined
  #isOver = false

  /** @param text anything else than a string has no digest. */
  constructor(watch: Watch, text: unknown) {
    this.#watch = watch
    this.#startMs = watch.clock.monotonic()
    const span = (this.#span = openStatementSpan(watch, text))
    this.context = { ...currentContext(), ...(span !== undefined && { span }), [running]: this }
  }

  /** The driver's time runs, until {@link leaveDriver} or the end. */
  enterDriver(): void {
    this.#sentMs ??= this.#watch.clock.monotonic()
  }

  readonly leaveDriver = (): void => {
    if (this.#sentMs !== undefined) this.#driverMs += this.#watch.clock.monotonic() - this.#sentMs
    this.#sentMs = undefined
  }

  /** Only the first time counts. */
  end(error?: unknown): void {
    if (this.#isOver) return
    this.#isOver = true
    this.leaveDriver()
    const { clock, metrics } = this.#watch
    metrics.statement.record((clock.monotonic() - this.#startMs) / 1000, this.#span)
    metrics.driver.record(this.#driverMs / 1000, this.#span)
    this.#span?.set('at.driver_ms', Math.floor(this.#driverMs * 100) / 100)
    // The message of a database quotes values; its number does not.
    const { errcode, errno, code } = (error ?? {}) as Record<string, string | number | undefined>
    const status = isSetteeError(error) ? undefined : (errcode ?? errno ?? code)
    if (status !== undefined) this.#span?.set('db.response.status_code', String(status))
    this.#span?.end(error)
  }
}

/** Runs `work` as a part of a statement that its caller ends. */
export function workFor<Result>(
  statement: WatchedStatement | undefined,
  work: () => Result,
): Result {
  return statement === undefined ? work() : callWithContext(statement.context, work)
}

/** Runs `work` as all that is done for the statement `text`. */
export function watchStatement<Result>(
  { watch }: Watched,
  text: string,
  work: () => Promise<Result>,
): Promise<Result> {
  if (watch === undefined) return work()
  const statement = new WatchedStatement(watch, text)
  return tellEnd(workFor(statement, work), (error) => statement.end(error))
}

/** Runs a call of the driver, whose time counts for the statement that it is made for, if any. */
export function inDriver<Result>(call: () => Result): Result {
  const statement = (currentContext() as StatementContext)[running]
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

/**
 * Runs `wait` as a wait for global locks.
 * @param conflict its `error` names row and holder, if Settee's coordinator has refused a branch.
 */
export function watchLockWait<Result>(
  { watch }: Watched,
  { lockKeys, error }: { readonly lockKeys: string; readonly error?: unknown },
  wait: () => Promise<Result>,
): Promise<Result> {
  if (watch === undefined) return wait()
  const { row, holder } = isSetteeError(error) ? error.details : {}
  const rows = (typeof row === 'string' ? row : lockKeys).slice(0, maxNameLength)
  const span = openStep(watch, `lock wait ${rows.split(':', 1)[0]}`)
  span?.set('tx.lock', rows)
  if (typeof holder === 'string') span?.set('tx.lock.holder', holder)
  return runStep(watch, span, watch.metrics.lockWait, wait)
}

/** Runs `work` as a step in the life of an undo log. */
export function watchUndoLog<Result>(
  { watch }: Watched,
  step: 'write' | 'apply' | 'delete',
  work: () => Promise<Result>,
): Promise<Result> {
  if (watch === undefined) return work()
  return runStep(watch, openStep(watch, `undo log ${step}`), watch.metrics[step], work)
}

/** `resource`, which tells what becomes of its undo logs. */
export function watchPhaseTwo(environment: Watched, resource: Resource): Resource {
  if (environment.watch === undefined) return resource
  return {
    ...resource,
    commitBranch: (...branch) =>
      watchUndoLog(environment, 'delete', () => resource.commitBranch(...branch)),
    rollbackBranch: (...branch) =>
      watchUndoLog(environment, 'apply', () => resource.rollbackBranch(...branch)),
  }
}

/** Work of a database begins no trace. */
function spanAbove({ tracer }: Watch): Span | undefined {
  const { span } = currentContext()
  return tracer !== silentTracer && span?.isSampled === true ? span : undefined
}

function openStatementSpan(watch: Watch, text: unknown): Span | undefined {
  const above = spanAbove(watch)
  // An empty text only asks for the state of a connection.
  if (above === undefined || text === '') return undefined
  const digest = typeof text === 'string' ? rememberDigest(watch, text) : 'a statement'
  const span = watch.tracer.open('client', digest.slice(0, maxNameLength), above)
  span?.set('db.system.name', watch.system)
  span?.set('db.namespace', watch.database)
  if (digest.length > maxNameLength) span?.set('db.query.text', digest)
  return span
}

function rememberDigest({ digests, system }: Watch, text: string): string {
  if (text.length > maxDigestedLength) return digestOf(text, system)
  let digest = digests.get(text)
  if (digest === undefined) {
    if (digests.size >= maxDigests) digests.clear()
    digests.set(text, (digest = digestOf(text, system)))
  }
  return digest
}

function openStep(watch: Watch, name: string): Span | undefined {
  const above = spanAbove(watch)
  return above === undefined ? undefined : watch.tracer.open('internal', name, above)
}

function runStep<Result>(
  { clock }: Watch,
  span: Span | undefined,
  seconds: Histogram,
  work: () => Promise<Result>,
): Promise<Result> {
  const startMs = clock.monotonic()
  // Nothing goes below a step: the end of a branch belongs to its statement, not to its wait.
  return tellEnd(work(), (error) => {
    seconds.record((clock.monotonic() - startMs) / 1000, span)
    span?.end(error)
  })
}

/** A new promise, so that a failure which nobody awaits is still an unhandled one. */
function tellEnd<Result>(work: Promise<Result>, end: (error?: unknown) => void): Promise<Result> {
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
