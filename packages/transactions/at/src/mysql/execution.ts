/** One statement of the application while AT mode runs it. */
import type {
  BoundValue,
  MysqlSession,
  RawResult,
  SessionState,
} from '@settee/drivers/internal/mysql'
import type { AtEnvironment } from './environment.ts'
import type { LockableRecords } from '../lock-keys.ts'
import { runInOneRoundTrip, type InternalStatement } from './compound-statement.ts'
import { bindInternal, type Fragment } from './sql-fragment.ts'
import type { RecordedStatement } from '../branch.ts'
import type { ImageRow } from './constraints.ts'
import type { StepResult } from './steps.ts'
import type { TableCheck } from './table-meta.ts'
import type { Table } from './table.ts'

export interface Execution {
  readonly environment: AtEnvironment
  readonly session: MysqlSession
  /** The state of the session when the statement arrived. */
  readonly state: SessionState
  /** The parameter values of the call, for internal statements. */
  readonly values: readonly BoundValue[]
  /**
   * Runs the application's statement, or a rewritten form that has the same result.
   * @param after internal statements that may share its round trip.
   */
  readonly run: (fragment: Fragment, after?: readonly InternalStatement[]) => Promise<StepResult>
  /** Notes that the statement was rolled back, so that its local transaction can continue. */
  readonly noteRolledBack: () => void
  /** True outside of global transactions, where a statement needs its locks but no undo. */
  readonly isOutside: boolean
  /** Called if such a statement may change rows that cannot be found. */
  readonly onUnknownRows?: (reason: unknown) => void
  /** Buffers streamed rows from now on, so that the statement can run again. */
  readonly buffer: () => void
  /** The undo records of the local transaction so far. */
  readonly earlierRecords?: readonly RecordedStatement[]
  /** Tables whose cached metadata has been verified in this local transaction. */
  readonly checkedTables: Set<string>
  /** Internal statements that are sent with the next round trip, such as START TRANSACTION. */
  readonly pendingStatements: InternalStatement[]
}

/** Rows of one table that were all inserted, all deleted, or all updated. */
export interface TableChange {
  readonly table: Table
  readonly before: readonly ImageRow[]
  /** For an update, in the order of `before`. */
  readonly after: readonly ImageRow[]
  readonly changesKey?: boolean
}

export interface Change {
  /** The undo records, in execution order. */
  readonly undo: readonly RecordedStatement[]
  /** Rows that SELECT … FOR UPDATE has locked. */
  readonly locked?: readonly LockableRecords[]
}

/**
 * Runs an internal statement with the call's parameters, in one round trip with the pending
 * statements.
 * @param followingStatements statements to run after it, in the same round trip.
 */
export function runInternal(
  { session, values, pendingStatements }: Execution,
  fragment: Fragment,
  followingStatements: readonly InternalStatement[] = [],
): Promise<RawResult> {
  const statement = bindInternal(fragment, values)
  return runInOneRoundTrip(session, [
    ...pendingStatements.splice(0),
    statement,
    ...followingStatements,
  ])
}

/** Runs the application's statement and then `after`, whose rows it returns as `answers`. */
export async function runFollowedBy(
  { run, session }: Execution,
  fragment: Fragment,
  after: readonly InternalStatement[],
): Promise<Required<StepResult>> {
  const result = await run(fragment, after)
  const answers =
    result.answers ?? (after.length === 0 ? [] : (await runInOneRoundTrip(session, after)).answers)
  return { ...result, answers }
}

/** Compares the table with its cached metadata, once in each local transaction. */
export async function checkTable(
  execution: Execution,
  table: Table,
  cascades: boolean,
): Promise<void> {
  const check = execution.environment.tables.checkOf(table, cascades)
  if (!needsCheck(execution, check)) return
  const { answers } = await runInOneRoundTrip(execution.session, check.statements)
  verifyChecks(execution, [check], answers)
}

/**
 * A check is repeated until it has passed once in this local transaction, because the round trip of
 * an earlier attempt may have failed.
 */
export function needsCheck({ checkedTables }: Execution, { name }: TableCheck): boolean {
  return !checkedTables.has(name)
}

export function verifyChecks(
  { checkedTables }: Execution,
  checks: readonly TableCheck[],
  answers: RawResult['answers'],
): void {
  let start = 0
  for (const check of checks) {
    const end = start + check.statements.length
    check.verify(answers.slice(start, end))
    checkedTables.add(check.name)
    start = end
  }
}
