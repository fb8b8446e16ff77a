/** Begins a transaction. Based on Seata's DefaultCore.begin; the limits are Settee's. */
import { describeIdShortage } from '@settee/kit/internal'
import { GlobalStatus } from '../protocol/status.ts'
import type { BeginCommand } from './commands.ts'
import { beginRefusal, type Refusal } from './refusal.ts'
import { answered, refused, type CommandResult, type Effect } from './result.ts'
import type { CoordinatorState } from './state.ts'
import type { Transaction } from './transaction.ts'

export function begin(state: CoordinatorState, command: BeginCommand): CommandResult {
  state.lastId = Math.max(state.lastId, command.transactionId)
  const refusal = findBeginRefusal(state, command)
  if (refusal !== null) return refused(refusal)
  const transaction = createTransaction(command.xid, command.transactionId, command, command.now)
  state.add(transaction)
  return answered(GlobalStatus.Begin, [startTimeout(transaction)])
}

export function createTransaction(
  xid: string,
  transactionId: number,
  terms: Pick<BeginCommand, 'name' | 'timeoutMs' | 'applicationId' | 'transactionServiceGroup'>,
  beganAt: number,
): Transaction {
  const { name, timeoutMs, applicationId, transactionServiceGroup } = terms
  return {
    xid,
    transactionId,
    name,
    applicationId,
    transactionServiceGroup,
    timeoutMs,
    beganAt,
    status: GlobalStatus.Begin,
    isActive: true,
    ending: null,
    endedAt: null,
    branches: [],
    openCount: 0,
    sagaCall: null,
    timeline: [
      { at: beganAt, kind: 'begun', branchId: null, status: GlobalStatus.Begin, reason: '' },
    ],
  }
}

export function startTimeout({ xid, beganAt, timeoutMs }: Transaction): Effect {
  // In Seata a transaction times out only when its age exceeds the timeout, hence the extra ms.
  return { kind: 'begun', xid, timesOutAt: beganAt + timeoutMs + 1 }
}

export function findBeginRefusal(state: CoordinatorState, command: BeginCommand): Refusal | null {
  const { maxActiveTransactions, maxNameLength, maxTimeoutMs } = state.limits
  const { xid, name, applicationId, transactionServiceGroup, timeoutMs } = command
  if (state.transactions.size >= maxActiveTransactions) {
    return beginRefusal(
      xid,
      `${maxActiveTransactions} transactions are active, the limit maxActiveTransactions`,
    )
  }
  const longestNameLength = Math.max(
    name.length,
    applicationId.length,
    transactionServiceGroup.length,
  )
  if (longestNameLength > maxNameLength) {
    return beginRefusal(
      xid,
      `a name has ${longestNameLength} characters; maxNameLength allows ${maxNameLength}`,
    )
  }
  if (timeoutMs <= 0 || timeoutMs > maxTimeoutMs) {
    return beginRefusal(xid, `a timeout of ${timeoutMs} ms is not within 1 to ${maxTimeoutMs} ms`)
  }
  if (state.transactions.has(xid) || state.recentEndOf(xid) !== undefined) {
    return beginRefusal(xid, 'the xid is already in use')
  }
  return null
}

/**
 * Refuses a begin while too many outcomes are too young to be forgotten. Only the leader asks,
 * so that a replay does not depend on the limit.
 */
export function findMemoryRefusal(
  state: CoordinatorState,
  { xid, now }: BeginCommand,
  maxRemembered: number,
): Refusal | null {
  const why = describeIdShortage(
    state.countDisplacedEnds(now),
    maxRemembered,
    '--tx.max-remembered',
  )
  return why === '' ? null : beginRefusal(xid, why)
}
