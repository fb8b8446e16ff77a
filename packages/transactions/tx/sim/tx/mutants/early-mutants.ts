/** Bugs in the choice of the records that are applied before their flush. */
import { server, type Mutant } from './mutant.ts'

const path = `${server}/early-ends.ts`
const comesBack = ['nothing durable is lost', 'a branch ends once']

export const earlyMutants: readonly Mutant[] = [
  {
    name: 'decision-is-early',
    description: 'the decision to commit lingers and is early, like an end record',
    patches: [
      {
        path: `${server}/coordinator.ts`,
        from: `    if (!this.#isLeading) return reply(notLeading(), undefined)\n`,
        to: `    if (!this.#isLeading) return reply(notLeading(), undefined)
    if (command.kind === 'commit') options = { ...options, linger: true, early: true }\n`,
      },
    ],
    caughtBy: ['a decision is final', ...comesBack],
    knownSeeds: [24],
  },
  {
    name: 'ordered-end-is-early',
    description: 'the end of a branch with an order key is not flushed before the next confirm',
    patches: [{ path, from: `branch.marks.orderKey !== undefined`, to: `false` }],
    caughtBy: ['confirms keep their order', ...comesBack],
    knownSeeds: [92],
  },
  {
    name: 'xa-end-is-early',
    description: 'the end of an XA branch is not flushed',
    patches: [{ path, from: `branch.type === BranchType.AT ||`, to: `true ||` }],
    caughtBy: comesBack,
  },
  {
    name: 'every-end-is-early',
    description: 'failures and rollbacks are not flushed either',
    patches: [{ path, from: `? early : forced`, to: `? early : early` }],
    caughtBy: comesBack,
  },
  {
    name: 'snapshot-is-ahead',
    description: 'a snapshot contains early commands that are not durable',
    patches: [
      {
        path: 'packages/platform/journal/src/replica.ts',
        from: `      if (this.isAhead) {\n        this.#isEarlyPaused = true`,
        to: `      if (this.isAhead) {
        return await this.#journal.saveSnapshot(this.#durableIndex, this.#machine.snapshot())`,
      },
    ],
    caughtBy: ['a snapshot holds only durable records'],
  },
]
