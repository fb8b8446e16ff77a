/**
 * XA mode on one MySQL or MariaDB connection, where a branch needs its id before its first
 * statement.
 *
 *     START TRANSACTION … COMMIT   register, XA START … INSERT proof, XA END, XA PREPARE
 *     a standalone change          the same around it
 *     a standalone SELECT          in a read-only transaction; as a change if that fails
 */
import { isDriverTimeout, type MysqlXaGuard } from '@settee/at/internal/proxy/mysql'
import {
  inDriver,
  otherTransaction,
  refuse,
  watchStatement,
  type Conflict,
} from '@settee/drivers/internal'
import {
  errnoOf,
  rollbackSql,
  type ApplicationSession,
  type AtConnection,
  type SessionState,
  type StatementCall,
} from '@settee/drivers/internal/mysql'
import { modeOf } from '@settee/drivers/internal/mysql-statements'
import { causesOf } from '@settee/kit/internal'
import type { MysqlMode } from '@settee/sql/internal/mysql'
import type { XaBranch, XaWork } from '../database.ts'
import {
  translateLockTimeout,
  globalXid,
  isOutsideWrite,
  type LockCheck,
  type XaEnvironment,
} from '../environment.ts'
import { Errno, isLocked, mayHaveRolledBack, type MysqlDatabase } from './database.ts'
import type { EngineCheck } from './engines.ts'
import { refuseAutocommit, type Plan } from './plan.ts'

export interface MysqlEnvironment extends XaEnvironment {
  readonly database: MysqlDatabase
  readonly guard: MysqlXaGuard
  readonly planOf: (text: string, mode: MysqlMode) => Plan
  readonly checkEngines: EngineCheck
}

interface LocalTransaction {
  readonly xid: string
  /** Absent for a read-only transaction. */
  readonly started?: { readonly branch: XaBranch; readonly work: XaWork }
  /** An error after which it is unknown what the transaction contains. */
  failure?: Error
  hasRun?: boolean
  /** When its first statement began, on the monotonic clock. */
  beganMs?: number
  lockCheck?: LockCheck | undefined
}

/** A no-op that replaces an intercepted statement, so that the caller gets a driver result. */
const noOpStatement = { sql: 'DO 0', values: [] }

export class XaConnection implements AtConnection {
  readonly #environment: MysqlEnvironment
  readonly #session: ApplicationSession
  /** Runs a statement that is checked against the locks of AT mode. */
  readonly #runGuarded: (call: StatementCall) => Promise<void>
  #localTransaction: LocalTransaction | undefined

  constructor(environment: MysqlEnvironment, session: ApplicationSession) {
    this.#environment = environment
    this.#session = session
    this.#runGuarded = environment.guard.openConnection(session)
  }

  get isOpen(): boolean {
    return this.#localTransaction !== undefined
  }

  async handle(call: StatementCall): Promise<void> {
    await watchStatement(this.#environment, call.sql, () => this.#handle(call))
  }

  /**
   * A release directly after BEGIN means that the application sent BEGIN to the pool itself. Its
   * later statements then run outside of that local transaction, so the global transaction must not
   * commit.
   */
  release(): Promise<void> {
    return this.#rollBack(this.#localTransaction?.hasRun === true)
  }

  async #rollBack(mayTransactionCommit: boolean): Promise<void> {
    const startedBranch = this.#localTransaction?.started
    this.#localTransaction = undefined
    if (startedBranch === undefined) {
      await this.#session.run(rollbackSql)
      return
    }
    await startedBranch.work.discard()
    if (mayTransactionCommit) await this.#environment.resource.withdraw(startedBranch.branch)
  }

  /**
   * Forgets the local transaction. Its branch then never reports success, so the global transaction
   * cannot commit.
   */
  reset(): void {
    this.#localTransaction = undefined
  }

