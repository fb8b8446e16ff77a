/**
 * Runs an UPDATE by primary key with its global lock taken first (../../lock-first.ts), on MariaDB.
 * MySQL cannot give up at once on a table lock, and has no table version that SQL could compare.
 *
 * ```
 * EXECUTE lock USING …; UPDATE … WHERE (condition) AND key; EXECUTE commit USING …
 * ```
 *
 * The UPDATE stays outside of the compound statements, so that the caller gets the server's result.
 */
import { memoize } from '@settee/drivers/internal'
import {
  errnoOf,
  withSession,
  type MysqlSession,
  type SessionState,
} from '@settee/drivers/internal/mysql'
import { lockKeysOf } from '../../lock-keys.ts'
import { plannedColumnsOf } from '../../reads/changed-columns.ts'
import { describeStatements } from '../../statement-text.ts'
import type { BranchKey } from '../../undo/undo-log.ts'
import { updateTargets } from '../change-rows.ts'
import type { AtEnvironment } from '../environment.ts'
import { imageOf, keyCondition, type Image } from '../images.ts'
import { isFatal, isInterruption, rollBack } from '../local-branch.ts'
import { isOutsideTable } from '../outside-change.ts'
import type { UpdatePlan } from '../plan.ts'
import { mayRemoveKey } from '../row-effects.ts'
import { join } from '../sql-fragment.ts'
import { runSurrounded, type CallContext, type Step } from '../steps.ts'
import type { Column, Table } from '../table.ts'
import { seesTimeZone } from '../time-zones.ts'
import { affectsForeignKey } from '../violated-keys.ts'
import { buildCompoundSql, changedTableErrno, missErrno, type CompoundSql } from './compound-sql.ts'
import { keyValueOf, parameterKeyCondition } from '../named-keys.ts'
import { findVersion, forgetVersion } from './table-version.ts'

export interface KeyedUpdate {
  readonly step: Step
  readonly plan: UpdatePlan
  readonly table: Table
  readonly key: readonly (string | bigint)[]
  readonly sql: CompoundSql
}

/** Lock wait timeout and deadlock. The caller gets these errors, as on the ordinary path. */
const lockErrors: ReadonlySet<number> = new Set([1205, 1213])

export class KeyedUpdates {
  readonly #environment: AtEnvironment
  readonly #session: MysqlSession
  /**
   * The session's settings when the ordinary path last checked each table. The driver replaces that
   * list after any statement that could create a temporary table of the same name.
   */
  readonly #checkedWith = new WeakMap<Table, SessionState['changedSettings']>()

  constructor(environment: AtEnvironment, session: MysqlSession) {
    this.#environment = environment
    this.#session = session
  }

