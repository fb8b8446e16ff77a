/** An operator who changes members, transfers leaderships and requests snapshots through a client. */
import { isSetteeError } from '@settee/kit'
import { addressOf } from '@settee/sim/raft/network'
import { drawChange } from '@settee/sim/raft/member-change'
import type { KvClient } from '../../src/types.ts'
import type { Host } from './host.ts'
import { electionTimeoutMs, type KvWorld } from './world.ts'

const timeoutMs = 10 * electionTimeoutMs

export function operate(world: KvWorld, kv: KvClient, hosts: readonly Host[]): void {
  const { chance, names } = world
  const members = chance.pick(hosts).server?.status()[0]!.group.members ?? []
  if (world.strikes('membership changes', 0.15)) {
    const change = drawChange(world, members)
    world.note(`the operator requests ${JSON.stringify(change)}`)
    world.spawn(attempt(world, 'membership changes', kv.changeMembers(change, { timeoutMs })))
  } else if (world.strikes('transfers', 0.15)) {
    const transfer = kv.transferLeadership({ to: chance.pick(names), timeoutMs })
    world.spawn(attempt(world, 'transfers', transfer))
  } else if (world.strikes('requested snapshots', 0.1)) {
    world.spawn(attempt(world, 'requested snapshots', kv.takeSnapshot({ timeoutMs })))
  }
}

/** Resolves with whether all nodes vote now. */
export function addAllNodes(world: KvWorld, kv: KvClient): Promise<boolean> {
  const set = world.names.map((name) => ({ name, address: addressOf(name) }))
  return attempt(world, 'membership changes', kv.changeMembers({ set }, { timeoutMs }))
}

async function attempt(world: KvWorld, what: string, work: Promise<unknown>): Promise<boolean> {
  try {
    await work
  } catch (error) {
    if (!isSetteeError(error)) throw error
    world.note(`${what}: ${error.message}`)
    return false
  }
  world.note(`${what}: done`)
  world.count(`${what} completed`)
  return true
}
