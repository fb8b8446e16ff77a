/** The option `retryOnConflict` of `tx.run`: runs a whole transaction again after a lock conflict. */
import {
  backoffMs,
  currentContext,
  currentPart,
  sleep,
  systemClock,
  type TransactionScope,
} from '@settee/kit/internal'
import { txError } from '../errors.ts'
import { readStatus } from './by-xid.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import { reportRollback, type RollbackOutcome } from './rollback-outcome.ts'
import type { TransactionManager } from './transaction-manager.ts'
import type { NewTransaction } from './transaction-runner.ts'

interface RetryPorts {
  readonly manager: TransactionManager
  readonly link: Pick<CoordinatorLink, 'clock' | 'random'>
  readonly beforeRepeat: (() => void) | undefined
  readonly onWarning: (error: unknown) => void
}

const backoff = { minMs: 20, maxMs: 1000, jitter: 0.8 }

export async function retryOnConflict<Result>(
  ports: RetryPorts,
  transaction: NewTransaction,
  runOnce: (transaction: NewTransaction) => Promise<Result>,
): Promise<Result> {
  const { clock, random } = ports.link
  const { deadlineMs = Infinity } = currentContext()
  // The pauses wait for other transactions, which the manual clock of a test does not stop.
  const untilMs =
    systemClock.monotonic() + Math.min(deadlineMs - clock.monotonic(), transaction.timeoutMs)
  for (let failures = 1; ; failures++) {
    const attempt: { scope?: TransactionScope; rollback?: RollbackOutcome } = {}
    try {
      return await runOnce({
        ...transaction,
        onBegin: (scope) => (attempt.scope = scope),
        onRollback: (outcome) => (attempt.rollback = outcome),
      })
    } catch (error) {
      // Without a rollback, the transaction may have committed.
      if (attempt.rollback === undefined) throw error
      const isConflict = attempt.scope!.hasMetConflict(error)
      const rollback = isConflict
        ? await awaitRollback(ports, attempt.rollback, untilMs)
        : attempt.rollback
      if (isConflict && attempt.scope!.separateCount > 0) {
        const conflict = notRepeatedError(transaction.name, rollback.xid, error)
        reportRollback(conflict, rollback, transaction.onRollback, ports.onWarning)
        throw conflict
      }
      const pauseMs = backoffMs(failures, backoff, random)
      const isLate = systemClock.monotonic() + pauseMs >= untilMs
      if (!isConflict || rollback.status !== 'finished' || isLate) {
        reportRollback(error, rollback, transaction.onRollback, ports.onWarning)
        throw error
      }
      await sleep(pauseMs)
      ports.beforeRepeat?.()
    }
  }
}

function notRepeatedError(name: string, xid: string, cause: unknown): Error {
  const message =
    `the global transaction "${name}" was rolled back after a conflict, and is not repeated: a ` +
    'transaction with REQUIRES_NEW has written within it. That work stays, and would be done twice; ' +
    'let it join this transaction, or run it before or after this one'
  return txError('SETTEE_TX_LOCK_CONFLICT', message, { cause, details: { xid } })
}

/** Runs a new transaction. If it writes within another one, that one must not be repeated. */
export function runSeparately<Result>(
  transaction: NewTransaction,
  runOnce: (transaction: NewTransaction) => Promise<Result>,
): Promise<Result> {
  const enclosing = currentPart()?.scope
  if (enclosing === undefined) return runOnce(transaction)
  let scope: TransactionScope | undefined
  let isRolledBack = false
  enclosing.countSeparate(1)
  return runOnce({
    ...transaction,
    onBegin(begun) {
      scope = begun
      transaction.onBegin?.(begun)
    },
    onRollback(outcome) {
      isRolledBack = true
      transaction.onRollback?.(outcome)
    },
  }).finally(() => {
    if (isRolledBack || scope?.whole.hasWritten !== true) enclosing.countSeparate(-1)
  })
}

/** An attempt that began earlier would read the changes that are still being undone. */
async function awaitRollback(
  { manager, link: { random } }: RetryPorts,
  rollback: RollbackOutcome,
  untilMs: number,
): Promise<RollbackOutcome> {
  if (rollback.status !== 'unfinished') return rollback
  const { xid } = rollback
  for (let polls = 1; systemClock.monotonic() < untilMs; polls++) {
    const answer = await readStatus(manager, xid).catch(() => undefined)
    // Seata's coordinator forgets a transaction as soon as its rollback has finished.
    if (answer?.status === 'unknown' || (answer?.status === 'rolledBack' && answer.isFinished))
      return { xid, status: 'finished' }
    if (answer?.status === 'committed') break
    await sleep(backoffMs(polls, backoff, random))
  }
  return rollback
}
