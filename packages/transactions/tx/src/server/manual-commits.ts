/**
 * Keeps `tx.commit` from committing the transaction of a `tx.run` in another process, which would
 * lack that process's messages and jobs, and its knowledge of failed work; see protocol/offers.ts.
 *
 * Nothing of this is stored, so after a restart or a change of leader, the transactions that were open
 * are not protected.
 */
import type { Transaction } from '../core/transaction.ts'
import { announcesManualCommits } from '../protocol/offers.ts'
import type { CoordinatorShell } from './coordinator.ts'

/** The exceptions are listed, so that a `tx.run` costs nothing. */
const manualTransactions = new WeakSet<Transaction>()

export function allowManualCommit(transaction: Transaction | undefined): void {
  if (transaction !== undefined) manualTransactions.add(transaction)
}

/** Java clients and earlier releases do not say how a transaction will be committed. */
export function noteBegin(transaction: Transaction | undefined, registrationData: string): void {
  if (!registrationData.includes(announcesManualCommits)) allowManualCommit(transaction)
}

export function isBegunByRun({ state, begins }: CoordinatorShell, xid: string): boolean {
  const transaction = state.transactions.get(xid)
  // Only `tx.run` takes reserved xids.
  if (transaction === undefined) return begins.findReserved(xid) !== undefined
  return transaction.transactionId > begins.recoveredId && !manualTransactions.has(transaction)
}
