/**
 * XA mode on one PostgreSQL connection. A local transaction needs its XA id only when it is
 * prepared. So a transaction that only reads, or that the application rolls back, is never
 * registered with the coordinator.
 *
 *     BEGIN … COMMIT            BEGIN … register, INSERT proof, PREPARE TRANSACTION
 *     a standalone statement    the same around it
 */
import type { PostgresXaGuard } from '@settee/at/internal/proxy/postgres'
import { otherTransaction, outsideXid, refuse, type Conflict } from '@settee/drivers/internal'
import {
  refuseOnPool,
  sqlState,
  transactionStatus,
  type ClientMode,
  type Handled,
  type PgClient,
  type PgQuery,
  type PgResult,
} from '@settee/drivers/internal/postgres'
import { currentContext, trackWork } from '@settee/kit/internal'
import type { ResourceHost } from '@settee/tx/internal/resource'
import {
  translateLockTimeout,
  globalXid,
  isOutsideWrite,
  type LockCheck,
  type XaEnvironment,
} from '../environment.ts'
import { isLocked, type PostgresDatabase } from './database.ts'
import type { Plan, Planner } from './plan.ts'

export interface PostgresEnvironment extends XaEnvironment, Pick<ResourceHost, 'holdCommit'> {
  readonly database: PostgresDatabase
  readonly guard: PostgresXaGuard
  readonly planOf: Planner
}

interface LocalTransaction {
  readonly xid: string
  /** If false, COMMIT first asks the server whether the transaction has written anything. */
  hasWritten: boolean
  /** On the monotonic clock. */
  readonly beganMs: number
  lockCheck?: LockCheck | undefined
  /**
   * Until this is called, the global transaction cannot commit, although the coordinator has no
   * branch yet.
   */
  readonly release?: (() => void) | undefined
  readonly onEnd?: (() => void) | undefined
}

const inFailedTransaction = '25P02'

export class XaClient implements ClientMode {
  readonly watch: XaEnvironment['watch']
  readonly #environment: PostgresEnvironment
  readonly #session: PgClient
  /** Runs the statements that are checked against the locks of AT mode. */
  readonly #guarded: ClientMode
  #localTransaction: LocalTransaction | undefined

  constructor(environment: PostgresEnvironment, session: PgClient) {
    this.watch = environment.watch
    this.#environment = environment
    this.#session = session
    this.#guarded = environment.guard.openClient(session)
  }

  get isOpen(): boolean {
    return this.#localTransaction !== undefined
  }

  planOf(text: string, xid?: string): ReturnType<ClientMode['planOf']> {
    if (isOutsideWrite(xid) && !this.isOpen) return this.#guarded.planOf(text, outsideXid)
    return this.#environment.planOf(this.#session, text)
  }

