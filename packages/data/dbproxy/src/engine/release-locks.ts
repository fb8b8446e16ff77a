/** PostgreSQL: releases the locks of a deadlock's victim on all its shards. */
import { runQuery } from './links.ts'
import type { Transaction } from './transaction.ts'

const failingSql = "SELECT 'this transaction has lost a deadlock on another shard'::int"

/**
 * One database releases the locks at the error, without waiting for the client's ROLLBACK. An error
 * on each other shard does the same, and keeps the savepoints. Returns undefined if there is nothing
 * to do. Never rejects.
 */
export function releaseLocks(
  { members, isImplicit }: Transaction,
  error: unknown,
): Promise<unknown> | undefined {
  const isDeadlock = (error as { readonly code?: unknown } | undefined)?.code === '40P01'
  if (!isDeadlock || isImplicit || members.length < 2) return undefined
  // Waits until the frontend has finished with the result.
  return new Promise(setImmediate).then(() =>
    Promise.allSettled(
      members.filter(({ link }) => !link.isBusy).map((member) => runQuery(member, failingSql)),
    ),
  )
}
