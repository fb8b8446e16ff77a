/** Questions about member ids and configurations. */
import type { Configuration, Member, MemberId, StoredState } from '../core/types.ts'

export function nameOf(id: MemberId): string {
  return id.slice(0, id.lastIndexOf('#'))
}

export function findMember(configuration: Configuration, id: MemberId): Member | undefined {
  return configuration.members.find((member) => member.id === id)
}

/** A name has two members while one replaces the other. */
export function listByName(configuration: Configuration, name: string): Member[] {
  return configuration.members.filter((member) => nameOf(member.id) === name)
}

/** Whether `id` is a member, and no other member has its name. */
export function ownsName(configuration: Configuration, id: MemberId): boolean {
  const members = listByName(configuration, nameOf(id))
  return members.length === 1 && members[0]!.id === id
}

/** Whether the voters have no majority without the named member, so that none can replace it. */
export function isIndispensable({ voters }: Configuration, name: string): boolean {
  return voters.length <= 2 && voters.some((id) => nameOf(id) === name)
}

export function configurationOf(voters: readonly Member[]): Configuration {
  return { members: voters, voters: voters.map(({ id }) => id), oldVoters: [], learners: [] }
}

export function listVoters({ members, voters }: Configuration): Member[] {
  return members.filter(({ id }) => voters.includes(id))
}

export function newestConfiguration({ entries, snapshot }: StoredState): Configuration {
  const entry = entries.findLast(({ configuration }) => configuration !== undefined)
  return entry?.configuration ?? snapshot.configuration
}

export function quoteNames(names: readonly string[]): string {
  return names.map((name) => `"${name}"`).join(', ')
}
