/** The memory network with faults that end by themselves, and transports that end with a process. */
import type { Freezer } from '../freezer.ts'
import { SimulatedProcess } from '../simulated-process.ts'
import type { Message } from '@settee/raft/core'
import { createMemoryNetwork, type MemoryNetwork } from '@settee/raft/testing'
import { dialsOf, type Dial } from '@settee/raft/internal'
import type { Transport, TransportOwner } from '@settee/raft/internal'
import type { DriftingClock } from './drifting-clock.ts'
import { electionTimeoutMs, type World } from './world.ts'

export function addressOf(name: string): string {
  return `${name}.invalid:7400`
}

/** What the network needs of a host. */
interface ConnectedHost {
  readonly name: string
  readonly freezer: Freezer
  readonly time: DriftingClock
  mayCrash(share: number): void
}

/** Sees each message of a group. */
type Auditors = ReadonlyMap<string, { onSent(message: Message): void }>

interface LinkFault {
  readonly from: readonly string[]
  readonly to: readonly string[]
  /** Undefined for a cut. */
  readonly maxDelayMs?: number
}

export class Network {
  readonly #world: World
  readonly #auditors: Auditors
  readonly #names: readonly string[]
  readonly #memory: MemoryNetwork
  readonly #usualDelayMs: number
  readonly #faults = new Set<LinkFault>()
  /** The transport of each running process. */
  readonly #transports = new Map<string, Transport>()

  constructor(world: World, auditors: Auditors = new Map()) {
    const { clock } = new SimulatedProcess('network', world.queue)
    this.#world = world
    this.#auditors = auditors
    this.#names = [...world.names, ...world.clientNames]
    this.#memory = createMemoryNetwork({ clock, random: world.chance.random })
    this.#usualDelayMs = world.chance.pick([1, 5, 20])
    this.#applyFaults()
  }

  cut(from: readonly string[], to: readonly string[], forMs: number): void {
    this.#world.note(`${from.join()} cannot reach ${to.join()} for ${Math.round(forMs)} ms`)
    this.#addFault({ from, to }, forMs)
  }

  slowDown(name: string, forMs: number): void {
    const { names, chance } = this.#world
    const maxDelayMs = chance.pick([0.2, 0.6, 2]) * electionTimeoutMs
    this.#world.note(`${name} has delays of up to ${maxDelayMs} ms for ${Math.round(forMs)} ms`)
    this.#addFault({ from: [name], to: names, maxDelayMs }, forMs)
    this.#addFault({ from: names, to: [name], maxDelayMs }, forMs)
  }

  breakConnection(name: string, peer: string): void {
    this.#world.note(`${name} loses its connection with ${peer}`)
    this.#memory.disconnect(addressOf(name), addressOf(peer))
  }

  /** The frames for a paused process wait, as they would in its sockets. */
  holdFramesFor(name: string, forMs: number): void {
    this.#addFault({ from: this.#names, to: [name] }, forMs)
  }

  /** @param silentMs a machine without power resets no connection until it has restarted. */
  disconnect(name: string, silentMs: number): void {
    const [names, { chance }] = [this.#names, this.#world]
    const transport = this.#transports.get(name)
    this.#transports.delete(name)
    if (silentMs > 0) {
      this.#addFault({ from: names, to: [name] }, silentMs)
      this.#addFault({ from: [name], to: names }, silentMs)
    } else if (chance.happens(0.5)) this.#memory.disconnect(addressOf(name))
    if (transport !== undefined) this.#world.spawn(transport.close())
  }

  /** Opens connections from a machine that has no node. */
  dialFrom(name: string): Dial {
    return dialsOf.get(this.#memory)!(addressOf(name))
  }

  /** The real transport, which reaches the node only while the host's current process runs. */
  connect(host: ConnectedHost): Transport {
    const { name, freezer, time } = host
    const inner = this.#memory.createTransport({
      address: addressOf(name),
      silenceMs: electionTimeoutMs,
      keepaliveMs: electionTimeoutMs / 3,
      clock: time.clock,
    })
    this.#transports.set(name, inner)
    const isRunning = (): boolean => this.#transports.get(name) === inner
    const inProcess =
      <Args extends unknown[]>(run: (...args: Args) => void) =>
      (...args: Args): void => {
        if (isRunning()) freezer.whenAwake(() => run(...args))
      }
    const wrap = (owner: TransportOwner): TransportOwner => ({
      get greeting() {
        return owner.greeting
      },
      onMessage: inProcess(owner.onMessage.bind(owner)),
      onRequest: inProcess(owner.onRequest.bind(owner)),
      onPeerUp: inProcess(owner.onPeerUp.bind(owner)),
      onPeerDown: inProcess(owner.onPeerDown.bind(owner)),
      onRefused: inProcess(owner.onRefused.bind(owner)),
    })
    return {
      start: (owner) => (isRunning() ? inner.start(wrap(owner)) : new Promise(() => {})),
      setPeers: (peers) => inner.setPeers(peers),
      send: (group, message) => {
        if (!isRunning()) return
        this.#onSent(host, group, message)
        inner.send(group, message)
      },
      request: (to, request, timeoutMs, done) =>
        inner.request(to, request, timeoutMs, inProcess(done)),
      ask: (address, request, timeoutMs) =>
        new Promise((resolve, reject) => {
          inner.ask(address, request, timeoutMs).then(inProcess(resolve), inProcess(reject))
        }),
      serve: (service, accept) =>
        inner.serve(service, (connection) => {
          const handler = accept(connection)
          const onFrame = inProcess(handler.onFrame.bind(handler))
          return { onFrame, onClose: inProcess(handler.onClose.bind(handler)) }
        }),
      close: () => inner.close(),
    }
  }

  #onSent(host: ConnectedHost, group: string, message: Message): void {
    const { body } = message
    const world = this.#world
    this.#auditors.get(group)?.onSent(message)
    // The old leader does not learn that its transfer has succeeded.
    if (body.type === 'timeoutNow' && world.strikes('one-way cuts', 0.4)) {
      this.cut(world.names, [host.name], world.drawDurationMs())
    }
    if (body.type === 'vote' && body.isGranted && !body.isPreVote) host.mayCrash(0.2)
    else if (body.type === 'timeoutNow' || body.type === 'snapshotOffer') host.mayCrash(0.05)
    else if (body.type === 'appended' || body.type === 'commit') host.mayCrash(0.003)
    else if (body.type === 'heartbeat' && body.isLast) world.count('groups that became idle')
  }

  #addFault(fault: LinkFault, forMs: number): void {
    this.#faults.add(fault)
    this.#applyFaults()
    this.#world.queue.after(forMs, () => {
      this.#faults.delete(fault)
      this.#applyFaults()
    })
  }

  #applyFaults(): void {
    const names = this.#names
    const usual: LinkFault = { from: names, to: names, maxDelayMs: this.#usualDelayMs }
    this.#memory.heal()
    for (const { from, to, maxDelayMs } of [usual, ...this.#faults]) {
      for (const source of from.map(addressOf)) {
        for (const target of to.map(addressOf)) {
          if (maxDelayMs === undefined) this.#memory.cut(source, target)
          else this.#memory.delay(source, target, 0.1, maxDelayMs)
        }
      }
    }
  }
}
