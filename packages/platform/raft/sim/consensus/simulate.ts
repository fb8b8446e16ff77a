/** One seed: random work and faults, and then the checks that the healed group makes progress. */
import { messageOf } from '@settee/kit'
import type { SeedOutcome } from '@settee/sim/simulation'
import type { LeaderRole, Member } from '../../src/core/index.ts'
import { createEmptyDisk } from '../../test/support/memory-disk.ts'
import { check, Violation } from '../../test/support/core-auditor.ts'
import { Host } from './host.ts'
import { World } from './world.ts'

const electionTimeoutMs = 100
const stepCount = 400

type Action = (world: World<Host>, host: Host, members: readonly Member[]) => void

function asLeader(world: World<Host>, action: (leader: LeaderRole) => void): void {
  for (const host of world.hosts.values()) {
    host.call(({ role }) => (role.kind === 'leader' ? action(role) : undefined))
  }
}

const propose: Action = (world) =>
  asLeader(world, (leader) => leader.propose(new Uint8Array(world.chance.integer(0, 40))))

function isolate(world: World<Host>, host: Host): void {
  const { chance } = world
  const directions = chance.pick([['in', 'out'], ['in', 'out'], ['in'], ['out']])
  for (const { id } of world.hosts.values()) {
    if (chance.happens(0.2)) continue
    if (directions.includes('in')) world.cuts.add(`${id} ${host.id}`)
    if (directions.includes('out')) world.cuts.add(`${host.id} ${id}`)
  }
  if (chance.happens(0.7)) world.reportAll()
}

/** Cuts one link, so that both ends still reach the others. */
function cutLink(world: World<Host>, host: Host): Host {
  const other = world.chance.pick([...world.hosts.values()].filter((one) => one !== host))
  world.cuts.add(`${host.id} ${other.id}`).add(`${other.id} ${host.id}`)
  return other
}

/** A stale read is most likely, and a log most often left half replicated, after an election. */
function watchElections(world: World<Host>): void {
  const { chance } = world
  const isolationShare = chance.pick([0, 0, 0.5])
  world.onElected = (leader) => {
    for (const host of world.hosts.values()) {
      const isReplaced = host !== leader && host.core?.role.kind === 'leader'
      if (isReplaced) host.read(chance.pick(['lease', 'lease', 'quorum']))
    }
    if (!chance.happens(isolationShare)) return
    world.after(chance.between(0, 2 * world.maxFlushMs), () => isolate(world, leader))
  }
}

function restart(world: World<Host>, host: Host): void {
  if (host.core === undefined) return
  host.crash()
  world.reportAll()
  world.after(world.chance.between(0, world.chance.pick([5, 100, 600])), () => {
    host.start()
    world.reportAll()
  })
}

const actions: Readonly<Record<string, Action>> = {
  propose,
  'quorum read': (_world, host) => host.read('quorum'),
  'lease reads': (world) => world.hosts.forEach((host) => host.read('lease')),
  snapshot: (_world, host) => host.takeSnapshot(),
  isolate,
  'cut link': cutLink,
  'cut link and restart the others'(world, host) {
    const other = cutLink(world, host)
    world.runFor(2 * electionTimeoutMs)
    for (const each of world.hosts.values())
      if (each !== host && each !== other) restart(world, each)
    world.runFor(electionTimeoutMs / 2)
  },
  'transfer and stop receiving'(world, host) {
    asLeader(world, (leader) => leader.transferTo())
    for (const { id } of world.hosts.values()) world.cuts.add(`${id} ${host.id}`)
    world.runFor(electionTimeoutMs / 2)
    world.cuts.clear()
    world.reportAll()
  },
  heal(world) {
    world.cuts.clear()
    world.reportAll()
  },
  restart,
  'restart all': (world) => world.hosts.forEach((host) => restart(world, host)),
  pause: (world, host) => (host.pausedUntilMs = world.nowMs + world.chance.between(0, 400)),
  stall: (world, host) => (host.stalledUntilMs = world.nowMs + world.chance.between(0, 500)),
  campaign: (_world, host) => host.call((core) => core.campaign(host.nowMs)),
  transfer: (world, host) => asLeader(world, (leader) => leader.transferTo(host.id)),
  resign: (world) => asLeader(world, (leader) => leader.resign()),
  rest: (world) => world.runFor(4 * electionTimeoutMs),
  change(world, host, all) {
    const members = all.filter(({ id }) => id === host.id || world.chance.happens(0.7))
    const voters = members
      .map(({ id }) => id)
      .filter((id) => id === host.id || world.chance.happens(0.7))
    asLeader(world, (leader) => {
      if (typeof leader.changeMembers(members, voters) === 'number') world.count('member changes')
    })
  },
}

