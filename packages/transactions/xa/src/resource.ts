/**
 * Both phases of XA, for any database. Based on ConnectionProxyXA and ResourceManagerXA in
 * org.apache.seata.rm.datasource.xa, which write no proof row.
 *
 *     register ─► work and the row "committed" ─► PREPARE ─► report done ┄┄► COMMIT or ROLLBACK
 *
 * A database forgets a branch when it ends, so "not found" may mean committed, rolled back, not yet
 * prepared, or held by another connection. Phase two then tries to write the row "rolled back":
 *
 *     proof row      the branch                                    commit      rollback
 *     committed      was committed                                 done        operator
 *     rolled back    was not committed, and cannot be prepared     operator    done
 *     locked         is being prepared, or held                    retry       retry
 */
import { runOutside } from '@settee/drivers/internal'
import {
  isSetteeError,
  messageOf,
  sleep,
  trackWork,
  type Clock,
  type Timer,
} from '@settee/kit/internal'
import { BranchStatus, BranchType, txError, txMessageCatalog } from '@settee/tx/internal/resource'
import type {
  BranchPort,
  DatabaseResource,
  Resource,
  ResourceHost,
  UndoLogKey,
} from '@settee/tx/internal/resource'
import type { Long } from '@settee/wire/internal'
import type { Ending, XaBranch, XaDatabase, XaWork } from './database.ts'
import { checkGtrid, encodeGid, isAlias } from './identifier.ts'
import { xidOfRow } from './proof-row.ts'

export interface XaResourceOptions {
  readonly resourceId: string
  readonly port: BranchPort
  readonly clock: Clock
  readonly holdCommit?: ResourceHost['holdCommit']
  /** The age at which proof rows are deleted, in days, if their transaction is finished. */
  readonly proofDays: number
  readonly isFinished: (xid: string) => Promise<boolean>
  readonly onClose?: () => Promise<void>
  /** Default: phase two does not check which database it reaches. */
  readonly identity?: DatabaseResource['identity']
  readonly formerResourceId?: string
}

const sweepPeriodMs = 10 * 60_000
const sweepBatchSize = 1000
/** Longest wait of phase two for a PREPARE of this process, in ms. */
const prepareWaitMs = 1000

export class XaResource implements Resource {
  readonly branchType: BranchType = BranchType.XA
  readonly resourceId: string
  readonly formerResourceId: string | undefined
  readonly identity: DatabaseResource['identity'] | undefined
  readonly #database: XaDatabase
  readonly #options: XaResourceOptions
  readonly #preparesInFlight = new Map<string, Promise<unknown>>()
  readonly #commitHoldReleases = new WeakMap<XaBranch, (() => void) | undefined>()
  #sweepTimer: Timer | undefined
  #isClosed = false

  constructor(database: XaDatabase, options: XaResourceOptions) {
    this.resourceId = options.resourceId
    this.formerResourceId = options.formerResourceId
    this.identity = options.identity
    this.#database = database
    this.#options = options
  }

