/**
 * What a node tells a client before the connection's first call, and again when it changes.
 *
 * The client asks with the admin call `status` and the id `followId`.
 */
import type { GroupStatus } from '@settee/raft/internal'

/** @format */
export interface StoreIdentity {
  /** Differs between any two histories, even if those were given the same number. */
  readonly clusterId: string
  readonly storeId: string
  readonly history: number
}

/** @format */
export interface NodeDescription {
  readonly identity: StoreIdentity
  /** The members of all ranges. An id has a random part, so no other store has it. */
  readonly members: readonly { readonly id: string; readonly address: string }[]
  /** Whether this node is a member, so that it learns of further changes. */
  readonly isMember: boolean
  /** Whether this node leads range 0, so that its members are not outdated. */
  readonly isLeader: boolean
}

/** The call id of that request and of its replies. No other call reaches it. */
export const followId: number = Number.MAX_SAFE_INTEGER

export function describeMembers(groups: readonly GroupStatus[]): Omit<NodeDescription, 'identity'> {
  const members = groups.flatMap((group) => group.members)
  return {
    members: [...new Map(members.map(({ id, address }) => [id, { id, address }])).values()],
    isMember: groups.some(({ role }) => role !== 'outside' && role !== 'stopped'),
    isLeader: groups[0]?.role === 'leader',
  }
}
