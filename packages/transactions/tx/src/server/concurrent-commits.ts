/**
 * Orders the outcomes of XA branches that commit at the same time. A failure that stops the
 * transaction comes last, because the core ignores later outcomes, and would show a committed
 * branch as still locked.
 */
import type { BranchOutcome } from '../core/commands.ts'
import type { BranchCall } from '../core/phase-two.ts'
import { BranchStatus, BranchType } from '../protocol/status.ts'

type OnOutcome = (outcome: BranchOutcome) => void

export class ConcurrentCommits {
  readonly #byXid = new Map<string, { callCount: number; readonly failures: BranchOutcome[] }>()
  readonly #onOutcome: OnOutcome

  constructor(onOutcome: OnOutcome) {
    this.#onOutcome = onOutcome
  }

  /** Returns the function that must get the call's outcome, once. */
  add({ xid, branchType, direction }: BranchCall): OnOutcome {
    if (branchType !== BranchType.XA || direction !== 'commit') return this.#onOutcome
    const calls = this.#byXid.getOrInsert(xid, { callCount: 0, failures: [] })
    calls.callCount++
    return (outcome) => {
      if (outcome.status === BranchStatus.PhaseTwo_CommitFailed_Unretryable)
        calls.failures.push(outcome)
      else this.#onOutcome(outcome)
      if (--calls.callCount > 0) return
      this.#byXid.delete(xid)
      for (const failure of calls.failures) this.#onOutcome(failure)
    }
  }
}
