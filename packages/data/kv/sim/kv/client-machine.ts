/** A machine with a real client of the store. It can pause, and lose its connections. */
import { isSetteeError } from '@settee/kit'
import { Freezer } from '@settee/sim/freezer'
import { SimulatedProcess } from '@settee/sim/simulated-process'
import { addressOf, type Network } from '@settee/sim/raft/network'
import { connectKvWith } from '../../src/client/client.ts'
import type { KvClient } from '../../src/types.ts'
import { electionTimeoutMs, type KvWorld } from './world.ts'

/** What a call may fail with while faults occur. */
const outageCodes =
  /^SETTEE_(KV_(UNAVAILABLE|OUTCOME_UNKNOWN|WRONG_STORE)|RAFT_(DISK_FULL|UNREACHABLE))$/

export function codeOf(error: unknown): string {
  return isSetteeError(error) ? error.code : ''
}

/** Rethrows an error that no fault explains. */
export function ignoreOutage(error: unknown): undefined {
  if (!outageCodes.test(codeOf(error))) throw error
  return undefined
}

export class ClientMachine {
  readonly name: string
  readonly #world: KvWorld
  readonly #network: Network
  readonly #freezer: Freezer
  #idCount = 0

  constructor(name: string, world: KvWorld, network: Network) {
    this.name = name
    this.#world = world
    this.#network = network
    this.#freezer = new Freezer(new SimulatedProcess(name, world.queue).clock)
  }

  async connect(): Promise<KvClient> {
    const { names, chance } = this.#world
    const url = `raft://${names.map(addressOf).join()}`
    const options = {
      clock: this.#freezer.clock,
      timeoutMs: chance.pick([2, 10]) * electionTimeoutMs,
      attemptTimeoutMs: chance.pick([0.5, 2]) * electionTimeoutMs,
    }
    const ports = {
      dial: this.#network.dialFrom(this.name),
      random: chance.random,
      createId: () => `${this.name}/${++this.#idCount}`,
    }
    for (;;) {
      const client = await connectKvWith(url, options, ports).catch(ignoreOutage)
      if (client !== undefined) return client
      await this.pause(electionTimeoutMs)
    }
  }

  /** Waits a random time of up to `maxMs`, and then until the machine is not paused. */
  pause(maxMs: number): Promise<void> {
    const delayMs = this.#world.chance.between(0, maxMs)
    return new Promise((resolve) => this.#freezer.clock.after(delayMs, resolve))
  }

  disrupt(): void {
    const [world, network, { name }] = [this.#world, this.#network, this]
    const forMs = world.drawDurationMs()
    const nodes = world.chance.happens(0.5) ? world.names : [world.chance.pick(world.names)]
    if (world.strikes('pauses', 0.1)) {
      world.note(`${name} pauses for ${Math.round(forMs)} ms`)
      this.#freezer.freeze(forMs)
      network.holdFramesFor(name, forMs)
    } else if (world.strikes('partitions', 0.1)) {
      network.cut([name], nodes, forMs)
      network.cut(nodes, [name], forMs)
    } else if (world.strikes('one-way cuts', 0.1)) network.cut(nodes, [name], forMs)
    else if (world.strikes('broken connections', 0.3)) network.breakConnection(name, nodes[0]!)
  }
}
