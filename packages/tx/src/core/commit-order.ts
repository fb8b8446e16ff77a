/**
 * Branches with the same order key are confirmed in the order in which their transactions have
 * committed, however long an earlier one has to be tried: "paid" is not overtaken by "refunded".
 * Settee's own; the key stands in applicationData: `{"orderKey":"mq:orders/ada",…}`.
 *
 * A transaction joins all its lines at its commit, so no two wait for each other. Ephemeral, as
 * phase two is.
 */
import { GlobalStatus } from '../protocol/status.ts'
import { isCommitting, type Branch, type Transaction } from './transaction.ts'

export class CommitOrder {
  /** By key, the earliest commit first. */
  readonly #lines = new Map<string, Set<Transaction>>()
  /** By xid: the last branch of each key, with whose end it leaves that line. */
  readonly #members = new Map<string, { transaction: Transaction; last: Map<string, Branch> }>()

  /** Of two commits in one ms, the one that has waited for the other has the later branch. */
  recover(transactions: Iterable<Transaction>): void {
    const lastIdOf = ({ branches }: Transaction): number => branches.at(-1)?.branchId ?? 0
    const decided = [...transactions].filter(isDecided)
    decided.sort((a, b) => (a.ending?.at ?? 0) - (b.ending?.at ?? 0) || lastIdOf(a) - lastIdOf(b))
    for (const transaction of decided) this.join(transaction)
  }

  /** Harmless when it has joined, does not commit, or has no keys. */
  join(transaction: Transaction): void {
    if (this.#members.has(transaction.xid) || !isDecided(transaction)) return
    let last: Map<string, Branch> | undefined
    for (const branch of transaction.branches) {
      const key = branch.marks.orderKey
      if (key === undefined || branch.isEnded) continue
      last = (last ?? new Map<string, Branch>()).set(key, branch)
      this.#lines.set(key, (this.#lines.get(key) ?? new Set()).add(transaction))
    }
    if (last !== undefined) this.#members.set(transaction.xid, { transaction, last })
  }

  /** Takes it out of the lines in which it has nothing left; whose turn it is then is `ready`. */
  advance(xid: string, ready: Set<string>): void {
    const member = this.#members.get(xid)
    if (member === undefined) return
    for (const [key, { isEnded }] of member.last) {
      if (!isEnded) continue
      member.last.delete(key)
      this.#lines.get(key)!.delete(member.transaction)
      const next = this.#firstOf(key)
      if (next === undefined) this.#lines.delete(key)
      else ready.add(next.xid)
    }
    if (member.last.size === 0) this.#members.delete(xid)
  }

  /** The first in the line in which `branch` has to wait; undefined when it need not. */
  findAhead(xid: string, branch: Branch): Transaction | undefined {
    const key = this.#members.has(xid) ? branch.marks.orderKey : undefined
    const first = key === undefined ? undefined : this.#firstOf(key)
    return first?.xid === xid ? undefined : first
  }

  /** Whether it stands behind one that has failed before or is among `slow`, and may take long. */
  isHeldUp(xid: string, slow?: WeakSet<Transaction>): boolean {
    const isSlow = (first: Transaction) =>
      first.status !== GlobalStatus.Committing || slow?.has(first)
    const keys = this.#members.get(xid)?.last.keys()
    return keys?.some((key) => isSlow(this.#firstOf(key)!)) ?? false
  }

  #firstOf(key: string): Transaction | undefined {
    return this.#lines.get(key)?.values().next().value
  }
}

/** One that has failed keeps its place until a person has seen to it. */
function isDecided({ status }: Transaction): boolean {
  return isCommitting(status) || status === GlobalStatus.CommitFailed
}