  async handle(
    query: PgQuery,
    contextXid: string | undefined,
    options: Parameters<ClientMode['handle']>[2] = {},
  ): Promise<Handled> {
    if (isOutsideWrite(contextXid) && !this.isOpen)
      return this.#guarded.handle(query, outsideXid, options)
    const xid = globalXid(contextXid)
    const plan = (options.plan ?? (await this.planOf(query.text))) as Plan
    const { kind } = plan
    if (query.binary === true && xid !== undefined) {
      throw refuse(
        'a result in binary form',
        'results are buffered as text',
        'leave out binary: true',
      )
    }
    if (this.#localTransaction !== undefined)
      return { result: await this.#runInTransaction(this.#localTransaction, query, plan, xid) }
    if (xid === undefined || kind === 'PASS') return undefined
    if (kind === 'READ' || kind === 'WRITE' || kind === 'MANY')
      return { result: await this.#runStandalone(query, plan, xid) }
    if (options.isPooled === true) throw refuseOnPool(kind)
    if (kind !== 'BEGIN') return undefined
    const beganMs = this.#environment.clock.monotonic()
    const result = await this.#begin(query.text, xid)
    const { holdCommit, resourceId } = this.#environment
    const work = `a local transaction of "${resourceId}"`
    const release = holdCommit?.(xid, work)
    const onEnd = release === undefined ? holdResponse(xid, work) : undefined
    this.#localTransaction = { xid, hasWritten: false, beganMs, release, onEnd }
    return { result }
  }

  /** A cursor or stream sends its own messages, so it cannot be wrapped in a branch. */
  async checkReads(text: unknown, contextXid: string | undefined): Promise<void> {
    const xid = globalXid(contextXid)
    const openXid = this.#localTransaction?.xid
    if (openXid === undefined && xid === undefined)
      return this.#guarded.checkReads(text, outsideXid)
    if (openXid !== undefined && openXid !== xid) throw otherTransaction(openXid, xid)
    const kind = typeof text === 'string' ? (await this.planOf(text)).kind : undefined
    if (openXid !== undefined && (kind === 'READ' || kind === 'WRITE')) {
      await this.#environment.guard.checkEscapes(this.#session, text as string)
      if (kind === 'WRITE') await this.#guarded.checkReads(text, outsideXid)
      return
    }
    throw refuse(
      'a cursor or stream',
      'it would commit by itself',
      'put it between BEGIN and COMMIT',
    )
  }

  /** Nothing to do: the server tracks that a transaction has failed. */
  fail(): void {}

  async #begin(begin: string, xid: string): Promise<PgResult> {
    const status = await transactionStatus(this.#session)
    if (status === 'T' || status === 'E') throw otherTransaction(undefined, xid)
    // The newline ends a line comment that the application's BEGIN may have at its end.
    const text = `${begin}\n; SET LOCAL lock_timeout = ${this.#environment.limits.lockWaitMs}`
    return {
      ...(await this.#session.query({ text })),
      command: /^\s*start/i.test(begin) ? 'START' : 'BEGIN',
    }
  }

  async #runStandalone(
    query: PgQuery,
    plan: Plan,
    xid: string,
    lockCheck?: LockCheck,
  ): Promise<PgResult> {
    const beganMs = this.#environment.clock.monotonic()
    await this.#begin('BEGIN', xid)
    const localTransaction = { xid, hasWritten: false, beganMs, lockCheck }
    const result = await this.#runInTransaction(localTransaction, query, plan, xid).catch(
      this.#discardAndRethrow,
    )
    const conflict = await this.#commit(localTransaction)
    return conflict === undefined ? result : this.#runStandalone(query, plan, xid, 'eachStatement')
  }

  async #runInTransaction(
    localTransaction: LocalTransaction,
    query: PgQuery,
    plan: Plan,
    xid: string | undefined,
  ): Promise<PgResult> {
    const { kind } = plan
    if (kind !== 'ROLLBACK' && localTransaction.xid !== xid)
      throw otherTransaction(localTransaction.xid, xid)
    if (kind === 'ROLLBACK' || kind === 'COMMIT') {
      this.#localTransaction = undefined
      localTransaction.onEnd?.()
    }
    if (kind === 'ROLLBACK') localTransaction.release?.()
    if (kind === 'COMMIT') {
      const conflict = await this.#commit(localTransaction)
      localTransaction.release?.()
      if (conflict !== undefined) throw this.#environment.guard.failByConflict(conflict)
      return { command: 'COMMIT', rowCount: null, rows: [], fields: [] }
    }
    localTransaction.hasWritten ||= kind === 'WRITE'
    const mayWrite = kind === 'READ' || kind === 'WRITE' || kind === 'MANY'
    const run = async (): Promise<PgResult> => {
      const guarded = mayWrite ? await this.#runGuarded(localTransaction, query) : undefined
      if (guarded !== undefined) return guarded
      if (plan.kind !== 'MANY') return this.#session.query(query)
      const results = []
      for (const text of plan.texts) results.push(await this.#session.query({ ...query, text }))
      // The driver returns an array for several statements, although its type does not say so.
      return results as unknown as PgResult
    }
    const statement = { ...localTransaction, text: query.text, values: query.values }
    return translateLockTimeout(this.#environment, isLocked, () =>
      mayWrite ? this.#environment.guard.trackReads(this.#session, statement, run) : run(),
    )
  }

  /** Returns undefined if the statement can run unchanged. */
  async #runGuarded(local: LocalTransaction, query: PgQuery): Promise<PgResult | undefined> {
    const { guard } = this.#environment
    await guard.checkEscapes(this.#session, query.text)
    if (guard.outsideWrites.xidOf(query.text) === undefined) return undefined
    local.lockCheck ??= (await guard.hasUndoLogs(this.#session)) ? 'eachStatement' : new Set()
    if (local.lockCheck !== 'eachStatement') return undefined
    const handled = await this.#guarded.handle(query, outsideXid)
    if (handled !== undefined && 'conflict' in handled) throw handled.conflict.error
    return handled?.result
  }

  /** @returns the conflict with AT mode for which it has rolled back instead. */
  async #commit({ xid, hasWritten, lockCheck }: LocalTransaction): Promise<Conflict | undefined> {
    const { database, resource } = this.#environment
    if (!hasWritten && (await this.#isReadOnly().catch(this.#discardAndRethrow))) {
      await this.#session.query({ text: 'COMMIT' })
      return undefined
    }
    const conflict = await this.#findConflict(lockCheck).catch(this.#discardAndRethrow)
    if (conflict !== undefined) return this.#discard().then(() => conflict)
    // A failed transaction cannot be read or prepared, but its branch must prevent the commit.
    const readStamp = () =>
      Promise.resolve(database.identity.stampOf(this.#session, this.#session)).catch(
        () => undefined,
      )
    const branch = await database
      .ready()
      .then(() => resource.register(xid, undefined, readStamp))
      .catch(this.#discardAndRethrow)
    const prepare = (): Promise<boolean> =>
      database.prepare((text) => this.#session.query({ text }), branch)
    await resource.prepare(branch, { prepare, discard: this.#discard })
    return undefined
  }

  async #findConflict(lockCheck: LockCheck | undefined): Promise<Conflict | undefined> {
    if (!(lockCheck instanceof Set)) return undefined
    try {
      return await this.#environment.guard.findConflict(this.#session, [])
    } catch (error) {
      // Its PREPARE fails too, and then prevents the global commit.
      if (sqlState(error) === inFailedTransaction) return undefined
      throw error
    }
  }

  /**
   * Returns false for a failed transaction, so that it is registered as a branch and prevents the
   * global commit.
   */
  async #isReadOnly(): Promise<boolean> {
    const text = 'SELECT WHERE pg_catalog.txid_current_if_assigned() IS NULL'
    try {
      return (await this.#session.query({ text })).rowCount === 1
    } catch (error) {
      if (sqlState(error) === inFailedTransaction) return false
      throw error
    }
  }

  /** ROLLBACK fails only if the connection is lost, which also rolls back. */
  readonly #discard = async (): Promise<void> => {
    await this.#session.query({ text: 'ROLLBACK' }).catch(() => {})
  }

  readonly #discardAndRethrow = async (error: unknown): Promise<never> => {
    await this.#discard()
    throw error
  }
}

/**
 * For a service that has joined another process's transaction: makes the request handler fail if it
 * finishes before the returned function is called.
 */
function holdResponse(xid: string, work: string): () => void {
  const { promise, resolve } = Promise.withResolvers<void>()
  if (currentContext().xid === xid) void trackWork(work, promise)
  return resolve
}
