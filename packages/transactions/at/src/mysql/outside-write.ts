/**
 * A write outside of global transactions that waits for global locks (../outside-writes.ts).
 *
 * Under autocommit it runs in its own transaction, which is rolled back while it waits. That does
 * not work inside the application's transaction: InnoDB keeps row locks after ROLLBACK TO
 * SAVEPOINT, and the holder may need those rows to roll back. So the statement waits before it
 * runs, for the rows that a second connection finds without locking them. If it still hits a global
 * lock, it waits with its row locks (../row-lock-wait.ts). If that fails, it is rolled back to its
 * savepoint.
 *
 * If the statement's rows cannot be found, it is checked against the tables that it may concern.
 */
import { memoize, outsideXid, type Conflict, type Outcome } from '@settee/drivers/internal'
import {
  commitSql,
  withSession,
  type ApplicationSession,
  type MysqlSession,
  type SessionState,
  type StatementCall,
} from '@settee/drivers/internal/mysql'
import { lockOnlyXid, txError } from '@settee/tx/internal/resource'
import { changedRows, type RecordedStatement } from '../branch.ts'
import { retryOnConflict } from '../global-lock.ts'
import type { LockableRecords } from '../lock-keys.ts'
import { allTables } from '../open-branches.ts'
import type { UnknownRows } from '../outside-locks.ts'
import { CheckedRows, isSetteeTable, isRefusal } from '../outside-writes.ts'
import { failByConflict, noteCommit } from '../retry-on-lock-conflict.ts'
import { waitWithRowLocks } from '../row-lock-wait.ts'
import { quoteName } from './column-types.ts'
import { columnsNamed } from './constraints.ts'
import { DependentRows } from './dependent-rows.ts'
import type { Execution } from './execution.ts'
import type { AtEnvironment } from './environment.ts'
import { imageColumns, imageOf } from './images.ts'
import { invalidateTables, rollBack } from './local-branch.ts'
import { isOutsideTable, concernsInsideRows } from './outside-change.ts'
import type { ChangePlan, InsertPlan, NamedTableUse, Plan } from './plan.ts'
import { prepareChange } from './prepare-change.ts'
import { buildRecords } from './record-change.ts'
import { deletion, insertion, refusalOfEffect, updateOf, type Effect } from './row-effects.ts'
import { bindInternal, join, type Fragment } from './sql-fragment.ts'
import { isChangePlan, runStep, stepsOf, type Step } from './steps.ts'
import type { Table } from './table.ts'
import { concernsUnseenRows, reachOf, reachOfText } from './unknown-rows.ts'

type Tables = readonly (readonly [NamedTableUse, Table])[]

/** A step, with the tables in which a global transaction may hold rows. */
interface CheckedStep extends Step {
  readonly tables: Tables
  /** Set if it may also change rows that cannot be found. */
  readonly unknownRows?: UnknownRows | undefined
}

type Checks = Pick<CheckedStep, 'tables' | 'unknownRows'>

function needsCheck({ tables, unknownRows }: Checks): boolean {
  return tables.length > 0 || unknownRows !== undefined
}

/** What some steps have changed or locked. */
interface Written {
  readonly rows: LockableRecords[]
  readonly unknownRows: UnknownRows[]
}

const checkedRowsCache = memoize((_session: ApplicationSession) => ({
  epoch: -1,
  rows: new CheckedRows(),
}))

/** Runs one call of the application outside of global transactions. */
/** The longest wait with row locks that the coordinator cannot end for a rollback, in ms. */
const maxPollMs = 100

export class OutsideWrite {
  readonly #environment: AtEnvironment
  readonly #session: ApplicationSession
  readonly #callContext: { readonly call: StatementCall }

  constructor(environment: AtEnvironment, session: ApplicationSession, call: StatementCall) {
    this.#environment = environment
    this.#session = session
    this.#callContext = { call }
  }

