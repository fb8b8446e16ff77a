/** Bugs in the responses to clients, and in how clients interpret them. */
import { brokenLocks, client, core, model, server, type Mutant } from './mutant.ts'

export const clientMutants: readonly Mutant[] = [
  {
    name: 'late-branch-is-accepted',
    description: 'a branch may register while its transaction rolls back',
    patches: [
      {
        path: `${core}/registration.ts`,
        from: `  if (transaction.status !== GlobalStatus.Begin && !isForwardSaga) {`,
        to: `  if (isFailed(transaction.status) && !isForwardSaga) {`,
      },
    ],
    caughtBy: ['no late branch', 'a commit frees its rows'],
  },
  {
    name: 'finished-is-committed',
    description: 'a commit of a transaction that was rolled back is answered Committed',
    patches: [
      {
        path: `${core}/ending.ts`,
        from: `GlobalStatus.Committed || status === GlobalStatus.TimeoutRollbacked
    ? status
    : GlobalStatus.Finished`,
        to: `undefined ? GlobalStatus.Finished : GlobalStatus.Committed`,
      },
    ],
    caughtBy: ['the response matches the outcome'],
    knownSeeds: [20],
  },
  {
    name: 'ends-are-forgotten',
    description: 'the outcome of a transaction that leaves the history is not remembered',
    patches: [
      {
        path: `${core}/state.ts`,
        from: `      this.rememberEnd(this.#history.get(oldestXid) as Transaction, transaction.endedAt ?? 0)
`,
        to: ``,
      },
    ],
    caughtBy: ['nothing durable is lost', 'acknowledged changes are kept'],
    knownSeeds: [14],
  },
  {
    name: 'status-is-forgotten',
    description: 'the status of a transaction that the history has dropped is Finished',
    patches: [
      {
        path: `${core}/coordinator.ts`,
        from: `  const transaction = state.transactions.get(xid) ?? state.endOf(xid)`,
        to: `  const transaction = state.transactions.get(xid) ?? state.finished(xid)`,
      },
    ],
    caughtBy: ['a status agrees with the decision'],
    knownSeeds: [92],
  },
  {
    name: 'begin-is-answered-first',
    description: 'a begin is answered before it is in the journal',
    patches: [
      {
        path: `${server}/begins.ts`,
        from: `    propose(command, done, newWork)\n`,
        to: `    propose(command, () => {}, newWork)\n`,
      },
      {
        path: `${server}/begins.ts`,
        from: `    if (refusal !== null) return done(undefined, refused(refusal))
`,
        to: `    if (refusal !== null) return done(undefined, refused(refusal))
    reply({ refusal: null, status: 1, effects: [] }, undefined, xid)
`,
      },
    ],
    caughtBy: ['acknowledged changes are kept', 'the response matches the outcome'],
  },

  {
    name: 'timeout-is-reported-as-commit',
    description: 'the transaction manager treats a rollback by timeout as a commit',
    patches: [
      {
        path: `${client}/global-outcome.ts`,
        from: `  [GlobalStatus.TimeoutRollbacking]: 'timedOut',`,
        to: `  [GlobalStatus.TimeoutRollbacking]: 'committed',`,
      },
    ],
    caughtBy: ['the response matches the outcome'],
    knownSeeds: [43],
  },
  {
    name: 'committed-before-undo-is-deleted',
    description: 'a branch is answered Committed before its undo row is gone',
    patches: [
      {
        path: `packages/transactions/at/src/undo-deletion.ts`,
        from: `      await remove(batch.map(({ branch }) => branch))
`,
        to: `      void remove(batch.map(({ branch }) => branch)).catch(() => {})
`,
      },
    ],
    caughtBy: ['undo logs are deleted', 'all or nothing'],
  },
  {
    name: 'no-rollback-marker',
    description: 'a rollback without undo row leaves nothing that stops a late phase one',
    patches: [
      {
        path: `${model}/at-resource.ts`,
        from: `    await local.insert(key, rollbackMarker, rollbackLockTimeoutMs)
`,
        to: ``,
      },
    ],
    caughtBy: ['undo logs are deleted', 'all or nothing', ...brokenLocks],
  },
  {
    name: 'undo-row-stays',
    description: 'a rollback restores the rows and keeps the undo row',
    patches: [
      {
        path: `${model}/at-resource.ts`,
        from: `    local.write(accountKey(account), { kind: 'account', balance: before })
  }
  local.write(key, undefined)`,
        to: `    local.write(accountKey(account), { kind: 'account', balance: before })
  }`,
      },
    ],
    caughtBy: ['undo logs are deleted', 'no dirty write', 'no dirty rows at rollback'],
  },
  {
    name: 'undo-is-not-committed',
    description: 'a rollback is answered although its local transaction did not commit',
    patches: [
      {
        path: `${model}/at-resource.ts`,
        from: `      await local.commit()
      return BranchStatus.PhaseTwo_Rollbacked`,
        to: `      await local.rollback()
      return BranchStatus.PhaseTwo_Rollbacked`,
      },
    ],
    caughtBy: ['undo logs are deleted', 'no dirty write', 'all or nothing'],
  },
]
