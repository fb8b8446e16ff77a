/**
 * The admin view of lock waits: which transaction waits for which row and holder. Pure; times are
 * in ms.
 */
import { describeLockTable } from '../protocol/constraint-lock.ts'
import type { LockQueue } from './lock-queue.ts'
import { describeLockConflict } from './registration.ts'
import type { CoordinatorState } from './state.ts'
import type { LockRow } from './transaction.ts'

export interface LockWaitView extends LockRow {
  /** The transaction that waits. */
  readonly xid: string
  readonly name: string
  /** The application that began the transaction. */
  readonly application: string
  /** Wall time at which the request began to wait. */
  readonly since: number
  /** Wall time at which the request is refused if it is still waiting. */
  readonly deadline: number
  /** The holder of the row; null if the row is free and another waiter is next. */
  readonly holder: LockHolderView | null
}

export interface LockHolderView {
  readonly xid: string
  readonly name: string
  /** The application that began the transaction. */
  readonly application: string
  /** The application that changed the row. */
  readonly service: string
  /** The statement that changed the row, without values; '' if unknown. */
  readonly statement: string
  /** Wall time at which the row was locked. */
  readonly since: number
}

/** Describes the first `limit` waiters, in order of arrival. */
export function describeLockWaits<Request>(
  state: CoordinatorState,
  queue: LockQueue<Request>,
  limit: number,
): LockWaitView[] {
  const views: LockWaitView[] = []
  for (const waiter of queue) {
    if (views.length >= limit) break
    const obstacle = queue.findObstacle(waiter)
    if (obstacle === null) continue
    const { resourceId, table, key } = obstacle.kind === 'held' ? obstacle.lock : obstacle.row
    const { xid, since, deadline } = waiter
    const { name = '', applicationId: application = '' } = state.transactions.get(xid) ?? {}
    const holder = obstacle.kind === 'held' ? holderOf(state, obstacle.lock) : null
    const row = { resourceId, table: describeLockTable(table), key }
    views.push({ ...row, xid, name, application, since, deadline, holder })
  }
  return views
}

function holderOf(
  state: CoordinatorState,
  lock: Parameters<typeof describeLockConflict>[1],
): LockHolderView {
  const { holderName, holderApplication, holderService, holderStatement } = describeLockConflict(
    state,
    lock,
  )
  return {
    xid: lock.xid,
    name: holderName,
    application: holderApplication,
    service: holderService,
    statement: holderStatement,
    since: lock.since,
  }
}