function createHosts(world: World<Host>): Member[] {
  const { chance } = world
  const maxPriority = chance.pick([0, 0, 3])
  const members = ['a', 'b', 'c', 'd', 'e', 'f']
    .slice(0, chance.pick([2, 3, 3, 3, 4, 5, 6]))
    .map((id) => ({ id, address: '', priority: chance.integer(0, maxPriority) }))
  const founders = members.slice(0, chance.pick([1, 3, 3, 5]))
  const options = {
    electionTimeoutMs,
    heartbeatMs: 20,
    idleAfterMs: chance.pick([Infinity, 100]),
    maxAppendBytes: chance.pick([1, 150, 10_000]),
    maxInflightBytes: chance.pick([100, 10_000]),
    maxUncommittedBytes: 2000,
    random: () => chance.random.float(),
  }
  for (const member of members) {
    const disk = createEmptyDisk(founders.includes(member) ? founders : [])
    world.hosts.set(member.id, new Host(world, { ...options, id: member.id }, disk))
  }
  for (const host of world.hosts.values()) host.start()
  return members
}

/** Each seed has its own mix, in which some actions never happen. */
function runFaults(world: World<Host>, members: readonly Member[]): void {
  const { chance } = world
  const frequent = ['propose', 'quorum read', 'lease reads', 'heal']
  const mix = Object.keys(actions).flatMap((name) => {
    const weight = frequent.includes(name) ? chance.pick([3, 10, 30]) : chance.pick([0, 1, 1, 4])
    return Array.from({ length: weight }, () => actions[name]!)
  })
  const hosts = [...world.hosts.values()]
  watchElections(world)
  for (let step = 0; step < stepCount; step++) {
    const leader = chance.happens(0.5) && hosts.find(({ core }) => core?.role.kind === 'leader')
    chance.pick(mix)(world, leader || chance.pick(hosts), members)
    world.runFor(chance.between(0, chance.pick([1, 10, 60])))
  }
}

/** Returns the leader, after it has committed a new entry on all running members. */
function expectProgress(world: World<Host>): Host {
  const hosts = [...world.hosts.values()].filter(({ core }) => core !== undefined)
  const describe = (): string =>
    hosts
      .map(
        ({ id, core, appliedIndex }) =>
          `${id} ${core!.role.kind} term ${core!.term} applied ${appliedIndex}`,
      )
      .join(', ')
  const before = world.auditor.applied.length
  world.runFor(15 * electionTimeoutMs)
  for (let attempt = 0; attempt < 3; attempt++) {
    propose(world, hosts[0]!, [])
    world.runFor(electionTimeoutMs)
  }
  const leader = hosts.find(({ core }) => core!.role.kind === 'leader')
  const { length } = world.auditor.applied
  check(leader !== undefined && length > before, 'a healed group commits', describe)
  const { members } = leader!.core!.configuration
  for (const host of hosts.filter(({ id }) => members.some((member) => member.id === id))) {
    check(host.appliedIndex === length, 'all members catch up', describe)
    check(host.reads.length === 0, 'all reads complete', () => `${host.id}; ${describe()}`)
  }
  return leader!
}

function runRecovery(world: World<Host>): void {
  world.onElected = () => {}
  // The faults that an election has scheduled must come first.
  world.runFor(2 * world.maxFlushMs)
  world.endNetworkFaults()
  world.runFor(700)
  world.reportAll()
  const leader = expectProgress(world)
  if (leader.core!.configuration.voters.length < 3) return
  world.runFor(3 * electionTimeoutMs)
  leader.crash()
  world.reportAll()
  expectProgress(world)
}

export async function simulateSeed(seed: number): Promise<SeedOutcome & { explanation: string }> {
  const world = new World<Host>(seed)
  let violation: SeedOutcome['violation']
  try {
    runFaults(world, createHosts(world))
    runRecovery(world)
  } catch (error) {
    const invariant = error instanceof Violation ? error.invariant : 'the core does not throw'
    violation = { invariant, text: messageOf(error) }
  }
  const { applied } = world.auditor
  const counts = { ...world.counts, entries: applied.length, terms: applied.at(-1)?.term ?? 0 }
  const at = `at ${world.nowMs.toFixed(1)} ms`
  const explanation = violation ? `${violation.invariant}: ${violation.text}, ${at}` : ''
  return { seed, violation, counts, explanation }
}
