/** An operator who changes members, transfers leaderships and requests snapshots under load. */
import { isSetteeError } from '@settee/kit'
import type { MemberChange, MemberStatus } from '../../src/node/types.ts'
import type { Host, Replica } from './host.ts'
import { addressOf } from './network.ts'
import type { World } from './world.ts'

export function operate(world: World, hosts: readonly Host[]): void {
  const { chance } = world
  const host = chance.pick(hosts)
  if (!host.isServing) return
  const replica = host.replicas.get(chance.pick(world.groups))!
  const { group } = replica
  if (world.strikes('membership changes', 0.2)) {
    const change = drawChange(world, group.status().members)
    attempt(world, replica, `membership changes`, change, group.changeMembers(change))
  } else if (world.strikes('transfers', 0.15)) {
    const name = chance.happens(0.3) ? undefined : chance.pick(world.names)
    attempt(world, replica, 'transfers', name, group.transferLeadership(name))
  } else if (world.strikes('requested snapshots', 0.2)) {
    attempt(world, replica, 'requested snapshots', undefined, group.takeSnapshot())
  }
}

/** Names enough voters that the result is valid even if `members` is outdated. */
export function drawChange(
  world: World,
  members: readonly MemberStatus[],
): { set: MemberChange[]; remove: string[] } {
  const { chance, names } = world
  const others = [...names]
  const voterCount = chance.integer(world.unreliable === undefined ? 1 : 3, names.length)
  const voters = Array.from(
    { length: voterCount },
    () => others.splice(chance.integer(0, others.length - 1), 1)[0]!,
  )
  const learners = others.filter(() => chance.happens(0.5))
  const set = [...voters, ...learners].map((name): MemberChange => {
    const priority = world.hasPriorities ? chance.integer(0, 2) : 0
    const role = voters.includes(name) ? 'voter' : 'learner'
    return { name, address: addressOf(name), role, priority }
  })
  const remove = others.filter(
    (name) => !learners.includes(name) && members.some((one) => one.name === name),
  )
  return { set, remove }
}

function attempt(
  world: World,
  { host, group }: Replica,
  what: string,
  details: unknown,
  work: Promise<unknown>,
): void {
  const subject = `${group.name}: ${what} on ${host.name}`
  world.note(`${subject}: ${JSON.stringify(details) ?? ''}`)
  const onFailure = (error: unknown): void => {
    if (!isSetteeError(error) && !host.disk.hasFailed) throw error
    world.note(`${subject}: ${(error as Error).message}`)
  }
  const onSuccess = (): void => {
    world.note(`${subject}: done`)
    world.count(`${what} completed`)
  }
  world.spawn(work.then(onSuccess, onFailure))
}
