/** Bugs of reserved xids, and of branches that lock first. */
import { brokenLocks, client, core, mixedOutcome, model, server, type Mutant } from './mutant.ts'

const notHonoured = ['a reserved xid counts as begun']

export const offerMutants: readonly Mutant[] = [
  {
    name: 'reserved-xid-begins-twice',
    description: 'a reserved id is not marked as used',
    patches: [
      {
        path: `${core}/reserved-begin.ts`,
        from: 'state.reservations.markUsed(block, transaction.transactionId)',
        to: '',
      },
    ],
    caughtBy: [
      'a decision is final',
      'no late branch',
      'locks belong to branches',
      'a commit frees its rows',
      'no lock outlives its transaction',
      ...mixedOutcome,
    ],
  },
  {
    name: 'snapshot-drops-reservations',
    description: 'a snapshot lacks the reserved xids',
    patches: [{ path: `${core}/snapshot.ts`, from: 'head.reservations ?? []', to: '[]' }],
    caughtBy: ['a snapshot holds the state', 'a snapshot holds only durable records'],
  },
  {
    name: 'registration-needs-notice',
    description: 'a registration does not begin a reserved xid',
    patches: [
      {
        path: `${server}/reserved-requests.ts`,
        from: '    case MessageType.BranchRegister:\n',
        to: '',
      },
    ],
    caughtBy: notHonoured,
  },
  {
    name: 'restart-ends-reservations',
    description: 'a coordinator honours only its own reservations',
    patches: [{ path: `${server}/begins.ts`, from: ' && hasExpired(block, now())', to: '' }],
    caughtBy: notHonoured,
    knownSeeds: [36],
  },
  {
    name: 'block-is-used-too-long',
    description: 'a client takes xids after their period',
    patches: [
      {
        path: `${client}/xid-supply.ts`,
        from: ' && nowMs - block.askedAtMs < reservationUseMs',
        to: '',
      },
    ],
    caughtBy: notHonoured,
    knownSeeds: [11],
  },
  {
    name: 'taken-xid-is-returned',
    description: 'a client returns xids that it has taken',
    patches: [
      {
        path: `${client}/xid-supply.ts`,
        from: '? old.nextId : 0',
        to: '? old.endId - old.count : 0',
      },
    ],
    caughtBy: notHonoured,
    knownSeeds: [106],
  },
  {
    name: 'reserved-xid-skips-lock-checks',
    description: 'the first branch of a reserved xid ignores awaited locks',
    patches: [
      { path: `${core}/registration.ts`, from: ' ?? previewReserved(state, command)', to: '' },
    ],
    caughtBy: [...brokenLocks, 'first come, first served'],
  },
  {
    name: 'saga-gets-reserved-xid',
    description: 'a saga without branches starts before its begin is durable',
    patches: [
      { path: `${server}/begins.ts`, from: 'name.startsWith(sagaNamePrefix)', to: 'false' },
    ],
    caughtBy: ['money is conserved'],
    knownSeeds: [3638, 2576],
  },
  {
    name: 'withdrawal-frees-shared-lock',
    description: 'a withdrawal frees a row that a later branch has written',
    patches: [{ path: `${core}/withdrawal.ts`, from: 'other.order > order &&', to: 'false &&' }],
    caughtBy: brokenLocks,
    knownSeeds: [31],
  },
  {
    name: 'withdrawn-branch-is-committed',
    description: 'the commit of a withdrawn branch deletes its rollback marker',
    patches: [
      {
        path: `${core}/withdrawal.ts`,
        from: 'remove(state, transaction, branch) : []',
        to: '[] : []',
      },
    ],
    caughtBy: [...mixedOutcome, ...brokenLocks],
  },
  {
    name: 'lock-first-ignores-later-branch',
    description: 'a branch writes after a later branch of its transaction',
    patches: [
      {
        path: `${model}/lock-first.ts`,
        from: 'if (hasLaterBranch(database, branch)) return undefined',
        to: '',
      },
    ],
    caughtBy: [...mixedOutcome, ...brokenLocks],
    knownSeeds: [161],
  },
  {
    name: 'lock-first-without-marker',
    description: 'a branch withdraws although its statement may still arrive',
    patches: [
      {
        path: `${model}/lock-first.ts`,
        from: 'writeMarker(place, markerOf(branchId))',
        to: 'Promise.resolve()',
      },
    ],
    caughtBy: [...mixedOutcome, ...brokenLocks],
  },
]
