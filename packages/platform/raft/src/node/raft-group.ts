/** The public API of a group, on top of its driver. */
import { durationRange, isSetteeError, messageOf, numberOption } from '@settee/kit/internal'
import { raftError } from '../errors.ts'
import { Call } from './commands.ts'
import { findMember, nameOf } from './configurations.ts'
import { runDetached } from './detached.ts'
import type { GroupDriver } from './group-driver.ts'
import { changeMembers, transferLeadership } from './leader-calls.ts'
import { badOption } from '../transport/options.ts'
import type { CallOptions, GroupStatus, RaftGroup } from './types.ts'

export function createRaftGroup(
  driver: GroupDriver,
  close: () => Promise<void>,
): RaftGroup<unknown, unknown> {
  const { name, core } = driver
  return {
    name,
    get isLeader() {
      return driver.isLeader
    },
    get term() {
      return core.term
    },
    get leader() {
      const member = driver.isStopped
        ? undefined
        : findMember(core.configuration, core.leader ?? '')
      return member && { name: nameOf(member.id), address: member.address }
    },
    submit: (command, options) =>
      new Promise((resolve, reject) => {
        addCommand(driver, new Call(reject, resolve, startCall(driver, options)), command)
      }),
    propose(command, done) {
      try {
        addCommand(driver, new Call(done, undefined, startCall(driver, undefined)), command)
      } catch (cause) {
        const error = isSetteeError(cause) ? cause : badOption(messageOf(cause))
        const { defer } = driver.node.settings
        runDetached(() => defer(() => done(error)))
      }
    },
    read: (query, options) =>
      new Promise((resolve, reject) => {
        const mode = options?.mode ?? 'quorum'
        if (mode !== 'quorum' && mode !== 'lease') throw badOption('mode must be quorum or lease')
        const deadlineMs = startCall(driver, options)
        driver.reads.add({ query, resolve, reject, deadlineMs, position: 0 }, mode)
        driver.wake()
      }),
    changeMembers: (change, options) =>
      runDetached(async () => changeMembers(driver, change, startCall(driver, options))),
    transferLeadership: (target, options) =>
      runDetached(async () => transferLeadership(driver, target, startCall(driver, options))),
    takeSnapshot: () => runDetached(() => driver.snapshots.take()),
    status: () => describeGroup(driver),
    onChange(listener) {
      const notify = (): void => listener()
      driver.listeners.add(notify)
      return () => void driver.listeners.delete(notify)
    },
    close,
  }
}

/** Returns the call's deadline. @throws if the group accepts no calls. */
function startCall(driver: GroupDriver, options: CallOptions | undefined): number {
  const { name, stopReason, node } = driver
  if (stopReason !== undefined || driver.isClosing) {
    const message = `group "${name}" ${stopReason === undefined ? 'is closing' : driver.problem}`
    throw raftError('SETTEE_RAFT_CLOSED', message, { cause: stopReason })
  }
  const { clock, requestTimeoutMs } = node.settings
  const given = options?.timeoutMs
  return (
    clock.monotonic() + numberOption('timeoutMs', given, requestTimeoutMs, durationRange, badOption)
  )
}

function addCommand(driver: GroupDriver, call: Call, command: unknown): void {
  // A refused command also wakes the group, so that a leader with a full disk hands over.
  driver.wake()
  call.data = driver.codec.encode(command)
  if (!(call.data instanceof Uint8Array)) throw badOption('codec.encode must return a Uint8Array')
  driver.commands.add(call)
}

function describeGroup(driver: GroupDriver): GroupStatus {
  const { name, core, node, appliedIndex, problem } = driver
  const { role, term, leader, commitIndex, lastIndex, configuration } = core
  const followers = role.kind === 'leader' ? role.listFollowers() : []
  const matchIndexes = new Map(followers.map(({ id, matchIndex }) => [id, matchIndex]))
  if (role.kind === 'leader') matchIndexes.set(node.id, lastIndex)
  const members = configuration.members.map((member) => ({
    name: nameOf(member.id),
    ...member,
    isVoter:
      configuration.voters.includes(member.id) || configuration.oldVoters.includes(member.id),
    isReachable: member.id === node.id || node.peers.connected.has(member.id),
    matchIndex: matchIndexes.get(member.id),
  }))
  const own = driver.isRemoved ? undefined : members.find(({ id }) => id === node.id)
  const passiveRole = own === undefined ? 'outside' : 'learner'
  const activeRole = own?.isVoter === true || role.kind === 'leader' ? role.kind : passiveRole
  return {
    name,
    role: driver.isStopped ? 'stopped' : activeRole,
    term,
    leader: leader === undefined || driver.isStopped ? undefined : nameOf(leader),
    commitIndex,
    leaderCommitIndex: driver.leaderCommitIndex,
    needsSnapshot: driver.isRestoring || driver.offeredIndex > commitIndex,
    appliedIndex,
    lastIndex,
    snapshotIndex: driver.snapshots.index,
    members,
    problem: problem && `the group ${problem}`,
  }
}