  async #handle(call: StatementCall): Promise<unknown> {
    const xid = globalXid(call.xid)
    const localTransaction = this.#localTransaction
    if (xid === undefined && localTransaction === undefined)
      return isOutsideWrite(call.xid) ? this.#runGuarded(call) : call.run()
    const state = await this.#session.state()
    const plan = this.#environment.planOf(call.sql, modeOf(state))
    const { kind, question } = plan
    if (question !== undefined && this.#session.hasOwnLast) {
      throw refuse(
        question,
        'it would describe a statement that XA mode added',
        'run it before COMMIT',
      )
    }
    await this.#environment.checkEngines(this.#session, plan)
    const run = (): Promise<unknown> => this.#dispatch(call, kind, state)
    // A query of the catalog would change the answer to a question.
    if (xid === undefined || question !== undefined || (kind !== 'read' && kind !== 'write'))
      return run()
    const { guard, clock } = this.#environment
    const beganMs = localTransaction?.beganMs ?? clock.monotonic()
    if (localTransaction !== undefined) localTransaction.beganMs = beganMs
    return guard.trackReads(
      this.#session,
      { xid, text: call.sql, values: call.values, beganMs },
      run,
    )
  }

  async #dispatch(call: StatementCall, kind: Plan['kind'], state: SessionState): Promise<unknown> {
    const [xid, localTransaction] = [globalXid(call.xid), this.#localTransaction]
    if (localTransaction !== undefined) return this.#runInTransaction(localTransaction, call, kind)
    if (kind === 'pass' || kind === 'commit' || kind === 'rollback') return call.run()
    if (state.isInTransaction) throw otherTransaction(undefined, xid)
    if (!state.isAutocommit) throw refuseAutocommit()
    return this.#open(xid!, call, kind)
  }

  async #open(xid: string, call: StatementCall, kind: Plan['kind']): Promise<unknown> {
    if (kind === 'beginReading') {
      await call.run()
      return (this.#localTransaction = { xid })
    }
    if (kind === 'read' && (await this.#runReadOnly(call))) return undefined
    if (kind !== 'begin') return this.#runStandalone(xid, call)
    this.#localTransaction = await this.#begin(xid)
    return call.run(noOpStatement)
  }

  async #runStandalone(xid: string, call: StatementCall, lockCheck?: LockCheck): Promise<void> {
    const localTransaction = (this.#localTransaction = { ...(await this.#begin(xid)), lockCheck })
    // It may have to run again.
    call.buffer()
    try {
      await this.#run(localTransaction, call)
    } catch (error) {
      if (this.isOpen) await this.#rollBack(true)
      throw error
    }
    const conflict = await this.#commit(localTransaction)
    if (conflict !== undefined) await this.#runStandalone(xid, call, 'eachStatement')
  }

  /**
   * Runs a statement in a read-only transaction. Returns false if the statement would write or
   * lock; the server detects that before it sends any row.
   */
  async #runReadOnly(call: StatementCall): Promise<boolean> {
    await this.#session.run('START TRANSACTION READ ONLY')
    call.noteReadOnly?.()
    try {
      await inDriver(() => call.run())
      return true
    } catch (error) {
      if (errnoOf(error) === Errno.readOnly) return false
      throw error
    } finally {
      await this.#session.run(rollbackSql).catch(() => this.#session.destroy())
    }
  }

  async #begin(xid: string): Promise<LocalTransaction> {
    const { database, resource, limits } = this.#environment
    await database.ready()
    const readStamp = () => database.identity.stampOf(this.#session, this.#session)
    const branch = await resource.register(xid, undefined, readStamp)
    try {
      const work = await database.start(this.#session, branch, limits.lockWaitMs)
      return { xid, started: { branch, work } }
    } catch (error) {
      await resource.withdraw(branch)
      throw error
    }
  }

  async #runInTransaction(
    localTransaction: LocalTransaction,
    call: StatementCall,
    kind: Plan['kind'],
  ): Promise<unknown> {
    if (kind !== 'rollback' && localTransaction.xid !== call.xid)
      throw otherTransaction(localTransaction.xid, call.xid)
    if (kind === 'begin' || kind === 'beginReading') {
      throw refuse('a second START TRANSACTION', 'a branch is open', 'use SAVEPOINT')
    }
    if (kind === 'write' && localTransaction.started === undefined) {
      // Refuse this here instead of relying on the server, because a procedure could end the
      // read-only transaction and then write.
      throw refuse('a change or CALL', 'its transaction is READ ONLY', 'begin it without that')
    }
    if (kind !== 'commit' && kind !== 'rollback') return this.#run(localTransaction, call)
    // Run the no-op first, because the application's COMMIT must not fail after its branch is
    // prepared.
    await call.run(noOpStatement)
    if (kind === 'rollback') return this.#rollBack(true)
    const conflict = await this.#commit(localTransaction)
    if (conflict !== undefined) throw this.#environment.guard.failByConflict(conflict)
    return undefined
  }

  async #run(localTransaction: LocalTransaction, call: StatementCall): Promise<unknown> {
    if (localTransaction.failure !== undefined) throw localTransaction.failure
    localTransaction.hasRun = true
    try {
      const isGuarded = await this.#needsGuard(localTransaction, call)
      return await translateLockTimeout<unknown>(this.#environment, isLocked, () =>
        isGuarded ? this.#runGuarded(call) : inDriver(() => call.run()),
      )
    } catch (error) {
      if (causesOf(error).some((one) => mayHaveRolledBack(one) || isDriverTimeout(one)))
        localTransaction.failure = error as Error
      throw error
    }
  }

  async #needsGuard(local: LocalTransaction, { sql }: StatementCall): Promise<boolean> {
    const { guard } = this.#environment
    if (local.started === undefined || guard.outsideWrites.xidOf(sql) === undefined) return false
    local.lockCheck ??= (await guard.hasUndoLogs(this.#session)) ? 'eachStatement' : new Set()
    if (local.lockCheck === 'eachStatement') return true
    local.lockCheck.add(sql)
    return false
  }

  /** @returns the conflict with AT mode for which it has rolled back instead. */
  async #commit(localTransaction: LocalTransaction): Promise<Conflict | undefined> {
    const { started, lockCheck } = localTransaction
    let { failure } = localTransaction
    let conflict: Conflict | undefined
    if (lockCheck instanceof Set && failure === undefined) {
      try {
        conflict = await this.#environment.guard.findConflict(this.#session, lockCheck)
      } catch (error) {
        failure = error as Error
      }
    }
    if (started === undefined || conflict !== undefined) {
      await this.#rollBack(true)
      return conflict
    }
    this.#localTransaction = undefined
    const { branch, work } = started
    const failingWork = { ...work, prepare: () => Promise.reject(failure) }
    await this.#environment.resource.prepare(branch, failure === undefined ? work : failingWork)
    return undefined
  }
}
