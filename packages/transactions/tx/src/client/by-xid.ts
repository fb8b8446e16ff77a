/**
 * Ends and inspects a transaction by its xid alone. Everything is stored at the coordinator, so
 * these calls work in any process, also after a restart.
 */
import { isSetteeError, messageOf, type SetteeError } from '@settee/kit/internal'
import { txError } from '../errors.ts'
import { deniedCode } from '../protocol/denial.ts'
import { GlobalStatus } from '../protocol/index.ts'
import { manualCommitNotice, manualCommitOffer } from '../protocol/offers.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import { endingOfStatus, rollbackStatusOf } from './global-outcome.ts'
import { rollbackOutcomeFromError, type RollbackOutcome } from './rollback-outcome.ts'
import type { TransactionManager } from './transaction-manager.ts'

/** The result of `tx.status`. */
export interface TransactionStatus {
  readonly xid: string
  /**
   * `committed` and `rolledBack` are final, even while branches are still being ended. `unknown`
   * means that the coordinator has forgotten the transaction or never began it, so it may have
   * committed.
   */
  readonly status: 'active' | 'committed' | 'rolledBack' | 'unknown'
  /** Whether every branch is known to have been committed or rolled back. */
  readonly isFinished: boolean
  /** Why the transaction was rolled back, is unknown, or needs an operator. */
  readonly reason?: string
}

const finishedStatuses: ReadonlySet<GlobalStatus> = new Set([
  GlobalStatus.Committed,
  GlobalStatus.Rollbacked,
  GlobalStatus.TimeoutRollbacked,
])

const descriptions = {
  undecided: { status: 'active' },
  committed: { status: 'committed' },
  commitFailed: { status: 'committed', reason: 'a branch cannot commit without an operator' },
  rolledBack: {
    status: 'rolledBack',
    reason: 'an application requested the rollback, or a branch had failed',
  },
  timedOut: { status: 'rolledBack', reason: 'it was not committed within its timeout' },
  rollbackFailed: { status: 'rolledBack', reason: 'a branch cannot roll back without an operator' },
  gone: {
    status: 'unknown',
    reason: 'the coordinator has forgotten it, or never began it; look it up with "settee tx show"',
  },
} as const

/** Begins a transaction that {@link commitByXid} may commit, and returns its xid. */
export async function beginByHand(
  manager: TransactionManager,
  name: string,
  timeoutMs: number,
): Promise<string> {
  const { xid, extraData: offers } = await manager.open(name, timeoutMs)
  if (!offers.includes(manualCommitOffer)) return xid
  await manager.getStatus(xid, manualCommitNotice).catch((cause: unknown) => {
    const message = `the global transaction "${name}" could not begin: ${messageOf(cause)}`
    throw txError('SETTEE_TX_BEGIN_FAILED', message, { cause })
  })
  return xid
}

export async function readStatus(
  manager: TransactionManager,
  xid: string,
  extraData = '',
): Promise<TransactionStatus> {
  const status = await manager.getStatus(xid, extraData)
  const ending = status === GlobalStatus.UnKnown ? 'gone' : endingOfStatus(status)
  return { xid, ...descriptions[ending], isFinished: finishedStatuses.has(status) }
}

/** Like `manager.commit`, but also recognises a rollback that another process has finished. */
export async function commitOrExplain(
  manager: TransactionManager,
  xid: string,
  checksOwner: boolean,
  link?: CoordinatorLink,
): Promise<void> {
  try {
    await manager.commit(xid, { checksOwner, link })
  } catch (error) {
    if (!isGone(error)) throw error
    // For Seata's clients, the coordinator responds to a commit after a finished rollback as if it
    // had forgotten the transaction. Its status tells the two cases apart.
    const { status, reason, isFinished } = await readStatus(manager, xid).catch(() =>
      Promise.reject(error),
    )
    if (status !== 'rolledBack') throw error
    const details = { xid, status: isFinished ? 'Rollbacked' : 'RollbackFailed' }
    throw txError('SETTEE_TX_ROLLED_BACK', `${xid} was rolled back: ${reason}`, { details })
  }
}

export async function commitByXid(manager: TransactionManager, xid: string): Promise<void> {
  try {
    await commitOrExplain(manager, xid, true)
  } catch (error) {
    // Seata's text for this case suggests a rollback.
    throw isGone(error) ? forgottenError(xid) : error
  }
}

/** Whether the coordinator has responded, but without an outcome. */
export function isGone(error: unknown): boolean {
  return isSetteeError(error, 'SETTEE_TX_OUTCOME_UNKNOWN') && 'status' in error.details
}

export async function rollBackByXid(
  manager: TransactionManager,
  xid: string,
  reason: string,
): Promise<RollbackOutcome> {
  let status: GlobalStatus
  try {
    status = await manager.rollback(xid, reason)
  } catch (cause) {
    if (isSetteeError(cause, deniedCode)) throw cause
    const name = (cause as SetteeError).details['status'] as keyof typeof GlobalStatus | undefined
    if (name === undefined) {
      const message = `${(cause as SetteeError).message}, unless it has been committed`
      throw txError('SETTEE_TX_OUTCOME_UNKNOWN', message, { cause, details: { xid } })
    }
    if (endingOfStatus(GlobalStatus[name]) !== 'rollbackFailed') throw cause
    return rollbackOutcomeFromError(xid, cause)
  }
  if (endingOfStatus(status) === 'gone') throw forgottenError(xid)
  return { xid, status: rollbackStatusOf(status) }
}

function forgottenError(xid: string): SetteeError {
  const message = `the outcome of ${xid} is unknown: ${descriptions.gone.reason}`
  return txError('SETTEE_TX_OUTCOME_UNKNOWN', message, { details: { xid } })
}
