/**
 * AT mode on one connection. Runs each statement of a global transaction according to its plan.
 * START TRANSACTION … COMMIT becomes one branch, and so does a transaction under autocommit = 0.
 * Under autocommit each call is one branch: a single statement, several statements in one string,
 * or a batch.
 *
 * When a statement fails, the server rolls it back and the transaction continues. If a statement
 * has run but its images could not be read, the transaction can only be rolled back.
 */
import {
  otherTransaction,
  outsideXid,
  refuse,
  watchStatement,
  type Conflict,
  type Outcome,
} from '@settee/drivers/internal'
import {
  errnoOf,
  rollbackSql,
  ServerStatus,
  withSession,
  type ApplicationSession,
  type AtConnection,
  type SessionState,
  type StatementCall,
} from '@settee/drivers/internal/mysql'
import { modeOf } from '@settee/drivers/internal/mysql-statements'
import { retryOnConflict } from '../global-lock.ts'
import { LocalTransaction } from '../local-transaction.ts'
import { isRefusal } from '../outside-writes.ts'
import { failByConflict } from '../retry-on-lock-conflict.ts'
import type { AtEnvironment } from './environment.ts'
import type { Execution } from './execution.ts'
import { waitForGlobalLocks, changesOf, commitBranch } from '../branch.ts'
import {
  createCompletion,
  invalidateTables,
  isDriverTimeout,
  isFatal,
  rollBack,
} from './local-branch.ts'
import { KeyedUpdates } from './lock-first/keyed-updates.ts'
import { OutsideWrite } from './outside-write.ts'
import type { InternalStatement } from './compound-statement.ts'
import type { AutocommitPlan, Plan, TransactionPlan } from './plan.ts'
import { prepareChange } from './prepare-change.ts'
import {
  isChangePlan,
  runStep,
  runSurrounded,
  stepsOf,
  type CallContext,
  type Step,
} from './steps.ts'
import { trackChange, trackRead, type TrackedStep } from './tracked-steps.ts'

export function createAtConnection(
  environment: AtEnvironment,
  session: ApplicationSession,
): AtConnection & Pick<MysqlAtConnection, 'handleOutside'> {
  return new MysqlAtConnection(environment, session)
}

class MysqlAtConnection implements AtConnection {
  readonly #environment: AtEnvironment
  readonly #session: ApplicationSession
  readonly #keyedUpdates: KeyedUpdates
  #local: LocalTransaction | undefined
  #checkedTables = new Set<string>()
  /** Internal statements that are sent with the next round trip. */
  readonly #pendingStatements: InternalStatement[] = []
  #hasTriedBatcher = false
  #acceptsMultiStatements: boolean | undefined

  constructor(environment: AtEnvironment, session: ApplicationSession) {
    this.#environment = environment
    this.#session = session
    this.#keyedUpdates = new KeyedUpdates(environment, session)
  }

  get isOpen(): boolean {
    return this.#local !== undefined
  }

