/**
 * Checks what a crash of the coordinator may take back: only the successful commit of an AT or TCC
 * branch without an order key, and only if its record has not reached the disk.
 */
import type { BranchCall, CoordinatorState, Transaction } from '@settee/tx/internal'
import { BranchStatus, BranchType } from '@settee/tx/internal/protocol'
import type { Monitor } from './monitor.ts'

type Branch = Transaction['branches'][number]

export class LostEnds {
  /** Ends that a crash has taken back. */
  count = 0
  readonly #monitor: Monitor
  /** The transactions that were open at the last observation. */
  #open: readonly Transaction[] = []
  readonly #seen = new Set<number>()
  /** For each end that may be lost, the last applied record when it was first seen. */
  readonly #losable = new Map<number, number>()
  /** For each order key, the branch that this run of the coordinator has confirmed last. */
  readonly #lastConfirmed = new Map<string, number>()
  readonly #overtaken = new Set<number>()

  constructor(monitor: Monitor) {
    this.#monitor = monitor
  }

  observe(state: CoordinatorState, appliedIndex: number): void {
    const open = [...state.transactions.values()]
    for (const { branches } of [...this.#open, ...open]) {
      for (const branch of branches) {
        if (!branch.isEnded || this.#seen.has(branch.branchId)) continue
        this.#seen.add(branch.branchId)
        if (mayBeLost(branch)) this.#losable.set(branch.branchId, appliedIndex)
      }
    }
    this.#open = open
  }

  /** Makes the monitor forget the ends that the crash was allowed to take back. */
  onRestart(state: CoordinatorState, recordCount: number): void {
    this.#open = [...state.transactions.values()]
    for (const { xid, branches } of this.#open) {
      for (const { branchId, isEnded } of branches) {
        if (isEnded || (this.#losable.get(branchId) ?? 0) <= recordCount) continue
        const known = this.#monitor.knownOf(xid)
        known.isFinished = false
        known.endedBranches.delete(branchId)
        this.#seen.delete(branchId)
        this.count++
      }
    }
    this.#losable.clear()
    this.#lastConfirmed.clear()
  }

  onCall({ xid, branchId, direction, marks: { orderKey } }: BranchCall): void {
    if (orderKey === undefined || direction !== 'commit') return
    const text = `branch ${branchId} is confirmed again after a later one with its key`
    this.#monitor.check(!this.#overtaken.has(branchId), 'confirms keep their order', text, xid)
    const previous = this.#lastConfirmed.get(orderKey)
    if (previous !== undefined && previous !== branchId) this.#overtaken.add(previous)
  }

  onSuccess({ branchId, direction, marks: { orderKey } }: BranchCall): void {
    if (orderKey !== undefined && direction === 'commit')
      this.#lastConfirmed.set(orderKey, branchId)
  }
}

function mayBeLost({ type, status, marks, failureCount }: Branch): boolean {
  return (
    (type === BranchType.AT || type === BranchType.TCC) &&
    status === BranchStatus.PhaseTwo_Committed &&
    marks.orderKey === undefined &&
    failureCount === 0
  )
}
