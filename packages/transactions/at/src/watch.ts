/**
 * The spans and metrics of a database. If tracing and metrics are both off, there is no `Watch`,
 * and these functions only run the work that they are given.
 *
 * ```
 * UPDATE account SET money = ?     at.driver_ms: time in driver and database; the rest is AT mode
 *   ├ lock wait account            tx.lock: the row, tx.lock.holder: its transaction
 *   ├ tx BranchRegister
 *   ├ undo log write               includes the local COMMIT, which shares its round trip
 *   └ … tx BranchCommit ─ undo log delete      or      tx BranchRollback ─ undo log apply
 * ```
 */
import {
  createStatementWatch,
  maxNameLength,
  onSettled,
  spanAbove,
  type StatementWatch,
} from '@settee/drivers/internal'
import { isSetteeError, silentMeter, type Histogram, type Span } from '@settee/kit/internal'
import type { DatabaseSystem } from '@settee/sql/internal/text'
import type { Resource, ResourceHost } from '@settee/tx/internal/resource'
import { measureDatabase, type DatabaseMetrics } from './metrics.ts'

export interface Watch extends StatementWatch {
  readonly metrics: StatementWatch['metrics'] & DatabaseMetrics
}

/** An environment that may have tracing and metrics. */
export interface Watched {
  readonly watch?: Watch | undefined
}

/** Returns undefined if tracing and metrics are both off. */
export function createWatch(
  host: Partial<ResourceHost>,
  system: DatabaseSystem,
  resourceId: string,
): Watch | undefined {
  const watch = createStatementWatch(host, system, resourceId)
  if (watch === undefined) return undefined
  const stepMetrics = measureDatabase(host.meter ?? silentMeter, watch.database)
  return { ...watch, metrics: { ...watch.metrics, ...stepMetrics } }
}

/**
 * Runs `wait` and records it as a wait for global locks.
 * @param conflict the conflict. If Settee's coordinator has refused a branch, its `error` names the
 *   row and the holder.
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

/** Runs `work` and records it as the writing, applying or deletion of an undo log. */
export function watchUndoLog<Result>(
  { watch }: Watched,
  step: 'write' | 'apply' | 'delete',
  work: () => Promise<Result>,
): Promise<Result> {
  if (watch === undefined) return work()
  return runStep(watch, openStep(watch, `undo log ${step}`), watch.metrics[step], work)
}

/** Records on the statement's span whether its attempt to lock first has written the row. */
export function watchLockFirst({ watch }: Watched, hasWritten: boolean): void {
  if (watch !== undefined) spanAbove(watch)?.set('at.lock_first', hasWritten ? 'hit' : 'miss')
}

/** Wraps `resource` so that its commits and rollbacks are traced and measured. */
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

function openStep(watch: Watch, name: string): Span | undefined {
  const parentSpan = spanAbove(watch)
  return parentSpan === undefined ? undefined : watch.tracer.open('internal', name, parentSpan)
}

function runStep<Result>(
  { clock }: Watch,
  span: Span | undefined,
  seconds: Histogram,
  work: () => Promise<Result>,
): Promise<Result> {
  const startMs = clock.monotonic()
  // A step has no child spans, because the span that ends a branch belongs under the statement, not
  // under the lock wait.
  return onSettled(work(), (error) => {
    seconds.record((clock.monotonic() - startMs) / 1000, span)
    span?.end(error)
  })
}
