/**
 * Runs one seed with one to five real nodes and three real clients. The phases are: faults, with a
 * recovery in some seeds; the return of every service; and the check of what the clients have seen.
 */
import type { SeedResult } from '@settee/sim/seeded-world'
import { Disruptions } from '@settee/sim/raft/disruptions'
import { Network } from '@settee/sim/raft/network'
import type { KvClient } from '../../src/types.ts'
import { ClientMachine, ignoreOutage } from './client-machine.ts'
import { loseMajority } from './disaster.ts'
import { Histories } from './histories.ts'
import { Host } from './host.ts'
import { LockAuditor } from './lock-auditor.ts'
import { leasedPrefix, LockUser } from './lock-user.ts'
import { addAllNodes, operate } from './operator.ts'
import { RegisterAuditor } from './register-auditor.ts'
import { RegisterUser } from './register-user.ts'
import { electionTimeoutMs, KvWorld, lockNames, registerKeys } from './world.ts'

const maxWaitMs = 100 * electionTimeoutMs

interface User {
  readonly kv: KvClient
  readonly registers: RegisterUser
  readonly locks: LockUser
}

export function simulateSeed(seed: number): Promise<SeedResult> {
  return new Scenario(new KvWorld(seed)).run()
}

class Scenario {
  /** The clients make no calls before this time. */
  idleUntilMs = 0
  readonly #world: KvWorld
  readonly #network: Network
  readonly #hosts: readonly Host[]
  readonly #machines: readonly ClientMachine[]
  readonly #histories = new Histories()
  readonly #registers: RegisterAuditor
  readonly #locks: LockAuditor
  readonly #users: User[] = []
  #disaster: 'none' | 'running' | 'over' = 'none'
  #busyCount = 0
  #goal = 'the scenario ends'

  constructor(world: KvWorld) {
    this.#world = world
    this.#network = new Network(world)
    this.#hosts = world.names.map((name) => new Host(name, world, this.#network))
    this.#machines = world.clientNames.map((name) => new ClientMachine(name, world, this.#network))
    this.#registers = new RegisterAuditor(world, this.#histories)
    this.#locks = new LockAuditor(world, this.#histories)
  }

  run(): Promise<SeedResult> {
    for (const machine of this.#machines) this.#world.spawn(this.#startUser(machine))
    this.#world.spawn(this.#runPhases())
    return this.#world.run(() => this.#goal)
  }

  async #runPhases(): Promise<void> {
    await this.#injectFaults()
    for (const { time } of this.#hosts) time.change(1)
    await this.#until('the recovery ends', () => this.#disaster !== 'running')
    await this.#until('every client connects', () => this.#users.length === this.#machines.length)
    await this.#until('every call ends', () => this.#busyCount === 0)
    await this.#checkServices()
    this.#registers.checkAll()
    this.#goal = ''
  }

  async #startUser(machine: ClientMachine): Promise<void> {
    const world = this.#world
    const kv = await machine.connect()
    const registers = new RegisterUser(world, machine, kv, this.#registers)
    const histories = this.#histories
    const locks = new LockUser({ world, machine, kv, auditor: this.#locks, histories })
    this.#users.push({ kv, registers, locks })
    const repeat = async (maxPauseMs: number, work: () => Promise<unknown>): Promise<void> => {
      this.#busyCount++
      while (!world.isCalm) {
        if (world.nowMs >= this.idleUntilMs) await work()
        await machine.pause(maxPauseMs)
      }
      this.#busyCount--
    }
    await Promise.all([
      registers.keepWatching(),
      repeat(150, () => registers.callOne()),
      repeat(600, () => registers.callOne()),
      repeat(200, () => locks.useLock()),
      repeat(1000, () => locks.useLease()),
      repeat(1000, () => locks.reserveNumber()),
    ])
  }

  async #injectFaults(): Promise<void> {
    const [world, hosts] = [this.#world, this.#hosts]
    const disruptions = new Disruptions(world, hosts, this.#network, this)
    const founders = hosts.filter(({ name }) => world.founders.includes(name))
    const maxPauseMs = world.chance.pick([1, 2, 3]) * electionTimeoutMs
    let isFounded = false
    while (!world.isCalm) {
      isFounded ||= founders.every(({ isReady }) => isReady)
      // A recovered store has one voter at first, so no node is a minority that may lose its data.
      disruptions.mayLoseData = isFounded && this.#disaster === 'none'
      if (isFounded) disruptions.startSome()
      world.chance.pick(this.#machines).disrupt()
      const [user] = this.#users
      if (user !== undefined) operate(world, user.kv, hosts)
      if (user !== undefined && this.#disaster === 'none' && world.nowMs >= world.disasterMs) {
        world.spawn(this.#recoverFromDisaster(user.kv))
      }
      await world.pause(maxPauseMs)
    }
  }

  async #recoverFromDisaster(kv: KvClient): Promise<void> {
    const [world, histories] = [this.#world, this.#histories]
    const auditors = { registers: this.#registers, locks: this.#locks }
    this.#disaster = 'running'
    await loseMajority({
      world,
      network: this.#network,
      hosts: this.#hosts,
      histories,
      ...auditors,
    })
    if (histories.floor < Infinity) {
      await this.#until('empty nodes join a recovered store', () => addAllNodes(world, kv))
    }
    this.#disaster = 'over'
  }

  async #checkServices(): Promise<void> {
    for (const key of registerKeys) {
      let value: string | undefined
      for (const { registers } of this.#users) {
        await this.#until('every client writes', async () => {
          value = await registers.write(key)
          return value !== undefined
        })
        await this.#until('every client reads', () => registers.read(key, 'quorum'))
      }
      await this.#until('every watch reaches the last write', () =>
        this.#users.every(({ registers }) => registers.watched.get(key) === value),
      )
    }
    const [{ kv, locks }] = this.#users as [User]
    for (const name of lockNames)
      await this.#until('every lock becomes free', () => locks.useLock(name))
    await this.#until('the keys of ended leases are deleted', async () => {
      const page = await kv.scan({ prefix: leasedPrefix }).catch(ignoreOutage)
      return page?.entries.length === 0
    })
  }

  async #until(invariant: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const world = this.#world
    const untilMs = world.nowMs + maxWaitMs
    while (!(await holds())) {
      if (world.nowMs > untilMs) {
        this.#noteStatus()
        world.check(false, invariant, `not after ${maxWaitMs} ms`)
      }
      await world.sleep(electionTimeoutMs / 2)
    }
  }

  #noteStatus(): void {
    for (const { name, server } of this.#hosts) {
      for (const { group } of server?.status() ?? []) {
        const { members, ...status } = group
        const list = members.map(({ id, isVoter }) => `${id}${isVoter ? '' : '?'}`)
        this.#world.note(`${name} ends with ${JSON.stringify(status)} ${list.join(' ')}`)
      }
    }
  }
}
