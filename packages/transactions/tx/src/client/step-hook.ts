/** The hook through which a step of a saga or workflow commits each transaction at most once. */
import type { TransactionStatus } from './by-xid.ts'

/** The property under which the current `WorkAttempt` may carry a {@link TransactionInterceptor}. */
export const interceptTransaction: unique symbol = Symbol.for('settee.transaction.intercept')

/** Called after the work has succeeded. If it rejects, the transaction is rolled back. */
export type BeforeCommit = (xid: string, result: unknown) => Promise<void>

/**
 * Wraps every `tx.run` that begins a transaction, and need not call `run`. `beforeRepeat` is called
 * when the transaction has been rolled back after a conflict, and is about to run again.
 */
export type TransactionInterceptor = (
  options: { readonly name: string; readonly key?: unknown; readonly isOrderFixed?: unknown },
  run: (beforeCommit?: BeforeCommit, beforeRepeat?: () => void) => Promise<unknown>,
) => Promise<unknown>

export interface OpenClient {
  /** Like `tx.status`, but Settee's coordinator also searches its archive. */
  status(xid: string): Promise<TransactionStatus>
  rollback(xid: string, reason: string): Promise<unknown>
}

const clientsKey: unique symbol = Symbol.for('settee.transaction.clients')

/** The clients of this process, whichever copy of this package has created them. */
export const openClients: Set<OpenClient> = ((globalThis as { [clientsKey]?: Set<OpenClient> })[
  clientsKey
] ??= new Set())
