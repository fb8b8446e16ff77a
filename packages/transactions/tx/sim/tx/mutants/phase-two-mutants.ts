/** Bugs in how transactions end. */
import { brokenLocks, core, mixedOutcome, server, type Mutant } from './mutant.ts'

export const phaseTwoMutants: readonly Mutant[] = [
  {
    name: 'rollback-goes-forward',
    description: 'branches are rolled back from the first to the last',
    patches: [
      {
        path: `${core}/phase-two.ts`,
        from: `  const lastOpenBranch = branches.findLast(needsPhaseTwo)`,
        to: `  const lastOpenBranch = branches.find(needsPhaseTwo)`,
      },
    ],
    caughtBy: brokenLocks,
  },
  {
    name: 'silent-branches-are-skipped',
    description: 'a branch that has reported nothing counts as one that failed in phase one',
    patches: [
      {
        path: `${core}/transaction.ts`,
        from: `(branch.isEnded || branch.status === BranchStatus.PhaseOne_Failed) return false`,
        to: `(branch.isEnded || branch.status === BranchStatus.PhaseOne_Failed) return false
  if (branch.status === BranchStatus.Registered) return false`,
      },
    ],
    caughtBy: [...mixedOutcome, ...brokenLocks],
  },
  {
    name: 'last-branch-is-skipped',
    description: 'a transaction is over when one branch is left',
    patches: [
      {
        path: `${core}/settle.ts`,
        from: `  if (transaction.sagaCall === null && transaction.openCount === 0) {`,
        to: `  if (transaction.sagaCall === null && transaction.openCount <= 1) {`,
      },
    ],
    caughtBy: [...mixedOutcome, ...brokenLocks],
  },
  {
    name: 'branch-is-registered-twice',
    description: 'one registration makes two branches of the same id',
    patches: [
      {
        path: `${core}/registration.ts`,
        from: `  transaction.openCount++
`,
        to: `  transaction.openCount += 2
  transaction.branches.push(transaction.branches.at(-1)!)
`,
      },
    ],
    caughtBy: ['everything ends', 'a branch ends once', 'locks belong to branches'],
  },
  {
    name: 'no-answer-is-a-yes',
    description: 'a branch whose resource manager cannot be reached counts as ended',
    patches: [
      {
        path: `${core}/phase-two.ts`,
        from: `      ? BranchStatus.PhaseTwo_CommitFailed_Retryable
      : BranchStatus.PhaseTwo_RollbackFailed_Retryable`,
        to: `      ? BranchStatus.PhaseTwo_Committed
      : BranchStatus.PhaseTwo_Rollbacked`,
      },
    ],
    caughtBy: [...mixedOutcome, ...brokenLocks, 'a commit has its messages'],
  },
  {
    name: 'retries-never-end',
    description: 'a branch that has failed once is tried for ever, whatever it answers',
    patches: [
      {
        path: `${core}/outcomes.ts`,
        from: `outcome.status === successStatus ||`,
        to: `(outcome.status === successStatus && branch.failureCount === 0) ||`,
      },
    ],
    caughtBy: ['a breaker closes', 'everything ends'],
  },
  {
    name: 'outcomes-are-lost',
    description: 'of outcomes that arrive together only the first is kept',
    patches: [
      {
        path: `${server}/coordinator.ts`,
        from: `    const outcomes = this.#outcomes.splice(0, maxOutcomesPerCommand)`,
        to: `    const outcomes = this.#outcomes.splice(0, maxOutcomesPerCommand).slice(0, 1)`,
      },
    ],
    caughtBy: ['everything ends'],
  },
  {
    name: 'rolls-back-what-commits',
    description: 'a timeout is not stopped by the commit',
    patches: [
      {
        path: `${core}/transaction.ts`,
        from: `transaction.status === GlobalStatus.Begin &&`,
        to: `(transaction.status === GlobalStatus.Begin || isCommitting(transaction.status)) &&`,
      },
      {
        path: `${core}/phase-two.ts`,
        from: `    this.#timeouts.delete(xid)
    const transaction`,
        to: `    const transaction`,
      },
    ],
    caughtBy: [
      'a decision is final',
      'the response matches the outcome',
      'phase two follows the decision',
    ],
  },
  {
    name: 'breaker-never-closes',
    description: 'a circuit breaker that has opened never closes',
    patches: [
      {
        path: `${core}/circuit-breaker.ts`,
        from: `    if (isOk) {`,
        to: `    if (isOk && breaker.openSince === null) {`,
      },
    ],
    caughtBy: ['a breaker closes', 'everything ends'],
    knownSeeds: [24],
  },
  {
    name: 'broken-resource-is-never-asked',
    description: 'an open circuit breaker never sends a probe',
    patches: [
      {
        path: `${core}/circuit-breaker.ts`,
        from: `    this.#dueBreakers.set(breaker, breaker.nextProbeAt)`,
        to: ``,
      },
    ],
    caughtBy: ['a breaker closes', 'everything ends'],
  },
  {
    name: 'resolving-rolls-back',
    description: 'resolving a branch turns a commit into a rollback',
    patches: [
      {
        path: `${core}/outcomes.ts`,
        from: `  transaction.isResolved = true`,
        to: `  state.setStatus(transaction, GlobalStatus.RollbackRetrying)`,
      },
    ],
    caughtBy: ['a decision is final'],
  },
  {
    name: 'xa-that-is-unknown-has-ended',
    description:
      'an XA branch that its database does not know yet immediately counts as rolled back',
    patches: [
      {
        path: `${core}/outcomes.ts`,
        from: `    now - timeoutStartOf(transaction) > limitMs`,
        to: `    now - timeoutStartOf(transaction) > limitMs * 0`,
      },
      {
        path: `${server}/xa-presumption.ts`,
        from: `now - startedAt >= state.limits.xaerNotaRetryTimeoutMs`,
        to: `now - startedAt >= 0`,
      },
    ],
    caughtBy: ['every branch ends', 'all or nothing', 'money is conserved'],
  },
]
