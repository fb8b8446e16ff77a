/**
 * AT mode on one PostgreSQL connection, for any driver. Runs the statements of a global transaction
 * one at a time, each according to its plan, and turns BEGIN … COMMIT into a branch.
 */
import {
  otherTransaction,
  outsideXid,
  refuse,
  type Conflict,
  type Outcome,
} from '@settee/drivers/internal'
import {
  isParseError,
  refuseOnPool,
  transactionStatus,
  type Handled,
  type OnRead,
  type PgClient,
  type PgQuery,
  type PgResult,
} from '@settee/drivers/internal/postgres'
import { isSetteeError } from '@settee/kit/internal'
import { DeferredBeginSession } from './deferred-begin.ts'
import type { AtEnvironment } from './environment.ts'
import { loadEngine } from './load-engine.ts'
import { retryOnConflict } from '../global-lock.ts'
import { waitForGlobalLocks } from '../branch.ts'
import {
  commitLocal,
  deferredTriggersPlan,
  invalidateTables,
  isNoWait,
  PostgresTransaction,
  rollBack,
  runChange,
  runStatementAsBranch,
} from './local-branch.ts'
import { failByConflict } from '../retry-on-lock-conflict.ts'
import { loadOutsideWrite } from './load-outside-write.ts'
import { beginRead, refuseCursor, resolvePass } from './pass-plan.ts'
import {
  isChangePlan,
  isTransactionPlan,
  plansOf,
  type ChangePlan,
  type ManyPlan,
  type PassPlan,
  type Plan,
  type SinglePlan,
} from './plan.ts'
import type { Change } from './record/change.ts'
import { wasRolledBack } from './record/refusals.ts'

export interface HandleOptions {
  /**
   * True if the statement was sent through a pool. A global lock conflict is then returned to the
   * caller, which can wait without occupying the connection. Default false.
   */
  readonly isPooled?: boolean
  /** The statement's plan, if the caller already has it. */
  readonly plan?: Plan
  readonly onRead?: OnRead
}

export class AtClient {
  readonly #environment: AtEnvironment
  readonly #session: DeferredBeginSession
  readonly #driverSession: PgClient
  #local: PostgresTransaction | undefined

  /** The global lock conflict of the last local transaction; undefined if it had none. */
  conflict: Conflict | undefined
  /** The error that forced the last local transaction to roll back, if known. */
  failure: Error | undefined

  /** @param session runs internal statements on the connection, bypassing the interception. */
  constructor(environment: AtEnvironment, session: PgClient) {
    this.#environment = environment
    this.#driverSession = session
    this.#session = new DeferredBeginSession(session)
  }

  /** Tracing and metrics of the database; undefined if both are off. */
  get watch(): AtEnvironment['watch'] {
    return this.#environment.watch
  }

  /** Whether a local transaction that began inside a global transaction is open. */
  get isOpen(): boolean {
    return this.#local !== undefined
  }

  /**
   * @throws SETTEE_TX_UNSUPPORTED_SQL for a statement that cannot be undone, and the server's error
   *   for invalid SQL.
   */
  planOf(text: string, xid?: string): Plan | Promise<Plan> {
    if (xid === outsideXid && !this.isOpen)
      return loadOutsideWrite().then((one) =>
        one.planOutside(this.#environment, this.#session, text),
      )
    const plan = this.#environment.planOf(this.#session, text)
    return plan instanceof Promise ? this.#explainFailure(plan, text) : plan
  }

  /** If the grammar cannot parse the text, lets the server report its own syntax error. */
  async #explainFailure(plan: Promise<Plan>, text: string): Promise<Plan> {
    try {
      return await plan
    } catch (error) {
      this.#local?.expectedEnd.cancel()
      if (isParseError(error)) await this.#session.parse(text)
      throw error
    }
  }

