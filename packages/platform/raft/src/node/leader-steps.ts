/**
 * The leader's part of a change of members or leader. The requester repeats its request until it is
 * done, and each repetition takes the next step. So a change survives the loss of its leader.
 */
import { isDeepStrictEqual } from 'node:util'
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import type { LeaderRole, Member, MemberId } from '../core/types.ts'
import { raftError } from '../errors.ts'
import { findMember, listByName, nameOf, quoteNames } from './configurations.ts'
import { directoryName } from './directory-state.ts'
import { stateLost } from './founding.ts'
import type { GroupDriver } from './group-driver.ts'
import type { MemberChange } from './types.ts'

export interface Requests {
  /** `id` is set where the requester has asked the node at `address`. */
  readonly change: {
    readonly set: readonly (MemberChange & { readonly id?: MemberId })[]
    readonly remove: readonly string[]
    readonly isRepeated: boolean
  }
  /** Asks to record the sender's address, and to let it succeed a member with its name. */
  readonly claim: { readonly address: string; readonly mayReplace: boolean }
  /** Without a name, any voter but `formerLeader` will do. */
  readonly transfer: { readonly name?: string; readonly formerLeader?: MemberId }
}

export interface Progress {
  readonly leader: MemberId
  /** Absent when the request is done. */
  readonly waitsFor?: string
  /** The index that the requester will apply, or 0 if it is not a member. */
  readonly index: number
}

/** A new voter may lack this many entries. */
const catchUpEntries = 1000

export function takeStep(
  group: GroupDriver,
  from: MemberId,
  kind: keyof Requests,
  request: unknown,
): Progress {
  const { role, configuration } = group.core
  if (role.kind !== 'leader' || !group.isLeader) {
    throw raftError('SETTEE_RAFT_NOT_LEADER', `this node does not lead group "${group.name}"`)
  }
  const isStable = hasStableMembers(group)
  let waitsFor: string | undefined = 'a majority to commit the new members'
  if (kind === 'transfer') waitsFor = transfer(group, role, request as Requests['transfer'])
  else if (isStable && kind === 'change') {
    waitsFor = change(group, role, request as Requests['change'])
  } else if (isStable) waitsFor = claim(group, role, from, request as Requests['claim'])
  group.wake()
  const index = findMember(configuration, from) === undefined ? 0 : group.appliedIndex
  return { leader: group.node.id, index, ...(waitsFor !== undefined && { waitsFor }) }
}

/** Takes one step towards a group with only these voters. Returns whether it has them. */
export function approachVoters(group: GroupDriver, voters: readonly Member[]): boolean {
  const { role } = group.core
  if (role.kind !== 'leader' || !hasStableMembers(group)) return false
  group.wake()
  const ids = voters.map(({ id }) => id)
  try {
    return approach(group, role, voters, ids) === undefined
  } catch (error) {
    // Too many of them cannot be reached, which may pass.
    if (isSetteeError(error, 'SETTEE_RAFT_CHANGE_FAILED')) return false
    throw error
  }
}

function hasStableMembers({ core, appliedConfiguration }: GroupDriver): boolean {
  const { configuration } = core
  return (
    configuration.oldVoters.length === 0 && isDeepStrictEqual(configuration, appliedConfiguration)
  )
}

function refuse(group: GroupDriver, text: string): SetteeError {
  return raftError('SETTEE_RAFT_CHANGE_FAILED', `group "${group.name}" ${text}`)
}

function change(group: GroupDriver, role: LeaderRole, request: Requests['change']) {
  const { configuration } = group.core
  const members = new Map(configuration.members.map((member) => [member.id, member]))
  const voters = new Set(configuration.voters)
  for (const name of request.remove) {
    const found = listByName(configuration, name)
    if (found.length === 0 && !request.isRepeated) throw refuse(group, `has no member "${name}"`)
    for (const { id } of found) members.delete(id)
  }
  for (const { name, id, address, priority, role: memberRole } of request.set) {
    const [old, successor] = listByName(configuration, name)
    if (successor !== undefined) return `the replacement of "${name}"`
    if (old === undefined && id === undefined) {
      throw refuse(group, `has no member "${name}"; to add it, give its address`)
    }
    if (old !== undefined && id !== undefined && id !== old.id) {
      throw refuse(group, `has another member "${name}"; start the new one with replace: true`)
    }
    const member = {
      id: id ?? old!.id,
      address: address ?? old!.address,
      priority: priority ?? old?.priority ?? 0,
    }
    members.set(member.id, member)
    if (memberRole === 'learner') voters.delete(member.id)
    else if (memberRole === 'voter') voters.add(member.id)
  }
  const remaining = [...voters].filter((id) => members.has(id))
  return approach(group, role, [...members.values()], remaining)
}

