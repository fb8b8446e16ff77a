/** Loses all nodes but one, and recovers the store from that one as the manual prescribes. */
import type { Network } from '@settee/sim/raft/network'
import { numbersPerMs } from '../../src/core/new-history.ts'
import type { Histories } from './histories.ts'
import type { Host } from './host.ts'
import type { LockAuditor } from './lock-auditor.ts'
import type { RegisterAuditor } from './register-auditor.ts'
import { electionTimeoutMs, type KvWorld } from './world.ts'

export interface Disaster {
  readonly world: KvWorld
  readonly network: Network
  readonly hosts: readonly Host[]
  readonly histories: Histories
  readonly registers: RegisterAuditor
  readonly locks: LockAuditor
}

/** Resolves when the other nodes wait to be added; at once if no node is fit to survive. */
export async function loseMajority(disaster: Disaster): Promise<void> {
  const { world, network, hosts, histories, registers, locks } = disaster
  const candidates = hosts.filter(({ name, isReady }) => isReady && name !== world.unreliable)
  if (candidates.length === 0) return
  const survivor = world.chance.pick(candidates)
  const others = hosts.filter((host) => host !== survivor)
  const revisions = survivor.server!.status().map(({ revision }) => revision)
  if (world.chance.happens(0.6)) {
    const behindMs = world.chance.between(1, 4) * electionTimeoutMs
    const names = others.map(({ name }) => name)
    network.cut(names, [survivor.name], behindMs)
    await world.sleep(behindMs)
  }
  world.note(`all nodes but ${survivor.name} are lost`)
  histories.lostUs = world.readTimeUs()
  for (const host of others) host.isLost = true
  const recovered = Promise.withResolvers<void>()
  survivor.recovery = {
    onFound(stores) {
      histories.found = stores
      registers.checkRecovered(revisions)
    },
    onRecovered(history) {
      histories.floor = history * numbersPerMs
      histories.recoveredUs = world.readTimeUs()
      locks.countHeldAtRecovery()
      recovered.resolve()
    },
  }
  for (const host of hosts) host.crash(world.chance.pick(['kill', 'power loss']), 20)
  await recovered.promise
  world.count('recoveries')
  world.note(`the store continues at revision ${histories.floor}`)
  await bringBack(world, others)
}

/** One node may first return with its old folder. It has no majority of the old members. */
async function bringBack(world: KvWorld, lost: readonly Host[]): Promise<void> {
  const isMinority = lost.length >= 2 && !world.faults.has('membership changes')
  const returning = isMinority ? lost.find(({ name }) => name !== world.unreliable) : undefined
  for (const host of lost) if (host !== returning) host.joinNewHistory()
  if (returning === undefined) return
  world.count('old members that returned')
  world.hasOldMemberReturned = true
  returning.isOutdated = true
  returning.isLost = false
  await world.pause(5 * electionTimeoutMs)
  if (returning.isOutdated) returning.joinNewHistory()
}
