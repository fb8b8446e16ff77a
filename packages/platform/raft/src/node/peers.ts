/** Knows the other nodes: which to connect to, at which address, and which are connected. */
import type { Configuration, Member, MemberId } from '../core/types.ts'
import type { Greeting, Transport } from '../transport/types.ts'
import { nameOf } from './configurations.ts'
import { directoryName } from './directory-state.ts'
import type { NodeSettings } from './options.ts'
import type { Task } from './scheduler.ts'

export class Peers implements Task {
  isQueued = false
  dueMs = Infinity
  /** The newest configuration of each stored group, whether it is open or not. */
  readonly configurations: Map<string, Configuration> = new Map()
  /** The members of the group directory. Their addresses may be older than those in the groups. */
  directoryMembers: readonly Member[] = []
  /** Addresses by id that a node without a leader has found by asking. They take precedence. */
  readonly contacts: Map<MemberId, string> = new Map()
  readonly connected: Set<MemberId> = new Set()
  /** Whether a peer may vote for another leader before this node's lease ends. */
  hasShorterTimeout = false
  /** Why a connection was last refused; empty once another has succeeded. */
  refusal = ''
  readonly #greetings = new Map<MemberId, Greeting>()
  readonly #settings: NodeSettings
  readonly #transport: Transport

  constructor(settings: NodeSettings, transport: Transport) {
    this.#settings = settings
    this.#transport = transport
  }

  setConfiguration(group: string, configuration: Configuration): void {
    if (group === directoryName) this.directoryMembers = configuration.members
    else this.configurations.set(group, configuration)
  }

  onUp(peer: Greeting): void {
    const { electionTimeoutMs, log } = this.#settings
    const previousMs = this.#greetings.get(peer.id)?.electionTimeoutMs
    if (peer.electionTimeoutMs < electionTimeoutMs && peer.electionTimeoutMs !== previousMs) {
      log.warn(
        `"${nameOf(peer.id)}" has an election timeout of ${peer.electionTimeoutMs} ms, and this ` +
          `node of ${electionTimeoutMs} ms, so this node confirms lease reads with a majority`,
      )
    }
    this.hasShorterTimeout ||= peer.electionTimeoutMs < electionTimeoutMs
    this.refusal = ''
    this.connected.add(peer.id)
    this.#greetings.set(peer.id, peer)
  }

  /** Passes the current addresses to the transport. */
  run(): number {
    const addresses = new Map(this.directoryMembers.map(({ id, address }) => [id, address]))
    for (const { members } of this.configurations.values()) {
      for (const { id, address } of members) addresses.set(id, address)
    }
    this.hasShorterTimeout = false
    for (const [id, { address, electionTimeoutMs }] of this.#greetings) {
      if (addresses.has(id) && this.connected.has(id)) addresses.set(id, address)
      if (!addresses.has(id) && !this.connected.has(id)) this.#greetings.delete(id)
      else this.hasShorterTimeout ||= electionTimeoutMs < this.#settings.electionTimeoutMs
    }
    for (const [id, address] of this.contacts) addresses.set(id, address)
    for (const id of addresses.keys()) {
      if (nameOf(id) === this.#settings.name) addresses.delete(id)
    }
    this.#transport.setPeers(addresses)
    return Infinity
  }
}