  /**
   * Registers a branch; {@link prepare} or {@link withdraw} must follow.
   *
   * @param alias the id of work that has already begun. The coordinator stores it for phase two.
   * @param readStamp identifies the database of the branch's connection.
   * @throws SETTEE_TX_XA_UNAVAILABLE, and the coordinator's refusals.
   */
  async register(
    xid: string,
    alias?: string,
    readStamp?: () => string | Promise<string | undefined>,
  ): Promise<XaBranch> {
    // Also block the commit locally: the registration may fail, and Seata's coordinator commits
    // without a report.
    const release = this.#options.holdCommit?.(xid, `an XA branch of "${this.resourceId}"`)
    checkGtrid(xid)
    this.#sweepTimer ??= this.#scheduleSweep()
    const branchId = await this.#options.port.registerBranch({
      xid,
      branchType: this.branchType,
      resourceId: this.resourceId,
      lockKeys: '',
      lockWaitMs: 0,
      holdsRowLocks: false,
      reportsPhaseOne: true,
      ...(readStamp && { stamp: await readStamp() }),
      ...(alias !== undefined && { actionContext: { alias } }),
    })
    const branch = { xid, branchId, ...(alias !== undefined && { alias }) }
    this.#commitHoldReleases.set(branch, release)
    return branch
  }

  /**
   * Keeps a transaction from committing, after a statement whose outcome the application does not
   * know. A branch that never reports success does that, also in a called service.
   */
  preventCommit(xid: string): void {
    const work = `a statement of "${this.resourceId}" that has timed out`
    this.#options.holdCommit?.(xid, work)
    // If the registration fails, the coordinator is away, or the transaction has already ended.
    void trackWork(work, this.register(xid)).catch(() => {})
  }

  /**
   * Reports that the application has rolled back the branch's work, so the transaction may commit
   * without it.
   */
  async withdraw(branch: XaBranch): Promise<void> {
    // A lost report is safe, because the global transaction then rolls back.
    await this.#report(branch, BranchStatus.PhaseOne_RDONLY).catch(() => {})
  }

  /**
   * Ends phase one. If it fails, the global transaction cannot commit, even if the caller catches
   * the error.
   */
  async prepare(branch: XaBranch, work: XaWork): Promise<void> {
    const key = encodeGid(branch)
    try {
      const prepareInFlight = work.prepare(branch)
      this.#preparesInFlight.set(key, prepareInFlight)
      if (!(await prepareInFlight.finally(() => this.#preparesInFlight.delete(key)))) {
        await work.discard()
        return await this.withdraw(branch)
      }
    } catch (error) {
      // Do not report the failure: phase two would then skip the branch, although an unanswered
      // PREPARE may still succeed. Without a success report the commit becomes a rollback, which
      // ends the branch.
      await work.discard()
      throw error
    }
    try {
      await this.#report(branch, BranchStatus.PhaseOne_Done)
    } catch (cause) {
      // If there was no response, the coordinator may or may not have received the report. It will
      // end the branch in both cases.
      if (!isSetteeError(cause, 'SETTEE_TX_BRANCH_REFUSED')) throw unconfirmedError(branch, cause)
      await runOutside(() => this.#endSetteeBranch(branch, 'rolled back')).catch(() => {})
      throw cause
    }
  }

  async #report(branch: XaBranch, status: BranchStatus): Promise<void> {
    const { xid, branchId } = branch
    const { branchType, resourceId } = this
    await this.#options.port.reportBranch(xid, { branchId, branchType, resourceId, status })
    this.#commitHoldReleases.get(branch)?.()
  }

  async holdsBranch(xid: string, branchId: Long): Promise<boolean> {
    const [database, branch] = [this.#database, { xid, branchId }]
    return (await database.isPrepared(branch)) || (await database.read(branch)) !== undefined
  }

  async commitBranch(xid: string, branchId: Long, applicationData = ''): Promise<BranchStatus> {
    const branch = { xid, branchId }
    if (await this.#end(branch, 'committed', applicationData))
      return BranchStatus.PhaseTwo_Committed
    throw txError('SETTEE_TX_HEURISTIC', txMessageCatalog.format('xa.outcomeUnknown', branch))
  }

  async rollbackBranch(
    xid: string,
    branchId: Long,
    _choice?: unknown,
    applicationData = '',
  ): Promise<BranchStatus> {
    // Java clients write no proof row that would block a late prepare, so the coordinator retries
    // until its time limit.
    return (await this.#end({ xid, branchId }, 'rolled back', applicationData))
      ? BranchStatus.PhaseTwo_Rollbacked
      : BranchStatus.PhaseTwo_RollbackFailed_XAER_NOTA_Retryable
  }

  /** Returns false if the outcome cannot be determined. */
  async #end(branch: XaBranch, decision: Ending, applicationData: string): Promise<boolean> {
    // Only Settee's client sets this field, and only that client writes proof rows.
    if (!applicationData.includes('"reportsPhaseOne":true'))
      return this.#endJavaBranch(branch, decision)
    // Wait for a PREPARE of this process that is still running: MariaDB makes a branch visible to
    // other connections slightly before InnoDB has released it.
    const prepareInFlight = this.#preparesInFlight.get(encodeGid(branch))?.catch(() => {})
    if (prepareInFlight !== undefined)
      await Promise.race([prepareInFlight, sleep(prepareWaitMs, this.#options.clock)])
    const alias = /"alias":"([^"]*)"/.exec(applicationData)?.[1] ?? ''
    await this.#endSetteeBranch(isAlias(alias) ? { ...branch, alias } : branch, decision)
    return true
  }

  async #endSetteeBranch(branch: XaBranch, decision: Ending): Promise<void> {
    const database = this.#database
    if (await database.end(branch, decision)) return
    const ending = await database.claim(branch, 'rolled back')
    if (ending === undefined) throw stillHeldError(branch)
    this.#checkEnding(branch, ending, decision)
  }

  /**
   * Ends a Java client's branch. The proof row is written afterwards, so that a repeated request
   * finds the outcome, unless this process crashes in between.
   */
  async #endJavaBranch(branch: XaBranch, decision: Ending): Promise<boolean> {
    const database = this.#database
    if (await database.end(branch, decision, false)) {
      await database.claim(branch, decision).catch(() => {})
      return true
    }
    if (await database.isPrepared(branch)) throw stillHeldError(branch)
    const ending = await database.read(branch)
    if (ending !== undefined) this.#checkEnding(branch, ending, decision)
    return ending !== undefined
  }

  #checkEnding(branch: XaBranch, ending: Ending, decision: Ending): void {
    if (ending === decision) return
    const { xid, branchId } = branch
    const code = ending === 'committed' ? 'xa.committedOutside' : 'xa.rolledBackOutside'
    const { proofDays } = this.#options
    throw txError(
      'SETTEE_TX_HEURISTIC',
      txMessageCatalog.format(code, { xid, branchId, proofDays }),
    )
  }

  /** Lists the prepared branches, which are XA's equivalent of undo logs. */
  async findUndoLogs(minAgeMs: number, limit: number): Promise<readonly UndoLogKey[]> {
    return (await runOutside(() => this.#database.listPrepared()))
      .filter((one): one is UndoLogKey => typeof one.branchId === 'number')
      .filter(({ ageMs }) => ageMs >= minAgeMs)
      .toSorted((one, other) => other.ageMs - one.ageMs)
      .slice(0, limit)
  }

  /**
   * Deletes the proof rows that are older than both `days` and `proofDays`. It keeps those whose
   * transaction is not finished, because the coordinator may still ask for their outcome.
   */
  async deleteUndoLogs(days: number): Promise<void> {
    const { isFinished, proofDays } = this.#options
    const ageDays = Math.max(days, proofDays)
    for (let keptCount = 0, count = sweepBatchSize; count === sweepBatchSize && !this.#isClosed;) {
      const rows = await this.#database.listExpired(ageDays, sweepBatchSize, keptCount)
      const ids: string[] = []
      for (const [xid, group] of Map.groupBy(rows, ({ name }) => xidOfRow(name))) {
        if (xid === undefined || (await isFinished(xid))) ids.push(...group.map(({ id }) => id))
      }
      if (ids.length > 0) await this.#database.forget(ids)
      count = rows.length
      keptCount += count - ids.length
    }
  }

  /**
   * Each process deletes old proof rows itself, because the coordinator's daily request goes to
   * only one process, which may not use proof rows.
   */
  #scheduleSweep(): Timer {
    const sweep = async (): Promise<void> => {
      // After a failure, the next sweep tries again.
      await this.deleteUndoLogs(this.#options.proofDays).catch(() => {})
      if (!this.#isClosed) this.#sweepTimer = this.#scheduleSweep()
    }
    return runOutside(() => this.#options.clock.after(sweepPeriodMs, () => void sweep()))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#sweepTimer?.cancel()
    await Promise.all([this.#database.close(), this.#options.onClose?.()])
  }
}

function describeBranch({ xid, branchId }: XaBranch): string {
  return `branch ${branchId} of ${xid}`
}

function stillHeldError(branch: XaBranch): Error {
  const message =
    `another connection still holds ${describeBranch(branch)}; it will be retried. If this persists on MariaDB ` +
    'or MySQL and XA RECOVER does not list it, the server has lost its xid: restart the server'
  return txError('SETTEE_TX_DATABASE_UNAVAILABLE', message)
}

function unconfirmedError(branch: XaBranch, cause: unknown): Error {
  return txError(
    'SETTEE_TX_BRANCH_UNCONFIRMED',
    `the coordinator did not confirm the report that ${describeBranch(branch)} is prepared: ` +
      `${messageOf(cause)}; let the global transaction roll back, and run all of it again`,
    { cause },
  )
}

/** The error of {@link XaWork.prepare} when the branch already has a proof row. */
export function alreadyRolledBackError(branch: XaBranch, cause: unknown): Error {
  const message = `${describeBranch(branch)} was rolled back before it was prepared`
  return txError('SETTEE_TX_BRANCH_REFUSED', `${message}; begin a new global transaction`, {
    cause,
  })
}