function claim(group: GroupDriver, role: LeaderRole, id: MemberId, request: Requests['claim']) {
  const { configuration } = group.core
  const name = nameOf(id)
  const own = findMember(configuration, id)
  const others = listByName(configuration, name).filter((member) => member !== own)
  const isVoter = (member: Member): boolean => configuration.voters.includes(member.id)
  const old = others.find(isVoter) ?? others[0] ?? own
  if (old === undefined) return 'changeMembers to add this node'
  if (own === undefined && !request.mayReplace) {
    throw stateLost(name)
  }
  const running = others.find((one) => isReachable(group, one.id))
  if (running !== undefined) {
    throw refuse(group, `has a running member "${name}" at ${running.address}; stop one of the two`)
  }
  const members = configuration.members.filter((member) => nameOf(member.id) !== name)
  const voters = members.filter(isVoter).map((member) => member.id)
  members.push({ id, address: request.address, priority: old.priority })
  if (isVoter(old) || (own !== undefined && isVoter(own))) voters.push(id)
  return approach(group, role, members, voters)
}

/** Takes one step towards these members. Returns what to wait for, or undefined at the goal. */
function approach(
  group: GroupDriver,
  role: LeaderRole,
  members: readonly Member[],
  voters: readonly MemberId[],
): string | undefined {
  const { configuration, commitIndex } = group.core
  const isReached =
    isDeepStrictEqual(new Set(members), new Set(configuration.members)) &&
    isDeepStrictEqual(new Set(voters), new Set(configuration.voters))
  if (isReached) return undefined
  if (voters.length === 0) throw refuse(group, 'would have no voter after this change')
  const newVoters = voters.filter((id) => !configuration.voters.includes(id))
  const absent = voters.filter((id) => !newVoters.includes(id) && !isReachable(group, id))
  if (absent.length * 2 >= voters.length) {
    const names = quoteNames(absent.map(nameOf))
    throw refuse(group, `would have no majority after this change, as it cannot reach ${names}`)
  }
  const added = members.filter(({ id }) => newVoters.includes(id) && !findMember(configuration, id))
  if (added.length > 0) {
    // A learner that was to replace the same member has been superseded.
    const isKept = ({ id }: Member): boolean =>
      configuration.voters.includes(id) || !added.some((one) => nameOf(one.id) === nameOf(id))
    role.changeMembers([...configuration.members.filter(isKept), ...added], configuration.voters)
    return 'the new voters to be added as learners'
  }
  const minIndex = Math.max(1, commitIndex - catchUpEntries)
  const lagging = role
    .listFollowers()
    .filter(({ id }) => newVoters.includes(id))
    .filter(({ id, state, matchIndex }) => {
      return state !== 'replicating' || matchIndex < minIndex || !isReachable(group, id)
    })
    .map(({ id }) => nameOf(id))
  if (lagging.length > 0) return `${quoteNames(lagging)} to open the group and catch up as learner`
  const changesVoters = newVoters.length > 0 || voters.length < configuration.voters.length
  if (changesVoters && group.name !== directoryName) {
    const next = members.filter(({ id }) => voters.includes(id))
    if (!group.node.directory.mayChangeVoters(group, next)) return 'the group directory to change'
  }
  role.changeMembers(members, voters)
  return 'a majority to commit the new members'
}

function isReachable({ node, core }: GroupDriver, id: MemberId): boolean {
  if (id === node.id) return true
  const followers = core.role.kind === 'leader' ? core.role.listFollowers() : []
  return node.peers.connected.has(id) && followers.some((one) => one.id === id && one.isActive)
}

function transfer(group: GroupDriver, role: LeaderRole, request: Requests['transfer']) {
  const { core, node } = group
  const { name, formerLeader = node.id } = request
  if (name === undefined ? formerLeader !== node.id : name === node.settings.name) return undefined
  const { members, voters } = core.configuration
  const candidates = members.filter(({ id }) => id !== node.id && voters.includes(id))
  if (name !== undefined && !candidates.some(({ id }) => nameOf(id) === name)) {
    throw refuse(group, `has no voter "${name}"; its voters are ${quoteNames(voters)}`)
  }
  const target = candidates.find(
    ({ id }) => (name ?? nameOf(id)) === nameOf(id) && isReachable(group, id),
  )
  if (target === undefined) {
    throw refuse(
      group,
      `cannot reach ${name === undefined ? 'another voter' : `a voter "${name}"`}`,
    )
  }
  if (role.transferTarget === undefined) role.transferTo(name === undefined ? undefined : target.id)
  return 'the new leader to be elected'
}