  /** Runs a text that may commit, such as TRUNCATE or CALL. It can only wait before it runs. */
  async runUnplanned(reason: unknown): Promise<void> {
    const environment = this.#environment
    const { call } = this.#callContext
    const describe = async (): Promise<UnknownRows> => ({
      reach: await reachOfText(this.#session, environment.tables, call.sql),
      reason,
    })
    if (environment.lookAhead !== undefined) {
      await retryOnConflict(environment, outsideXid, async () => {
        const conflict = await environment.outsideLocks.findAffected(this.#session, describe)
        return conflict === undefined ? { result: undefined } : { conflict }
      })
    }
    await call.run()
  }

  async run(plans: readonly Plan[]): Promise<void> {
    const { call } = this.#callContext
    const checks = new Map<Plan, Checks>()
    for (const plan of plans) checks.set(plan, await this.#checksOf(plan))
    const isChecked = checks.values().some(needsCheck)
    const diagnosticPlan = plans.find((plan) => plan.kind === 'PASS' && plan.question !== undefined)
    if (diagnosticPlan?.kind === 'PASS' && (isChecked || this.#session.hasOwnLast)) {
      throw txError(
        'SETTEE_TX_UNSUPPORTED_SQL',
        `${diagnosticPlan.question} was refused: it would report on a statement ` +
          'that checks global locks; use affectedRows of the driver',
      )
    }
    if (!isChecked) {
      await call.run()
      return
    }
    call.buffer()
    const steps = stepsOf(call, plans).map((step) => ({ ...step, ...checks.get(step.plan)! }))
    // The server commits each statement of a string separately, but the rows of a batch together.
    for (const group of call.batch === undefined ? steps.map((step) => [step]) : [steps]) {
      await this.#runGroup(group)
    }
  }

  /**
   * Tables that AT mode refuses to change are skipped, because no global transaction holds their
   * rows.
   */
  async #checksOf(plan: Plan): Promise<Checks> {
    const environment = this.#environment
    const { lookAhead, routines, tables: cache, undoTable } = environment
    const tables: (readonly [NamedTableUse, Table])[] = []
    if (!isChangePlan(plan) || lookAhead === undefined) return { tables }
    if (!(await undoTable.exists(this.#session))) return { tables }
    const unseen: Table[] = []
    for (const use of plan.kind === 'INSERT' ? [plan.table] : plan.tables) {
      if (isSetteeTable(use.name)) continue
      const table = await cache.byName(this.#session, use.name, use.schema)
      if (table === undefined) continue
      if (isOutsideTable(environment, table) && !concernsInsideRows(environment, plan, table))
        continue
      if (plan.kind !== 'LOCK' && concernsUnseenRows(table)) unseen.push(table)
      if (!mayHaveLocks(table)) continue
      if (plan.kind !== 'INSERT' || !generatesAllKeys(plan, table)) tables.push([use, table])
    }
    const refusal = await routines.check(this.#session, plan.names).catch((error: unknown) => {
      if (!isRefusal(error)) throw error
      return error
    })
    if (refusal !== undefined) return { tables, unknownRows: { reach: allTables, reason: refusal } }
    if (unseen.length === 0) return { tables }
    const reason = `a change of "${unseen[0]!.name}" may concern other tables`
    const reach = reachOf({ tables: unseen, isInsert: isPlainInsert(plan), hasImages: true })
    return { tables, unknownRows: { reach, reason } }
  }

  async #findConflict({ rows, unknownRows }: Written): Promise<Conflict | undefined> {
    const { outsideLocks } = this.#environment
    let conflict = await outsideLocks.findHeld(this.#session, rows)
    for (const one of new Set(unknownRows))
      conflict ??= await outsideLocks.findAffected(this.#session, () => one)
    return conflict
  }

  async #runGroup(steps: readonly CheckedStep[]): Promise<void> {
    const environment = this.#environment
    if (!needsCheck(steps[0]!)) {
      for (const step of steps) await runStep(this.#callContext, step, step.plan.text)
      return
    }
    const state = await this.#session.state()
    if (state.isAutocommit && !state.isInTransaction) {
      return retryOnConflict(environment, outsideXid, () =>
        this.#attemptInNewTransaction(steps, state),
      )
    }
    const checkedRows = this.#checkedRows(state)
    await retryOnConflict(environment, outsideXid, async () => {
      const rows = checkedRows.without(await this.#lookAhead(steps, state))
      const unknownRows = steps.flatMap((step) => step.unknownRows ?? [])
      const conflict = await this.#findConflict({ rows: [...rows], unknownRows })
      if (conflict !== undefined) return { conflict }
      return { result: await this.#runUnderSavepoint(steps, state, checkedRows) }
    })
  }

  #checkedRows({ isInTransaction }: SessionState): CheckedRows {
    const { transactionEpoch } = this.#session
    const cache = checkedRowsCache(this.#session)
    if (!isInTransaction || cache.epoch !== transactionEpoch) cache.rows.clear()
    cache.epoch = transactionEpoch
    return cache.rows
  }

  async #attemptInNewTransaction(
    steps: readonly CheckedStep[],
    state: SessionState,
  ): Promise<Outcome<void>> {
    const session = this.#session
    let conflict: Conflict | undefined
    await session.run('START TRANSACTION')
    try {
      conflict = await this.#findConflict(await this.#runSteps(steps, state))
    } catch (error) {
      await rollBack(session, error)
      throw error
    }
    if (conflict !== undefined) {
      await rollBack(session, conflict.error)
      return { conflict }
    }
    noteCommit()
    await session.run(commitSql)
    return { result: undefined }
  }

  async #runUnderSavepoint(
    steps: readonly CheckedStep[],
    state: SessionState,
    checkedRows: CheckedRows,
  ): Promise<void> {
    const environment = this.#environment
    const { lockWaitWithRowLocksMs } = environment.limits
    const limits = { lockWaitMs: Math.min(lockWaitWithRowLocksMs, maxPollMs) }
    let conflict: Conflict | undefined
    await this.#session.run('SAVEPOINT settee_write')
    try {
      const written = await this.#runSteps(steps, state)
      const rows = [...checkedRows.without(written.rows)]
      await retryOnConflict(
        { ...environment, limits, holdLocks: undefined },
        outsideXid,
        async () => {
          conflict = await this.#findConflict({ ...written, rows })
          if (conflict !== undefined && !('isFree' in conflict)) {
            const waiting = waitWithRowLocks(
              environment,
              lockOnlyXid,
              conflict,
              lockWaitWithRowLocksMs,
            )
            await waiting.catch(() => Promise.reject(conflict!.error))
            conflict = await this.#findConflict({ ...written, rows })
          }
          return conflict === undefined ? { result: undefined } : { conflict }
        },
      )
      checkedRows.add(rows)
    } catch (error) {
      // Ignore a failure: after a deadlock the server has rolled back everything, and the savepoint
      // no longer exists.
      await this.#session.run('ROLLBACK TO SAVEPOINT settee_write').catch(() => {})
      throw conflict !== undefined && error === conflict.error
        ? failByConflict(environment, conflict)
        : error
    }
  }

  async #runSteps(steps: readonly CheckedStep[], state: SessionState): Promise<Written> {
    const written: Written = { rows: [], unknownRows: [] }
    const checkedTables = new Set<string>()
    for (const step of steps) {
      if (step.unknownRows !== undefined) written.unknownRows.push(step.unknownRows)
      if (step.tables.length === 0) await runStep(this.#callContext, step, step.plan.text)
      else written.rows.push(...(await this.#runStep(step, state, checkedTables, written)))
    }
    return written
  }

  async #runStep(
    step: CheckedStep,
    state: SessionState,
    checkedTables: Set<string>,
    { unknownRows }: Written,
  ): Promise<readonly LockableRecords[]> {
    const session = this.#session
    const plan = step.plan as ChangePlan
    const environment =
      plan.kind === 'INSERT' ? withoutMaxRows(this.#environment) : this.#environment
    let hasRun = false
    const run = (fragment: Fragment): ReturnType<typeof runStep> => {
      hasRun = true
      return runStep(this.#callContext, step, fragment)
    }
    const execution: Execution = {
      environment,
      session,
      state,
      values: step.values,
      run,
      checkedTables,
      pendingStatements: [],
      isOutside: true,
      onUnknownRows: (reason) => {
        const tables = step.tables.map(([, table]) => table)
        unknownRows.push({ reach: reachOf({ tables, isInsert: isPlainInsert(plan) }), reason })
      },
      buffer: () => {},
      noteRolledBack: () => {},
    }
    try {
      const change = await prepareChange(execution, plan)
      const { undo, locked = [] } = await change()
      return [...locksOf(undo), ...locked]
    } catch (error) {
      invalidateTables(environment, error)
      if (!isRefusal(error)) throw error
      // AT mode has refused the statement because it could not be undone. That does not matter
      // here, because only its keys are needed.
      const search = hasRun || plan.kind === 'INSERT' ? undefined : keySearchOf(step)
      if (search !== undefined) return runWithoutImages(execution, step, search)
      execution.onUnknownRows!(error)
      if (!hasRun) await run(plan.text)
      return []
    }
  }

  /**
   * Reads the keys of the rows that the steps will probably touch. It uses a second connection,
   * because a plain read on the application's connection would start the snapshot of its
   * transaction too early.
   */
  async #lookAhead(steps: readonly CheckedStep[], state: SessionState): Promise<LockableRecords[]> {
    const { lookAhead, tables } = this.#environment
    const rows: LockableRecords[] = []
    // With these clauses the look-ahead connection would wait for this connection's locks, or take
    // locks itself.
    const lockingClauses = /\bfor\s+share\b|\bshare\s+mode\b|\bnowait\b|\bskip\s+locked\b/i
    if (state.database !== tables.database) return rows
    for (const step of steps) {
      const search = step.tables.length === 0 ? undefined : keySearchOf(step)
      if (search === undefined || lockingClauses.test(bindInternal(search, step.values).sql))
        continue
      // Errors are ignored, because this read only helps to avoid a conflict. The check after the
      // statement is authoritative.
      const keyLookup = withSession(lookAhead!, (session) => readKeys(session, step, search))
      rows.push(...(await keyLookup.catch(() => [])))
    }
    return rows
  }
}

function isPlainInsert(plan: Plan): boolean {
  return plan.kind === 'INSERT' && !plan.isReplace && plan.onDuplicate === undefined
}

function mayHaveLocks(table: Table): boolean {
  if (table.refusal !== undefined) return false
  if (table.triggers.length === 0 || table.foreignKeys.length + table.references.length > 0)
    return true
  return [insertion, updateOf(table, []), deletion].some(
    (effect) => refusalOfEffect(table, effect) === undefined,
  )
}

function locksOf(records: readonly RecordedStatement[]): readonly LockableRecords[] {
  return records.flatMap((record) => [changedRows(record), ...(record.locks ?? [])])
}

/** Runs the unchanged statement, and reads only the keys of its rows and of their dependent rows. */
async function runWithoutImages(
  execution: Execution,
  step: CheckedStep,
  search: Fragment,
): Promise<readonly LockableRecords[]> {
  const { plan } = step
  const { environment, session } = execution
  const images = await readKeys(
    session,
    step,
    join(search, 'rows' in plan ? plan.rows.lock : 'FOR UPDATE'),
  )
  const dependents = new DependentRows(execution)
  for (const [i, [use, cachedTable]] of step.tables.entries()) {
    // The statement may have been refused because the table was altered.
    const table = (await environment.tables.byName(session, use.name, use.schema)) ?? cachedTable
    const effect = effectOn(plan, use, table)
    if (effect === undefined || table.constraints.length === 0) continue
    const affected = { table, effect, rows: images[i]!.rows }
    await dependents.include(affected)
    await dependents.follow([affected])
  }
  await execution.run(plan.text)
  return [...images, ...locksOf(buildRecords(await dependents.readChanges([]), false))]
}

function effectOn(plan: Plan, use: NamedTableUse, { columns }: Table): Effect | undefined {
  if (plan.kind === 'DELETE' && plan.targets.includes(use)) return deletion
  if (plan.kind !== 'UPDATE') return undefined
  return {
    event: 'UPDATE',
    columns: columnsNamed(
      plan.columns.map(({ name }) => name),
      columns,
    ),
  }
}

/**
 * Lifts the row limit for an INSERT. A large UPDATE or DELETE can fall back to reading only its
 * keys, but an INSERT cannot.
 */
const withoutMaxRows = memoize((environment: AtEnvironment): AtEnvironment => ({
  ...environment,
  limits: { ...environment.limits, maxRows: 2 ** 40 },
}))

/** Whether the server generates every key value of all rows, so that no transaction can hold them. */
function generatesAllKeys(
  { isReplace, onDuplicate, columns, source }: InsertPlan,
  table: Table,
): boolean {
  const autoIncrementColumn = table.primaryKey.find(({ isAutoIncrement }) => isAutoIncrement)
  if (autoIncrementColumn === undefined || isReplace || onDuplicate !== undefined) return false
  if (table.constraints.some(({ method }) => method !== 'changeParentKey')) return false
  const index = indexOf(autoIncrementColumn.name, columns, table)
  if (index === -1) return true
  if (source.kind === 'query') return false
  return source.rows.every((row) => ['default', 'null', undefined].includes(row[index]?.kind))
}

function indexOf(column: string, columns: InsertPlan['columns'], table: Table): number {
  const names = columns ?? table.columns.filter((one) => !one.isInvisible).map(({ name }) => name)
  return names.findIndex((name) => name.toLowerCase() === column.toLowerCase())
}

/** A SELECT without locks whose last columns are the keys of the rows that a step touches. */
function keySearchOf({ plan, tables }: CheckedStep): Fragment | undefined {
  const keys = tables.map(([use, table]) => imageColumns(table.primaryKey, use.alias)).join(', ')
  if (plan.kind === 'UPDATE' || plan.kind === 'DELETE') {
    return join(plan.rows.with, `SELECT ${keys} FROM`, plan.rows.from, plan.rows.tail)
  }
  if (plan.kind === 'LOCK') {
    const locking = /^FOR\s+UPDATE\b(?![^]*\b(?:NOWAIT|SKIP)\b)/i
    return plan.rewrite(keys).filter((part) => typeof part !== 'string' || !locking.test(part))
  }
  if (plan.kind !== 'INSERT' || plan.source.kind === 'query') return undefined
  const [use, table] = tables[0]!
  const matches: Fragment[] = []
  for (const row of plan.source.rows) {
    for (const { columns } of table.uniqueKeys) {
      const values = columns.map(({ name }) => row[indexOf(name, plan.columns, table)])
      if (columns.length === 0 || !values.every((value) => value?.kind === 'constant')) continue
      const equalities = columns.map(({ name }, i) =>
        join(`AND ${quoteName(name)} =`, values[i]!.text),
      )
      matches.push(join('OR (TRUE', ...equalities, ')'))
    }
  }
  if (matches.length === 0) return undefined
  return join(
    `SELECT ${keys} FROM ${table.sql} AS ${quoteName(use.alias)} WHERE FALSE`,
    matches.flatMap((one) => [...one, ' ']),
  )
}

async function readKeys(
  session: MysqlSession,
  { tables, values }: CheckedStep,
  search: Fragment,
): Promise<LockableRecords[]> {
  const statement = bindInternal(search, values)
  const { rows, fields } = await session.run(statement.sql, statement.values)
  let end = fields.length - tables.reduce((sum, [, table]) => sum + table.primaryKey.length, 0)
  return tables.map(([, table]) => {
    const from = end
    end += table.primaryKey.length
    return imageOf(
      table,
      table.primaryKey,
      rows.map((row) => row.slice(from, end)),
    )
  })
}
