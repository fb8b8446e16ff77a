/** An operator who changes members, transfers leaderships and requests snapshots under load. */
import { isSetteeError } from '@settee/kit'
import { drawChange } from '@settee/sim/raft/member-change'
import type { Host, Replica } from './host.ts'
import type { World } from '@settee/sim/raft/world'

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
