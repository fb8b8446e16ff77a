/** Starts faults of processes, disks, clocks and the network. Each of them ends by itself. */
import type { Network } from './network.ts'
import type { NodeHost } from './node-host.ts'
import { electionTimeoutMs, type World } from './world.ts'

/** Lease reads assume that each clock runs at most 10 % slow or fast. */
const [slowRate, fastRate] = [0.9, 1.1]

/** What the faults need of the clients. */
export interface Workload<Host> {
  idleUntilMs: number
  /** Called when a node pauses. */
  readOnWaking?(host: Host): void
}

/** `reopen` is needed for the fault `reopened groups`. */
type DisruptedHost = NodeHost & { reopen?(group: string, closedMs: number): void }

export class Disruptions<Host extends DisruptedHost> {
  /** Before this, no node may lose its data, because the cluster may not have been founded. */
  mayLoseData = false
  readonly #world: World
  readonly #hosts: readonly Host[]
  readonly #network: Network
  readonly #clients: Workload<Host>

  constructor(world: World, hosts: readonly Host[], network: Network, clients: Workload<Host>) {
    this.#world = world
    this.#hosts = hosts
    this.#network = network
    this.#clients = clients
  }

  startSome(): void {
    const { chance } = this.#world
    this.#disruptProcess(this.#pickHost())
    this.#disruptDisk(this.#pickHost())
    this.#disruptClock(this.#pickHost())
    if (this.#hosts.length > 1) this.#disruptNetwork(this.#pickHost())
    if (this.#world.strikes('idle periods', 0.04)) {
      this.#clients.idleUntilMs = this.#world.nowMs + chance.between(2, 8) * electionTimeoutMs
    }
  }

  /** Prefers leaders. */
  #pickHost(): Host {
    const { chance } = this.#world
    const leaders = this.#hosts.filter(({ isLeading }) => isLeading)
    return chance.pick(leaders.length > 0 && chance.happens(0.4) ? leaders : this.#hosts)
  }

  #disruptProcess(host: Host): void {
    const world = this.#world
    const forMs = world.drawDurationMs()
    if (!host.isAlive) return
    if (world.strikes('kills', 0.05)) host.crash('kill', forMs)
    else if (world.strikes('power losses', 0.05)) host.crash('power loss', forMs)
    else if (host.isServing && world.strikes('stops', 0.04)) host.stop(forMs)
    else if (host.isServing && world.strikes('pauses', 0.06)) {
      world.note(`${host.name} pauses for ${Math.round(forMs)} ms`)
      host.freezer.freeze(forMs)
      this.#network.holdFramesFor(host.name, forMs)
      this.#clients.readOnWaking?.(host)
    } else if (host.isServing && world.strikes('reopened groups', 0.05)) {
      host.reopen?.(world.chance.pick(world.groups), forMs)
    } else if (world.strikes('crashes of all nodes', 0.02)) {
      for (const one of this.#hosts) one.crash('power loss', world.chance.between(1, 300))
    }
  }

  #disruptDisk(host: Host): void {
    const world = this.#world
    const forMs = world.drawDurationMs()
    if (world.strikes('full disks', 0.04)) {
      world.note(`${host.name} has a full disk for ${Math.round(forMs)} ms`)
      host.disk.fullUntilMs = world.nowMs + forMs
    } else if (world.strikes('slow disks', 0.05)) {
      world.note(`${host.name} has a slow disk for ${Math.round(forMs)} ms`)
      host.disk.slowUntilMs = world.nowMs + forMs
    } else if (world.strikes('failed flushes', 0.03)) host.disk.failsNextFlush = true
    const unreliable = this.#hosts.find(({ name }) => name === world.unreliable)
    if (unreliable === undefined || !this.mayLoseData) return
    if (world.strikes('emptied folders', 0.025)) unreliable.emptyFolder(world.chance.happens(0.6))
    else if (world.strikes('flipped bits', 0.04)) {
      world.note(`${unreliable.name} gets a flipped bit in ${unreliable.disk.flipBit()}`)
      if (world.chance.happens(0.7)) unreliable.crash('kill', forMs)
    }
  }

  #disruptClock({ name, time }: Host): void {
    const world = this.#world
    if (world.strikes('clock drifts', 0.3)) {
      const rate = world.chance.pick(
        world.hasLeaseReads ? [slowRate, 1, fastRate] : [0.4, 0.8, 1, 1.3, 3],
      )
      world.note(`${name} has a clock at the rate ${rate}`)
      time.change(rate)
    } else if (!world.hasLeaseReads && world.strikes('clock jumps', 0.08)) {
      const jumpMs = world.drawDurationMs()
      world.note(`${name} has a clock that jumps by ${Math.round(jumpMs)} ms`)
      time.change(1, jumpMs)
    }
  }

  #disruptNetwork({ name, time }: Host): void {
    const [world, network] = [this.#world, this.#network]
    const forMs = world.drawDurationMs()
    const others = world.names.filter((one) => one !== name)
    const peer = world.chance.pick(others)
    if (world.strikes('partitions', 0.07)) {
      const side = [name, ...others.filter((one) => one !== peer && world.chance.happens(0.25))]
      // In a partial partition, some nodes still reach both sides.
      const rest = others.filter((one) => !side.includes(one))
      const cutOff = world.chance.happens(0.25) ? [peer] : rest
      network.cut(side, cutOff, forMs)
      network.cut(cutOff, side, forMs)
      // A leader with a slow clock notices the partition late.
      if (world.strikes('clock drifts', 0.5)) time.change(world.hasLeaseReads ? slowRate : 0.2)
    } else if (world.strikes('one-way cuts', 0.06)) {
      const peers = world.chance.happens(0.5) ? others : [peer]
      if (world.chance.happens(0.5)) network.cut([name], peers, forMs)
      else network.cut(peers, [name], forMs)
    } else if (world.strikes('slow links', 0.08)) network.slowDown(name, forMs)
    else if (world.strikes('broken connections', 0.15)) network.breakConnection(name, peer)
  }
}