  /** Undefined if the statement does not qualify. */
  async find({ state, xid }: CallContext, step: Step): Promise<KeyedUpdate | undefined> {
    const { lockFirst, routines, tables } = this.#environment
    const { plan, values } = step
    if (plan.kind !== 'UPDATE' || plan.equalities === undefined || !step.isWhole) return undefined
    if (!isSuitable(state) || !this.#session.batcher || !lockFirst?.isOffered(xid)) return undefined
    await routines.check(this.#session, plan.names)
    const { name, schema } = plan.tables[0]!
    const table = await tables.byName(this.#session, name, schema)
    if (table !== undefined && isOutsideTable(this.#environment, table)) return undefined
    const sql = table && compoundSqlOf(this.#environment, plan, table)
    if (table === undefined || sql === undefined) return undefined
    const key = table.primaryKey.map((column) => keyValueOf(plan.equalities!, column, values))
    return key.every((value) => value !== undefined) ? { step, plan, table, key, sql } : undefined
  }

  /** Call it after the ordinary path has run the statement. */
  noteChecked({ table }: KeyedUpdate, { changedSettings }: SessionState): void {
    this.#checkedWith.set(table, changedSettings)
  }

  /** Returns false if nothing was written, and the ordinary path must run the statement. */
  async run(context: CallContext, update: KeyedUpdate): Promise<boolean> {
    const environment = this.#environment
    const { lockFirst, lookAhead, undoTable } = environment
    const { plan, table, key } = update
    await lockFirst!.retryFences(context.xid)
    if (this.#checkedWith.get(table) !== context.state.changedSettings) return false
    // Unprepared, the compound statements cost the server more than the ordinary path.
    if (!this.#session.batcher!.prepared.isAvailable(update.sql.lock)) return false
    const version = await findVersion(environment, this.#session, table)
    if (version === undefined) return false
    const row = imageOf(table, table.primaryKey, [key.map(String)])
    const isWritten = await lockFirst!.run(environment, {
      xid: context.xid,
      plan,
      lockKeys: lockKeysOf([row]),
      statement: describeStatements([{ sqlType: 'UPDATE', tableName: table.name }]),
      changes: plannedColumnsOf(
        { sqlType: 'UPDATE', tableName: table.name },
        plan.columns.map(({ name }) => name),
      ),
      run: (branch) => this.#write(context, update, branch, { row, version }),
      // A compound statement can be interrupted after its COMMIT.
      isDefiniteFailure: (error) => lockErrors.has(errnoOf(error) ?? 0),
      fence: (branch) =>
        withSession(lookAhead!, (other) => undoTable.insertRollbackMarker(other, branch)),
    })
    return isWritten === true
  }

  async #write(
    context: CallContext,
    { step, plan, table, key, sql }: KeyedUpdate,
    { xid, branchId }: BranchKey,
    { row, version }: { readonly row: Image; readonly version: string },
  ): Promise<true | undefined> {
    const byKey =
      parameterKeyCondition(plan.equalities, table, step.values) ?? keyCondition(table, row.rows)
    let hasRun = false
    try {
      await runSurrounded(context, this.#session, step, {
        before: [
          { sql: sql.lock, values: [...key, ...key, xid, branchId, version], isRecurring: true },
        ],
        fragment: join(plan.head, 'WHERE (', plan.condition, ') AND', byKey),
        after: [{ sql: sql.commit, values: [xid, branchId, ...key], isRecurring: true }],
        onRun: () => (hasRun = true),
      })
      return true
    } catch (error) {
      await rollBack(this.#session, error)
      const errno = errnoOf(error)
      if (errno === changedTableErrno) forgetVersion(table)
      const isRejection =
        errno !== undefined && !isFatal(error) && !isInterruption(error) && !lockErrors.has(errno)
      if (errno === missErrno || (isRejection && !hasRun && !this.#session.isClosed))
        return undefined
      throw error
    }
  }
}

function isSuitable({
  isMariadb,
  isUnlogged,
  changedForShow,
  sqlMode,
  version,
}: SessionState): boolean {
  const isPlain = !isUnlogged && changedForShow.length === 0 && !sqlMode.includes('EMPTY_STRING')
  return isMariadb && isPlain && !/^10\.(?:\d|10)\./.test(version)
}

/** The statements of each table, by the assigned columns. */
const cacheOf = memoize((_table: Table) => new Map<string, CompoundSql | undefined>())
const maxCachedColumnLists = 256

function compoundSqlOf(
  environment: AtEnvironment,
  plan: UpdatePlan,
  table: Table,
): CompoundSql | undefined {
  const cache = cacheOf(table)
  const names = plan.columns.map(({ name }) => name).join('\0')
  if (cache.has(names) || cache.size >= maxCachedColumnLists) return cache.get(names)
  // Such an undo table would overwrite the application's LAST_INSERT_ID().
  const columns = environment.undoTable.hasAutoIncrement ? undefined : findPlainColumns(plan, table)
  const sql = columns && buildCompoundSql(environment, table, columns)
  cache.set(names, sql)
  return sql
}

/** The columns of the images, if the change needs only its row's lock and a plain undo record. */
function findPlainColumns(plan: UpdatePlan, table: Table): readonly Column[] | undefined {
  if (table.refusal !== undefined || table.keyName !== 'PRIMARY') return undefined
  if (table.triggers.length > 0 || seesTimeZone(table)) return undefined
  const { columns, effect, keyAssignments } = updateTargets(plan, [[plan.tables[0]!, table]])[0]!
  const changesKey =
    keyAssignments.length > 0 ||
    mayRemoveKey(table, effect) ||
    affectsForeignKey({ table, effect, rows: [] })
  return !changesKey && columns.every((one) => 'name' in one) ? columns : undefined
}
