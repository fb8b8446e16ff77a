/** Bugs in durability and timing: journal, snapshots, clocks. */
import { core, server, type Mutant } from './mutant.ts'

export const journalMutants: readonly Mutant[] = [
  {
    name: 'answer-before-flush',
    description: 'the replica applies and answers what is appended and not flushed',
    patches: [
      {
        path: 'packages/platform/journal/src/replica.ts',
        from: `    const isEarly = options?.early === true`,
        to: `    const isEarly = true`,
      },
    ],
    caughtBy: ['nothing durable is lost', 'a decision is final', 'acknowledged changes are kept'],
  },
  {
    name: 'timeout-is-not-journaled',
    description: 'the timeout of a transaction changes the state without a record',
    patches: [
      {
        path: `${server}/coordinator.ts`,
        from: `    this.#propose({ kind: 'timeOut', xid, now }, (error) => {`,
        to: `    this.#applyEffects(this.#machine.apply({ kind: 'timeOut', xid, now }, 0).effects)
    this.#propose({ kind: 'timeOut', xid, now }, (error) => {`,
      },
    ],
    caughtBy: [
      'acknowledged changes are kept',
      'replay gives the same state',
      'a snapshot holds only durable records',
      'a decision is final',
      'nothing durable is lost',
    ],
  },
  {
    name: 'snapshot-misses-the-ending',
    description: 'a snapshot omits who ended a transaction',
    patches: [
      {
        path: `${core}/snapshot.ts`,
        from: `{ ...transaction, branches: branches.length }`,
        to: `{ ...transaction, ending: null, branches: branches.length }`,
      },
    ],
    caughtBy: [
      'a snapshot holds the state',
      'a snapshot holds only durable records',
      'replay gives the same state',
    ],
  },
  {
    name: 'snapshot-misses-the-locks',
    description: 'locks are not put back from a snapshot',
    patches: [
      {
        path: `${core}/snapshot.ts`,
        from: `      for (const lock of branch.locks) state.locks.insert(lock)`,
        to: ``,
      },
    ],
    caughtBy: [
      'a snapshot holds the state',
      'a snapshot holds only durable records',
      'replay gives the same state',
    ],
  },
  {
    name: 'record-misses-the-reason',
    description: 'the record of a rollback does not hold its reason',
    patches: [
      {
        path: `${core}/command-codec.ts`,
        from: `{ kind: 'rollback', xid, reason: readText(reader), now }`,
        to: `{ kind: 'rollback', xid, reason: readText(reader).slice(0, 3), now }`,
      },
    ],
    caughtBy: [
      'replay gives the same state',
      'a snapshot holds the state',
      'a snapshot holds only durable records',
    ],
  },

  {
    name: 'timers-are-not-restored',
    description: 'after a restart, earlier transactions never time out',
    patches: [
      {
        path: `${core}/phase-two.ts`,
        from: `    for (const { xid, timesOutAt } of timeouts) this.#timeouts.set(xid, timesOutAt)`,
        to: ``,
      },
    ],
    caughtBy: ['everything ends'],
  },
  {
    name: 'commit-after-timeout',
    description: 'a transaction may commit until twice its timeout is over',
    patches: [
      {
        path: `${core}/transaction.ts`,
        from: `now - timeoutStartOf(transaction) > transaction.timeoutMs`,
        to: `now - timeoutStartOf(transaction) > 2 * transaction.timeoutMs`,
      },
    ],
    caughtBy: ['no commit after the timeout', 'everything ends'],
  },
  {
    name: 'wall-clock-runs-the-timers',
    description: 'the coordinator goes by the wall clock, which may be set back',
    patches: [
      {
        path: `${server}/coordinator.ts`,
        from: `    this.#now = createCoordinatorTime(this.#clock, instantOf(this.state.lastId))`,
        to: ``,
      },
    ],
    caughtBy: ['everything ends', 'no commit after the timeout', 'no request waits for a free row'],
    knownSeeds: [12],
  },
  {
    name: 'xid-is-given-again',
    description: 'ids start anew with every start of the coordinator',
    patches: [
      {
        path: `${server}/coordinator.ts`,
        from: `    this.#ids = new IdSequence(this.state.lastId)`,
        to: `    this.#ids = new IdSequence(0)`,
      },
      {
        path: `${core}/id-sequence.ts`,
        from: `Math.max(this.#lastId + 1, idFromClock > maxIdByClock ? 0 : idFromClock)`,
        to: `Math.max(this.#lastId + 1, 0 * now)`,
      },
      {
        path: `${server}/begins.ts`,
        from: `findBeginRefusal(state, command) ??`,
        to: ``,
      },
      {
        path: `${core}/begin.ts`,
        from: `  if (refusal !== null) return refused(refusal)
`,
        to: ``,
      },
    ],
    caughtBy: [
      'xids are unique',
      'nothing durable is lost',
      'a decision is final',
      'no late branch',
      'locks belong to branches',
    ],
  },
]