  /**
   * Handles a statement of the global transaction `xid`. Calls never overlap.
   * @throws errors of the server and the coordinator, and SETTEE_TX_UNSUPPORTED_SQL.
   */
  async handle(
    query: PgQuery,
    xid: string | undefined,
    { isPooled = false, plan: knownPlan, onRead }: HandleOptions = {},
  ): Promise<Handled> {
    if (xid === undefined && this.#local === undefined) return undefined
    let plan = knownPlan ?? (await this.planOf(query.text, xid))
    if (xid === outsideXid && this.#local === undefined) {
      const { runOutsideWrite } = await loadOutsideWrite()
      return runOutsideWrite(this.#environment, this.#session, { plan, query, isPooled })
    }
    if (plan.kind === 'PASS') plan = await this.#resolvePass(plan, xid)
    if (plan.kind === 'PASS' || (plan.kind === 'MANY' && (await this.#passesWhole(plan, xid)))) {
      await this.#beginRead(plan, query.values, xid, onRead)
      await this.#session.sendBegin()
      return undefined
    }
    if (isPooled && isTransactionPlan(plan)) throw refuseOnPool(plan.kind)
    if (query.binary === true && !isTransactionPlan(plan)) throw refuseBinary()
    if (plan.kind === 'MANY') return this.#runMany(plan, query, xid, isPooled)
    if (isChangePlan(plan) && this.#local === undefined) {
      return this.#runAsBranch(plan, query, xid!, isPooled)
    }
    return { result: await this.#runPlanned(plan, query, xid) }
  }

  async ignores(text: string, xid: string | undefined): Promise<boolean> {
    if (xid !== outsideXid || this.isOpen) return false
    return (await loadOutsideWrite()).needsNoCheck(this.#environment, this.#session, text)
  }

  /** Checks a query that submits itself, such as a cursor, because it bypasses the undo log. */
  async checkReads(text: unknown, xid: string | undefined): Promise<void> {
    if (xid === outsideXid && this.#local === undefined) {
      return (await loadOutsideWrite()).checkOutsideStream(this.#environment, this.#session, text)
    }
    const plan = typeof text === 'string' ? await this.planOf(text) : undefined
    if (plan === undefined || plan.kind !== 'PASS') throw refuseCursor()
    if ((await this.#resolvePass({ ...plan, isStreamed: true }, xid)).kind !== 'PASS')
      throw refuseCursor()
    await this.#beginRead(plan, undefined, xid)
    await this.#session.sendBegin()
  }

  #beginRead(
    plan: Plan,
    values: PgQuery['values'],
    xid: string | undefined,
    onRead?: OnRead,
  ): Promise<void> {
    const statement = { plan, values, xid, local: this.#local?.reads }
    return beginRead(this.#environment, this.#session, statement, onRead)
  }

  /**
   * Handles a COPY whose data the application streams. It cannot run again, so it does not wait long
   * for global locks.
   * @param send lets the stream talk to the server.
   */
  async runCopy(text: string, xid: string | undefined, send: () => Promise<void>): Promise<void> {
    const [environment, session, local] = [this.#environment, this.#session, this.#local]
    if (xid === undefined && local === undefined) return send()
    const plan = await this.planOf(text, xid)
    const query = { text }
    if (xid === outsideXid && local === undefined) {
      const { runOutsideCopy } = await loadOutsideWrite()
      return runOutsideCopy(environment, session, { plan, query, send })
    }
    if (plan.kind !== 'OPAQUE') throw refuseCursor()
    if (local !== undefined) {
      await this.#checkLocal(local, xid)
      await this.#runChange(local, plan, query, send)
      return
    }
    await this.#checkNoOpenTransaction(xid!)
    const outcome = await runStatementAsBranch(environment, session, {
      xid: xid!,
      plan,
      query,
      send,
    })
    if ('conflict' in outcome) throw failByConflict(environment, outcome.conflict)
  }

  /**
   * Records that a statement sent by the driver has failed, so that only a rollback is possible.
   */
  fail(error: Error): void {
    if (this.#local !== undefined) this.#local.failure ??= error
    this.#local?.expectedEnd.cancel()
  }

  noteRelease(): void {
    this.#local?.expectedEnd.miss()
  }

  /** Returns another plan if the statement may write. */
  async #resolvePass(plan: PassPlan, xid: string | undefined): Promise<SinglePlan> {
    const local = this.#local
    if (local === undefined) return resolvePass(this.#environment, this.#session, plan)
    await this.#checkLocal(local, xid)
    if (plan.sets === 'constraints' && local.deferred === 'triggers') return deferredTriggersPlan
    const resolved = await resolvePass(this.#environment, this.#session, plan)
    // A later change reports its role by itself.
    if (local.statements.length > 0) {
      local.needsUndoRole ||=
        plan.sets === 'role' ||
        resolved !== plan ||
        plan.calls.some(({ name }) => name === 'set_config')
    }
    return resolved
  }

  /** Whether none of the statements can write. Refuses early what only capture triggers record. */
  async #passesWhole(plan: ManyPlan, xid: string | undefined): Promise<boolean> {
    const plans = plansOf(plan)
    const refusal = plans.find((one) => one.kind === 'OPAQUE')?.refusal
    if (refusal && !(await this.#environment.tables.routines.hasCapture(this.#session)))
      throw refusal()
    if (!plans.every((one) => one.kind === 'PASS')) return false
    for (const one of plans) if ((await this.#resolvePass(one, xid)) !== one) return false
    return true
  }

  /** Throws unless a statement may run in the open local transaction. */
  async #checkLocal(local: PostgresTransaction, xid: string | undefined): Promise<void> {
    if (local.xid !== xid) throw otherTransaction(local.xid, xid)
    if (local.failure === undefined) return
    // If the server knows of the failure, let it report the failure with its own error code. An
    // empty SELECT provokes that error, because the user's statement must never run here.
    if ((await transactionStatus(this.#session)) === 'E') await this.#session.query(emptyQuery)
    throw local.failure
  }

  async #runPlanned(plan: SinglePlan, query: PgQuery, xid: string | undefined): Promise<PgResult> {
    const local = this.#local
    if (plan.kind === 'ROLLBACK') {
      local?.noteRolledBack()
      this.#local = undefined
      return this.#session.query(query)
    }
    if (local === undefined) return this.#runOutsideLocalTransaction(plan, query, xid!)
    if (plan.kind === 'COMMIT' && local.xid === xid) return this.#commit(local)
    if (plan.kind !== 'ROLLBACK TO' || local.xid !== xid) await this.#checkLocal(local, xid)
    if (isChangePlan(plan)) return this.#runChange(local, plan, query)
    const result = await this.#failOnError(local, () => this.#session.query(query))
    if (plan.kind === 'SAVEPOINT') local.savepoint(plan.savepoint)
    if (plan.kind === 'ROLLBACK TO') {
      local.rollbackTo(plan.savepoint)
      this.conflict = local.conflict
    }
    if (plan.kind === 'RELEASE') local.release(plan.savepoint)
    return result
  }

  /** Runs a statement while no local transaction is open. The statement may be a BEGIN. */
  async #runOutsideLocalTransaction(
    plan: SinglePlan,
    query: PgQuery,
    xid: string,
  ): Promise<PgResult> {
    if (isChangePlan(plan)) {
      const { refusal } = await this.#environment.tables.routines.check(this.#session, plan.calls)
      throw (refusal ?? refuseAfterEnd)()
    }
    if (plan.kind !== 'BEGIN') return this.#session.query(query)
    await this.#checkNoOpenTransaction(xid)
    const beganMs = this.#environment.clock.monotonic()
    const result = await this.#session.begin(query)
    this.#local = new PostgresTransaction(xid, beganMs)
    this.conflict = undefined
    this.failure = undefined
    return result
  }

  /**
   * Refuses a local transaction that began outside of the global transaction, because its changes
   * would mix with the changes of the branch.
   */
  async #checkNoOpenTransaction(xid: string): Promise<void> {
    if (this.#session.getTransactionStatus() === 'I') return
    const status = await transactionStatus(this.#session)
    if (status === 'T' || status === 'E') throw otherTransaction(undefined, xid)
  }

  async #runAsBranch(
    plan: ChangePlan,
    query: PgQuery,
    xid: string,
    isPooled: boolean,
  ): Promise<Outcome<PgResult>> {
    await this.#checkNoOpenTransaction(xid)
    if (plan.kind === 'WRITE' && plan.keyed && this.#environment.lockFirst?.isOffered(xid)) {
      await this.#environment.lockFirst.retryFences(xid)
      const { runLockFirst } = await loadEngine()
      const result = await runLockFirst(this.#environment, this.#driverSession, xid, plan, query)
      if (result !== undefined) return { result }
    }
    const attempt = (): Promise<Outcome<PgResult>> =>
      runStatementAsBranch(this.#environment, this.#session, { xid, plan, query })
    if (isPooled) return attempt()
    return { result: await retryOnConflict(this.#environment, xid, attempt) }
  }

  /**
   * Runs several statements of one string. The server treats them as one transaction, unless the
   * string has its own BEGIN and COMMIT.
   */
  async #runMany(
    plan: ManyPlan,
    query: PgQuery,
    xid: string | undefined,
    isPooled: boolean,
  ): Promise<Outcome<PgResult>> {
    const plans = plansOf(plan)
    if (this.#local !== undefined || plans[0]!.kind === 'BEGIN') {
      checkChangesInTransaction(plans)
      return { result: await this.#runEach(plan, query, xid) }
    }
    if (plans.some(isTransactionPlan)) {
      throw refuse(
        'a string that ends a transaction between its statements',
        'the statements before that point would form a separate branch',
        'start the string with BEGIN, or send the statements one by one',
      )
    }
    const attempt = async (): Promise<Outcome<PgResult>> => {
      this.conflict = undefined
      try {
        await this.#runOutsideLocalTransaction({ kind: 'BEGIN' }, { text: 'BEGIN' }, xid!)
        const result = await this.#runEach(plan, query, xid)
        await this.#commit(this.#local!)
        return { result }
      } catch (error) {
        await this.rollBack(error)
        if (this.conflict !== undefined) return { conflict: this.conflict }
        throw error
      }
    }
    if (isPooled) return attempt()
    return { result: await retryOnConflict(this.#environment, xid!, attempt) }
  }

  async #runEach(plan: ManyPlan, query: PgQuery, xid: string | undefined): Promise<PgResult> {
    const results: PgResult[] = []
    for (const { text, plan: one } of plan.statements) {
      const resolved = one.kind === 'PASS' ? await this.#resolvePass(one, xid) : one
      if (resolved.kind === 'PASS') await this.#beginRead(resolved, undefined, xid)
      results.push(await this.#runPlanned(resolved, { ...query, text }, xid))
    }
    // For several statements the driver returns an array, although its type does not declare that.
    return results as unknown as PgResult
  }

  async #runChange(
    local: PostgresTransaction,
    plan: ChangePlan,
    query: PgQuery,
    send?: () => Promise<void>,
  ): Promise<PgResult> {
    const environment = this.#environment
    let change: () => Promise<Change>
    try {
      const { prepareChange } = await loadEngine()
      const [client, earlierRecords] = [this.#session, local.statements]
      change = await prepareChange({ environment, client, query, send, earlierRecords }, plan)
    } catch (error) {
      // A refusal is thrown before anything runs, so the transaction may continue.
      if (!isSetteeError(error)) local.failure = error as Error
      local.expectedEnd.cancel()
      throw error
    }
    return this.#failOnError(local, async () => {
      const done = await runChange(environment, this.#session, local, { plan, query }, change)
      // The driver also reports the errors of internal statements that a savepoint has undone.
      local.failure = undefined
      const { result, locked } = done
      local.addChange(done)
      const waitMs = isNoWait(plan) ? 0 : environment.limits.lockWaitWithRowLocksMs
      local.conflict = await waitForGlobalLocks(environment, local.xid, locked, waitMs)
      if (local.conflict !== undefined) throw failByConflict(environment, local.conflict)
      local.expectEnd()
      return result
    })
  }

  async #commit(local: PostgresTransaction): Promise<PgResult> {
    this.#local = undefined
    if (local.failure !== undefined) {
      this.conflict = local.conflict
      this.failure = local.failure
      local.noteRolledBack()
      return this.#session.query({ text: 'ROLLBACK' })
    }
    const { lockWaitWithRowLocksMs } = this.#environment.limits
    const outcome = await local.end(() =>
      commitLocal(this.#environment, this.#session, local, lockWaitWithRowLocksMs),
    )
    if ('result' in outcome) return outcome.result
    this.conflict = outcome.conflict
    throw failByConflict(this.#environment, outcome.conflict)
  }

  /** After an error the transaction can only be rolled back, even if the server would continue. */
  async #failOnError(local: PostgresTransaction, work: () => Promise<PgResult>): Promise<PgResult> {
    try {
      return await work()
    } catch (error) {
      local.failure = wasRolledBack(error) ? undefined : (local.failure ?? (error as Error))
      this.conflict = local.conflict
      local.expectedEnd.cancel()
      invalidateTables(this.#environment, error)
      throw error
    }
  }

  /** Rolls back the open transaction after `error`; the caller still receives `error`. */
  async rollBack(error: unknown): Promise<void> {
    if (this.#local === undefined) return
    if (error === undefined) this.noteRelease()
    this.#local.noteRolledBack()
    this.#local = undefined
    await rollBack(this.#session, error)
  }
}

/**
 * Refuses a change that follows the end of the transaction.
 * @param plans the plans of a string that starts in a local transaction, or with BEGIN.
 */
function checkChangesInTransaction(plans: readonly SinglePlan[]): void {
  let isOpen = true
  for (const plan of plans) {
    if (plan.kind === 'BEGIN') isOpen = true
    else if (plan.kind === 'COMMIT' || plan.kind === 'ROLLBACK') isOpen = false
    else if (!isOpen && isChangePlan(plan)) throw refuseAfterEnd()
  }
}

function refuseAfterEnd(): Error {
  return refuse(
    'a change that follows COMMIT or ROLLBACK in the same string',
    'it would not belong to any branch',
    'put BEGIN before it, or send the statements one by one',
  )
}

/** An empty query, which the server rejects in an aborted transaction. */
const emptyQuery: PgQuery = { text: 'SELECT' }

function refuseBinary(): Error {
  return refuse(
    'a change',
    'its result is requested in binary format, but the undo log stores rows as text',
    'remove the option binary: true',
  )
}
