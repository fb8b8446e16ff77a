/** The queries that `@settee/tx/server` exported in the first release. */
import { warnDeprecated } from '@settee/kit/internal'
import type * as Api from '../api.ts'
import * as readModel from '../core/read-model.ts'

/** @deprecated Use `RepairChoice` of `@settee/tx/api`. */
export type RepairChoice = Api.RepairChoice

/** @deprecated Use `TransactionCounts` of `@settee/tx/api`. */
export interface TransactionCounts {
  readonly activeCount: number
  readonly retryingCount: number
  readonly failedCount: number
  readonly committedTotal: number
  readonly rolledBackTotal: number
  readonly lockCount: number
  readonly lockWaiterCount: number
}

/** @deprecated Use the parameters of `GET /api/v1/tx/transactions`. */
export interface TransactionQuery {
  readonly state?: Api.TransactionState
  readonly text?: string
  readonly limit?: number
  readonly before?: string
}

/** @deprecated Use `TransactionSummary` of `@settee/tx/api`. */
export interface TransactionSummary {
  readonly xid: string
  readonly name: string
  readonly application: string
  readonly state: Api.TransactionState
  readonly status: string
  readonly beganAt: number
  readonly endedAt: number | null
  readonly timeoutMs: number
  readonly branchCount: number
  readonly lockCount: number
  readonly waitingFor: string | null
  readonly waitingTarget: string | null
  readonly waitingSince: number | null
}

/** @deprecated Use `TransactionPage` of `@settee/tx/api`. */
export interface TransactionPage {
  readonly items: readonly TransactionSummary[]
  readonly next: string | null
  readonly historyLimit: number
}

/** @deprecated Use `TransactionDetail` of `@settee/tx/api`. */
export interface TransactionDetail extends TransactionSummary {
  readonly branches: readonly Api.Branch[]
  readonly locks: readonly Api.Lock[]
  readonly timeline: readonly Api.TimelineEntry[]
}

function warnOfQuery(name: string, route: string): void {
  warnDeprecated(name, `use GET /api/v1/tx/${route}`)
}

/** @deprecated Use `GET /api/v1/tx/overview`. */
export const countTransactions: typeof readModel.countTransactions = (...args) => {
  warnOfQuery('countTransactions()', 'overview')
  return readModel.countTransactions(...args)
}

/** @deprecated Use `GET /api/v1/tx/transactions`. */
export const listTransactions: typeof readModel.listTransactions = (...args) => {
  warnOfQuery('listTransactions()', 'transactions')
  return readModel.listTransactions(...args)
}

/** @deprecated Use `GET /api/v1/tx/transactions/{xid}`. */
export const describeTransaction: typeof readModel.describeTransaction = (...args) => {
  warnOfQuery('describeTransaction()', 'transactions/{xid}')
  return readModel.describeTransaction(...args)
}