  handle(call: StatementCall): Promise<void> {
    const handled = watchStatement(this.#environment, call.sql, () => this.#handle(call))
    if (this.#local !== undefined) handled.catch(() => this.#local?.expectedEnd.cancel())
    return handled
  }

  async #handle(call: StatementCall): Promise<void> {
    const state = await this.#session.state()
    if (call.xid === outsideXid && !this.isOpen) return this.handleOutside(call, state)
    const plans = this.#environment.planOf(call.sql, modeOf(state))
    if (plans.length > 1 && !(await this.#allowsMultiStatements(call))) {
      // Send the text anyway, so that the server rejects it with its own error.
      await call.run()
      throw refuse(
        'several statements in one string',
        'this connection accepts only one statement at a time',
        'send each statement separately',
      )
    }
    const { xid } = call
    if (xid === undefined && this.#local === undefined) {
      await call.run()
      return
    }
    const [firstPlan] = plans
    if (firstPlan === undefined) {
      await call.run()
      return
    }
    const isRollback = firstPlan.kind === 'TRANSACTION' && firstPlan.action === 'rollback'
    const beginXid = this.#local?.xid
    if (beginXid !== undefined && beginXid !== xid && !(isRollback && plans.length === 1)) {
      throw otherTransaction(beginXid, xid)
    }
    const callContext = { call, state, xid: xid ?? beginXid! }
    const steps = stepsOf(call, plans)
    const hasTransactionControl = plans.some(
      ({ kind }) => kind === 'TRANSACTION' || kind === 'AUTOCOMMIT',
    )
    if (this.#local === undefined && !hasTransactionControl)
      await this.#runWithoutTransaction(callContext, steps)
    else for (const step of steps) await this.#runInTransaction(callContext, step)
  }

  async handleOutside(call: StatementCall, state: SessionState): Promise<void> {
    const write = new OutsideWrite(this.#environment, this.#session, call)
    let plans: readonly Plan[]
    try {
      plans = this.#environment.planOf(call.sql, modeOf(state))
    } catch (error) {
      if (!isRefusal(error)) throw error
      return write.runUnplanned(error)
    }
    if (plans.length > 1 && !(await this.#allowsMultiStatements(call))) plans = []
    await write.run(plans)
  }

  async release(): Promise<void> {
    this.#local?.expectedEnd.miss()
    this.#local?.noteRolledBack()
    this.#local = undefined
    await this.#session.run(rollbackSql)
  }

  reset(): void {
    this.#local?.noteRolledBack()
    this.#local = undefined
  }

  // -------------------------------------------------------------- outside of a local transaction

  async #runWithoutTransaction(callContext: CallContext, steps: readonly Step[]): Promise<void> {
    const { state, xid } = callContext
    if (state.isInTransaction) throw otherTransaction(undefined, xid)
    if (!state.isAutocommit) {
      this.#begin(xid)
      for (const step of steps) await this.#runInTransaction(callContext, step)
      return
    }
    if (steps.every(({ plan }) => plan.kind === 'PASS')) {
      callContext.call.noteReadOnly?.()
      for (const step of steps) {
        await this.#checkPassThrough(step.plan)
        const run = () => runStep(callContext, step, step.plan.text)
        await (
          await trackRead(this.#track(callContext, step), undefined, run)
        )()
      }
      return
    }
    callContext.call.buffer()
    const update = await this.#keyedUpdates.find(callContext, steps[0]!)
    if (update && (await this.#keyedUpdates.run(callContext, update))) return
    // A failed attempt has discarded the cached state.
    const currentState = update ? await this.#session.state() : state
    await retryOnConflict(this.#environment, xid, () => this.#attempt(callContext, steps))
    if (update) this.#keyedUpdates.noteChecked(update, currentState)
  }

  /** Runs the steps as a separate branch. */
  async #attempt(callContext: CallContext, steps: readonly Step[]): Promise<Outcome<void>> {
    const environment = this.#environment
    const session = this.#session
    const local = new LocalTransaction(callContext.xid, environment.clock.monotonic())
    this.#checkedTables = new Set()
    const preparedChanges = []
    for (const step of steps)
      preparedChanges.push(await this.#prepareStep(callContext, local, step))
    this.#pendingStatements.splice(0, Infinity, { sql: 'START TRANSACTION' })
    try {
      for (const change of preparedChanges) {
        const { undo, locked = [] } = await change()
        local.add(undo)
        const conflict = await waitForGlobalLocks(environment, callContext.xid, locked, 0)
        if (conflict === undefined) continue
        await rollBack(session, conflict.error)
        local.reads.noteConflict(conflict)
        return { conflict }
      }
    } catch (error) {
      await rollBack(session, error)
      invalidateTables(environment, error)
      throw error
    }
    const outcome = await this.#commitAsBranch(local, undefined, 0)
    if ('conflict' in outcome) local.reads.noteConflict(outcome.conflict)
    return outcome
  }

  // --------------------------------------------------------------- inside of a local transaction

  async #runInTransaction(callContext: CallContext, step: Step): Promise<void> {
    const { plan } = step
    const local = this.#local
    if (plan.kind === 'TRANSACTION' && plan.action === 'rollback') {
      local?.noteRolledBack()
      this.#local = undefined
      await runStep(callContext, step, plan.text)
      return
    }
    if (local === undefined) return this.#runBetweenTransactions(callContext, step)
    if (plan.kind === 'TRANSACTION' && plan.action === 'commit') {
      return this.#commit(local, () => runStep(callContext, step, plan.text))
    }
    const isRollbackToSavepoint =
      plan.kind === 'TRANSACTION' && plan.action === 'rollbackToSavepoint'
    if (local.failure !== undefined && !isRollbackToSavepoint) throw local.failure
    if (plan.kind === 'TRANSACTION')
      return this.#runSavepointStatement(callContext, local, step, plan)
    if (plan.kind === 'AUTOCOMMIT') return this.#setAutocommit(callContext, local, step, plan)
    return this.#runChange(callContext, local, step)
  }

  /**
   * Runs one step of a multi-statement string that has transaction control, while no local
   * transaction is open.
   */
  async #runBetweenTransactions(callContext: CallContext, step: Step): Promise<void> {
    const { plan } = step
    if (plan.kind === 'TRANSACTION' || plan.kind === 'AUTOCOMMIT') {
      const { isInTransaction } = await this.#session.state()
      if (isInTransaction && plan.kind === 'AUTOCOMMIT') {
        throw otherTransaction(undefined, callContext.xid)
      }
      if (isInTransaction && plan.kind === 'TRANSACTION' && plan.action === 'begin') {
        throw otherTransaction(undefined, callContext.xid)
      }
      await runStep(callContext, step, plan.text)
      if (plan.kind === 'TRANSACTION' && plan.action === 'begin') this.#begin(callContext.xid)
      return
    }
    const state = await this.#session.state()
    await this.#runWithoutTransaction({ ...callContext, state }, [step])
  }

  #begin(xid: string): void {
    this.#local = new LocalTransaction(xid, this.#environment.clock.monotonic())
    this.#checkedTables = new Set()
  }

  async #runSavepointStatement(
    callContext: CallContext,
    local: LocalTransaction,
    step: Step,
    { action, savepoint }: TransactionPlan,
  ): Promise<void> {
    if (action === 'begin') {
      throw refuse(
        'START TRANSACTION in a transaction',
        'it commits the open transaction',
        'send COMMIT first, or use SAVEPOINT',
      )
    }
    await runStep(callContext, step, step.plan.text)
    // Savepoint names are case-insensitive on the server.
    const name = savepoint.toLowerCase()
    if (action === 'savepoint') local.savepoint(name)
    if (action === 'rollbackToSavepoint') local.rollbackTo(name)
    if (action === 'releaseSavepoint') local.release(name)
  }

  /**
   * Turning autocommit on commits the open transaction. Turning it off does not begin a transaction
   * yet.
   */
  async #setAutocommit(
    callContext: CallContext,
    local: LocalTransaction,
    step: Step,
    { isOn, text }: AutocommitPlan,
  ): Promise<void> {
    const { isAutocommit } = await this.#session.state()
    if (isOn && !isAutocommit) {
      return this.#commit(local, () => runStep(callContext, step, text))
    }
    await runStep(callContext, step, text)
  }

  async #commit(local: LocalTransaction, commit: () => Promise<unknown>): Promise<void> {
    this.#local = undefined
    if (local.failure !== undefined) {
      local.noteRolledBack()
      await rollBack(this.#session, local.failure)
      throw local.failure
    }
    const { lockWaitWithRowLocksMs } = this.#environment.limits
    const outcome = await local.end(() =>
      this.#commitAsBranch(local, commit, lockWaitWithRowLocksMs),
    )
    if ('conflict' in outcome) throw failByConflict(this.#environment, outcome.conflict)
  }

  /**
   * @param commit runs the application's COMMIT; undefined if AT mode began the transaction.
   * @param lockWaitMs maximum wait for global locks in ms, with the row locks held.
   */
  #commitAsBranch(
    { xid, statements }: LocalTransaction,
    commit: (() => Promise<unknown>) | undefined,
    lockWaitMs: number,
  ): Promise<Outcome<void>> {
    const environment = this.#environment
    const completion = createCompletion(environment, this.#session, { statements, commit })
    return commitBranch(environment, changesOf(xid, statements), completion, lockWaitMs)
  }

  async #runChange(callContext: CallContext, local: LocalTransaction, step: Step): Promise<void> {
    const environment = this.#environment
    let hasRun = false
    try {
      const change = await this.#prepareStep(callContext, local, step, (value) => (hasRun = value))
      const { undo, locked = [] } = await change()
      local.add(undo)
      const { lockWaitWithRowLocksMs } = environment.limits
      const conflict = await waitForGlobalLocks(
        environment,
        local.xid,
        locked,
        lockWaitWithRowLocksMs,
      )
      if (conflict !== undefined) this.#failWithConflict(local, conflict)
      local.expectEnd()
    } catch (error) {
      invalidateTables(environment, error)
      // A statement that has run and cannot be undone must not be committed.
      if (hasRun || isFatal(error) || isDriverTimeout(error)) local.failure ??= error as Error
      else await this.#checkStillInTransaction(callContext, local, error)
      throw error
    }
  }

  #failWithConflict(local: LocalTransaction, conflict: Conflict): never {
    local.conflict = conflict
    throw failByConflict(this.#environment, conflict)
  }

  /**
   * Errors such as a deadlock roll back the whole transaction, so a later COMMIT must not succeed.
   */
  async #checkStillInTransaction(
    { state }: CallContext,
    local: LocalTransaction,
    error: unknown,
  ): Promise<void> {
    if (errnoOf(error) === undefined || this.#session.isClosed) return
    const { serverStatus } = await this.#session.run('DO 0')
    if (serverStatus === -1 || (serverStatus & ServerStatus.IN_TRANSACTION) !== 0) return
    // Under autocommit = 0 a transaction begins only with the first statement that has an effect.
    // If no change was recorded yet, nothing was lost.
    if (!state.isAutocommit && local.statements.length === 0) this.#local = undefined
    else local.failure = error as Error
  }

  // ------------------------------------------------------------------------------------ one step

  async #prepareStep(
    callContext: CallContext,
    local: LocalTransaction,
    step: Step,
    setHasRun: (hasRun: boolean) => void = () => {},
  ): ReturnType<typeof prepareChange> {
    const { plan } = step
    const environment = this.#environment
    const session = this.#session
    const pendingStatements = this.#pendingStatements
    const run: Execution['run'] = (fragment, after = []) =>
      runSurrounded(callContext, session, step, {
        before: pendingStatements.splice(0),
        fragment,
        after,
        onRun: () => setHasRun(true),
      })
    if (!isChangePlan(plan)) {
      await this.#checkPassThrough(plan)
      const read = await trackRead(this.#track(callContext, step), local, () => run(plan.text))
      return async () => {
        await read()
        return { undo: [] }
      }
    }
    if (environment.preparedStatements && !this.#hasTriedBatcher) {
      this.#hasTriedBatcher = true
      await session.enableBatcher?.(environment.preparedStatements === true, (sql, values) =>
        withSession(environment.lookAhead!, (other) => other.run(sql, values)),
      )
    }
    const execution: Execution = {
      environment,
      session,
      state: callContext.state,
      values: step.values,
      run,
      noteRolledBack: () => setHasRun(false),
      isOutside: false,
      earlierRecords: local.statements,
      buffer: () => callContext.call.buffer(),
      checkedTables: this.#checkedTables,
      pendingStatements,
    }
    return trackChange(this.#track(callContext, step), local, await prepareChange(execution, plan))
  }

  #track(context: CallContext, step: Step): TrackedStep {
    return { environment: this.#environment, session: this.#session, context, step }
  }

  async #checkPassThrough(plan: Plan): Promise<void> {
    await this.#environment.routines.check(this.#session, plan.names)
    if (plan.kind !== 'PASS' || plan.question === undefined || !this.#session.hasOwnLast) return
    throw refuse(
      plan.question,
      'it would report on the statement with which AT mode reads the changed rows',
      'use the result that the driver returns, such as affectedRows',
    )
  }

  /**
   * Whether the server accepts several statements in one string from this client. If it does not,
   * AT mode must not run them one by one either, because disabling multiple statements protects
   * against SQL injection.
   */
  async #allowsMultiStatements(call: StatementCall): Promise<boolean> {
    if (call.isPrepared) return false
    if (this.#acceptsMultiStatements === undefined) {
      try {
        await this.#session.run('DO 0; SET @@settee_is_no_variable = 0')
        this.#acceptsMultiStatements = true
      } catch (error) {
        this.#acceptsMultiStatements = errnoOf(error) === unknownVariableErrno
      }
    }
    return this.#acceptsMultiStatements
  }
}

const unknownVariableErrno = 1193
