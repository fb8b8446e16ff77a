/** Bugs of commits that carry branches. */
import { client, core, server, type Mutant } from './mutant.ts'

const lostMessage = ['a commit has its messages']

export const carryMutants: readonly Mutant[] = [
  {
    name: 'commit-passes-refused-branches',
    description: 'the coordinator refuses the carried branches, but commits',
    patches: [
      {
        path: `${server}/carried-requests.ts`,
        from: "return decline('commits carry no branches now')",
        to: 'return shell.commit(xid, reply)',
      },
    ],
    caughtBy: lostMessage,
    knownSeeds: [24],
  },
  {
    name: 'fallback-forgets-branches',
    description: 'after a declined commit, the client commits without registering its branches',
    patches: [
      { path: `${client}/held-branches.ts`, from: '? this.#branches : []', to: '? [] : []' },
    ],
    caughtBy: lostMessage,
    knownSeeds: [24],
  },
  {
    name: 'carried-branches-not-journaled',
    description: 'the record of a commit lacks the data of the branches that it carries',
    patches: [
      {
        path: `${core}/command-codec.ts`,
        from: 'writeText(writer, branch.applicationData)',
        to: "writeText(writer, '')",
      },
    ],
    caughtBy: [
      'replay gives the same state',
      'a snapshot holds the state',
      'a snapshot holds only durable records',
    ],
  },
  {
    name: 'repeated-carried-commit-fails',
    description: 'a repeated commit is taken for the commit of another client',
    patches: [{ path: `${core}/carried-commit.ts`, from: ', hasCarried: true }', to: ' }' }],
    caughtBy: ['a repeated commit succeeds'],
  },
  {
    name: 'held-branch-keeps-first-position',
    description: 'a branch does not ask for its position although others may have joined',
    patches: [
      { path: `${client}/held-branches.ts`, from: 'this.#firstTurn === currentTurn()', to: 'true' },
    ],
    caughtBy: ['messages keep their order'],
  },
  {
    name: 'hand-over-is-not-awaited',
    description: 'a branch ends before the queue has stored its message',
    patches: [
      {
        path: `${server}/local-confirms.ts`,
        from: 'return await confirm({ xid, right, context })',
        to: 'return Boolean(confirm({ xid, right, context }).catch(() => {}))',
      },
    ],
    caughtBy: [...lostMessage, 'messages keep their order'],
  },
]
