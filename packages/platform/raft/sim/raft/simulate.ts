/**
 * Runs one seed with one to five real nodes under load. The phases are: faults, recovery, the loss
 * of an idle leader, convergence of all members, and the check of the clients' history.
 */
import type { SeedResult } from '@settee/sim/seeded-world'
import { GroupAuditor } from './auditor.ts'
import { Clients, keys } from './clients.ts'
import { Disruptions } from '@settee/sim/raft/disruptions'
import { Host, type Replica } from './host.ts'
import { Network } from '@settee/sim/raft/network'
import { operate } from './operator.ts'
import { electionTimeoutMs, lateGroupName, World } from '@settee/sim/raft/world'

const maxWaitMs = 100 * electionTimeoutMs
const idleLeaderDownMs = 8 * electionTimeoutMs

export function simulateSeed(seed: number): Promise<SeedResult> {
  return new Scenario(new World(seed)).run()
}

class Scenario {
  readonly #world: World
  readonly #auditors: ReadonlyMap<string, GroupAuditor>
  readonly #network: Network
  readonly #hosts: readonly Host[]
  readonly #clients: Clients
  #goal = 'the scenario ends'

  constructor(world: World) {
    this.#world = world
    this.#auditors = new Map(world.groups.map((name) => [name, new GroupAuditor(world, name)]))
    const all = new Map(this.#auditors).set(lateGroupName, new GroupAuditor(world, lateGroupName))
    this.#network = new Network(world, all)
    this.#hosts = world.names.map((name) => new Host(name, world, this.#network, all))
    this.#clients = new Clients(world, this.#hosts)
    world.count(`seeds with ${world.names.length} nodes`)
  }

  run(): Promise<SeedResult> {
    this.#world.spawn(this.#runPhases())
    return this.#world.run(() => this.#goal)
  }

  async #runPhases(): Promise<void> {
    const world = this.#world
    await this.#injectFaults()
    this.#clients.idleUntilMs = Infinity
    for (const { time } of this.#hosts) time.change(1)
    await this.#recover()
    if (world.lateGroupMs < Infinity) {
      const hasLeader = (): boolean => this.#hosts.some(({ lateGroup }) => lateGroup?.isLeader)
      await this.#until('a group that is opened late elects a leader', hasLeader)
      world.count('groups opened late')
    }
    if (world.faults.has('idle periods')) await this.#loseIdleLeader()
    await this.#until('every call is answered', () => !this.#clients.isWaiting)
    for (const auditor of this.#auditors.values()) auditor.checkHistory()
    this.#goal = ''
  }

  async #injectFaults(): Promise<void> {
    const world = this.#world
    const disruptions = new Disruptions(world, this.#hosts, this.#network, this.#clients)
    const disruptsFounding = world.chance.happens(0.2)
    const founders = this.#hosts.filter(({ name }) => world.founders.includes(name))
    const maxPauseMs = world.chance.pick([0.5, 1, 2]) * electionTimeoutMs
    while (!world.isCalm) {
      disruptions.mayLoseData ||= founders.every(({ isServing }) => isServing)
      if (disruptsFounding || disruptions.mayLoseData) disruptions.startSome()
      operate(world, this.#hosts)
      await world.pause(maxPauseMs)
    }
  }

  async #recover(): Promise<void> {
    await this.#until('every node starts', () => this.#hosts.every(({ isServing }) => isServing))
    for (const [name, auditor] of this.#auditors) {
      await this.#until('every group makes progress', () => {
        const leader = this.#findLeader(name)
        return leader !== undefined && this.#answer(this.#clients.write(leader, 'x'))
      })
      await this.#until('all members converge', () => this.#hasConverged(name, auditor))
      for (const key of keys) {
        await this.#until('every member serves reads', async () => {
          const members = this.#findMembers(name)
          const reads = members.map((one) => this.#answer(this.#clients.read(one, key, 'quorum')))
          return members.length > 0 && (await Promise.all(reads)).every(Boolean)
        })
      }
    }
  }

  /** Idle groups send no heartbeats, so only the connections between nodes reveal the loss. */
  async #loseIdleLeader(): Promise<void> {
    const world = this.#world
    await world.sleep(6 * electionTimeoutMs)
    const leader = this.#findLeader(world.groups[0]!)
    if (leader === undefined) return
    const { name, members } = leader.group.status()
    const backMs = world.nowMs + idleLeaderDownMs
    leader.host.crash(world.chance.pick(['kill', 'power loss']), idleLeaderDownMs)
    if (members.filter(({ isVoter }) => isVoter).length >= 3) {
      while (this.#findLeader(name) === undefined) {
        world.check(world.nowMs < backMs, 'an idle group replaces its leader', name)
        await world.sleep(electionTimeoutMs / 4)
      }
      world.count('idle leaders replaced')
    }
    await this.#recover()
  }

  #findLeader(name: string): Replica | undefined {
    return this.#hosts
      .filter(({ isServing }) => isServing)
      .map(({ replicas }) => replicas.get(name)!)
      .find(({ group }) => group.isLeader)
  }

  /** The replicas of the leader's members; none unless all of them are running. */
  #findMembers(name: string): Replica[] {
    const members = this.#findLeader(name)?.group.status().members ?? []
    const hosts = this.#hosts.filter((host) => members.some((one) => one.name === host.name))
    if (!hosts.every(({ isServing }) => isServing)) return []
    return hosts.map(({ replicas }) => replicas.get(name)!)
  }

  #hasConverged(name: string, auditor: GroupAuditor): boolean {
    const status = this.#findLeader(name)?.group.status()
    const members = this.#findMembers(name)
    // A replaced member must have left, and its successor must have taken its role.
    if (status === undefined || members.length !== status.members.length) return false
    const voterCount = status.members.filter(({ isVoter }) => isVoter).length
    return (
      (this.#world.unreliable === undefined || voterCount >= 3) &&
      status.members.every(({ matchIndex }) => matchIndex === status.lastIndex) &&
      members.every(
        ({ group, machine }) =>
          machine.state.index === auditor.latest.index && group.status().problem === undefined,
      )
    )
  }

  /** A call gets no answer if its process ends. */
  #answer(call: Promise<boolean>): Promise<boolean> {
    return Promise.race([call, this.#world.sleep(6 * electionTimeoutMs).then(() => false)])
  }

  async #until(invariant: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const world = this.#world
    const untilMs = world.nowMs + maxWaitMs
    while (!(await holds())) {
      if (world.nowMs > untilMs) {
        this.#noteStatus()
        world.check(false, invariant, `not after ${maxWaitMs} ms without faults`)
      }
      await world.sleep(electionTimeoutMs / 4)
    }
  }

  #noteStatus(): void {
    for (const { name, replicas } of this.#hosts) {
      for (const { group } of replicas.values()) {
        const { members, ...status } = group.status()
        const list = members.map((one) => `${one.id}${one.isVoter ? '' : '?'}@${one.matchIndex}`)
        this.#world.note(`${name} ends with ${JSON.stringify(status)} ${list.join(' ')}`)
      }
    }
  }
}
