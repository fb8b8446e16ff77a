/**
 * Branches with the same order key are confirmed in the order in which their transactions
 * committed, however long an earlier branch is retried: "refunded" never overtakes "paid". This is
 * a Settee extension; the key is in applicationData: `{"orderKey":"mq:orders/ada",…}`.
 *
 * A transaction joins the queues of all its keys at its commit, so two transactions never wait for
 * each other. Like the rest of phase two, the queues are not persisted.
 */
import { GlobalStatus } from '../protocol/status.ts'
import { isCommitting, type Branch, type Transaction } from './transaction.ts'

export class CommitOrder {
  /** The queue of each order key, the earliest commit first. */
  readonly #queues = new Map<string, Set<Transaction>>()
  /**
   * For each xid, the transaction's last branch with each order key. When that branch ends, the
   * transaction leaves the key's queue.
   */
  readonly #members = new Map<string, { transaction: Transaction; last: Map<string, Branch> }>()

  /**
   * Rebuilds the queues. If two transactions committed in the same ms, the transaction that waited
   * for the other has the higher branch id.
   */
  recover(transactions: Iterable<Transaction>): void {
    const lastIdOf = ({ branches }: Transaction): number =>
      branches.reduce((max, { branchId }) => Math.max(max, branchId), 0)
    const decidedTransactions = [...transactions].filter(isCommitDecided)
    decidedTransactions.sort(
      (a, b) => (a.ending?.at ?? 0) - (b.ending?.at ?? 0) || lastIdOf(a) - lastIdOf(b),
    )
    for (const transaction of decidedTransactions) this.join(transaction)
  }

  /** Does nothing if the transaction has already joined, is not committing, or has no keys. */
  join(transaction: Transaction): void {
    if (this.#members.has(transaction.xid) || !isCommitDecided(transaction)) return
    let lastBranches: Map<string, Branch> | undefined
    for (const branch of transaction.branches) {
      const key = branch.marks.orderKey
      if (key === undefined || branch.isEnded) continue
      lastBranches = (lastBranches ?? new Map<string, Branch>()).set(key, branch)
      this.#queues.set(key, (this.#queues.get(key) ?? new Set()).add(transaction))
    }
    if (lastBranches !== undefined)
      this.#members.set(transaction.xid, { transaction, last: lastBranches })
  }

  /**
   * Removes the transaction from the queues in which it has no open branch, and adds the next
   * transaction of each such queue to `readyXids`.
   */
  advance(xid: string, readyXids: Set<string>): void {
    const member = this.#members.get(xid)
    if (member === undefined) return
    for (const [key, { isEnded }] of member.last) {
      if (!isEnded) continue
      member.last.delete(key)
      this.#queues.get(key)!.delete(member.transaction)
      const next = this.#headOf(key)
      if (next === undefined) this.#queues.delete(key)
      else readyXids.add(next.xid)
    }
    if (member.last.size === 0) this.#members.delete(xid)
  }

  /**
   * Returns the transaction at the head of the queue in which `branch` must wait; undefined if it
   * need not wait.
   */
  findAhead(xid: string, branch: Branch): Transaction | undefined {
    const key = this.#members.has(xid) ? branch.marks.orderKey : undefined
    const head = key === undefined ? undefined : this.#headOf(key)
    return head?.xid === xid ? undefined : head
  }

  /**
   * Whether the transaction waits behind a transaction that has had a failed attempt or is in
   * `delayedTransactions`. Such a wait may be long.
   */
  isDelayedByOthers(xid: string, delayedTransactions?: WeakSet<Transaction>): boolean {
    const isDelayed = (head: Transaction) =>
      head.status !== GlobalStatus.Committing || delayedTransactions?.has(head)
    const keys = this.#members.get(xid)?.last.keys()
    return keys?.some((key) => isDelayed(this.#headOf(key)!)) ?? false
  }

  #headOf(key: string): Transaction | undefined {
    return this.#queues.get(key)?.values().next().value
  }
}

/** A failed commit keeps its queue position until an operator resolves it. */
function isCommitDecided({ status }: Transaction): boolean {
  return isCommitting(status) || status === GlobalStatus.CommitFailed
}
