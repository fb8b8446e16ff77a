/** Bugs of TCC and XA. */
import { client, core, type Mutant } from './mutant.ts'

const xa = 'packages/transactions/xa/src/resource.ts'

export const modeMutants: readonly Mutant[] = [
  {
    name: 'silence-is-success',
    description: 'a commit passes a branch that has promised a report and made none',
    patches: [
      { path: `${core}/transaction.ts`, from: ' || marks.reportsPhaseOne === true', to: '' },
    ],
    caughtBy: ['everything ends', 'phase two needs no operator', 'a breaker closes'],
    knownSeeds: [15],
  },
  {
    name: 'try-succeeds-before-it-runs',
    description: 'the try counts as successful before it has run',
    patches: [
      {
        path: `${client}/tcc.ts`,
        from: 'const branch = await',
        to: 'markSucceeded?.(); const branch = await',
      },
    ],
    caughtBy: ['everything ends', 'all or nothing', 'a breaker closes'],
  },
  {
    name: 'late-try-passes',
    description: 'an empty rollback leaves nothing that keeps its try out',
    patches: [
      {
        path: 'packages/transactions/tx/src/barrier/rule.ts',
        from: "first: 'barred'",
        to: "first: 'none'",
      },
    ],
    caughtBy: ['all or nothing'],
  },
  {
    name: 'not-found-is-rolled-back',
    description: 'an XA branch that is not found is not kept from being prepared later',
    patches: [{ path: xa, from: "await database.claim(branch, 'rolled back')", to: 'decision' }],
    caughtBy: ['all or nothing'],
    knownSeeds: [67],
  },
]
