/** The store that a client belongs to: its id, its history, and the addresses of its nodes. */
import { findReleaseRefusal, type SetteeError } from '@settee/kit/internal'
import { kvError } from '../errors.ts'
import type { NodeDescription, StoreIdentity } from '../protocol/node-description.ts'
import type { KvPosition } from '../types.ts'

/** @format The fields of a position besides its ranges. Those of release 0.2.0 have neither. */
interface Stamp {
  /** The first 48 bits of the store's id. It is a number, like all values of a position. */
  readonly store?: number
  readonly history?: number
}

export class KnownStore {
  /** Undefined until a node has stated it. A later history replaces the object. */
  identity: StoreIdentity | undefined
  /** The addresses of the URL, and those that nodes have named. */
  addresses: string[]
  /** The addresses of the URL at which a node of another store has answered. */
  readonly strangers: Map<string, NodeDescription> = new Map()
  readonly #seeds: readonly string[]
  /** The addresses of the members, and of the nodes that have been accepted. */
  readonly #confirmed = new Set<string>()

  constructor(seeds: readonly string[]) {
    this.#seeds = seeds
    this.addresses = [...seeds]
  }

  learn(address: string): void {
    if (!this.addresses.includes(address)) this.addresses.push(address)
  }

  isConfirmed(address: string): boolean {
    return this.#confirmed.has(address)
  }

  /** Adopts what the node knows, or returns why the client must not use it. */
  accept(address: string, node: NodeDescription): SetteeError | undefined {
    const refusal = this.#check(address, node)
    if (refusal !== undefined) return refusal
    if (node.identity.clusterId !== this.identity?.clusterId) {
      this.identity = node.identity
    }
    // The URL's addresses stay, because the nodes of a restored store may return there.
    if (node.isLeader) this.addresses = [...this.#seeds]
    this.#confirmed.add(address)
    for (const member of node.members) {
      this.#confirmed.add(member.address)
      this.learn(member.address)
    }
    return undefined
  }

  /** The fields that tie a new position to this history. */
  get stamp(): Stamp {
    if (this.identity === undefined) return {}
    const { storeId, history } = this.identity
    return { store: Number.parseInt(storeId.slice(0, 12), 16), history }
  }

  /** @throws SETTEE_KV_REVISION_GONE if the position is from another store or an ended history. */
  checkPosition(noun: string, position: KvPosition): void {
    const { store, history = 0 } = position as Stamp
    const own = this.stamp
    if (store === undefined || own.store === undefined) return
    if (store === own.store && history === own.history) return
    const origin =
      store === own.store
        ? `history ${history} of the store, which is at history ${own.history} after a recovery or restore`
        : `another store than ${this.identity!.storeId}`
    throw kvError(
      'SETTEE_KV_REVISION_GONE',
      `the ${noun} comes from ${origin}; scan the keys again`,
    )
  }

  #check(address: string, node: NodeDescription): SetteeError | undefined {
    const [own, found] = [this.identity, node.identity]
    // Every node since 0.3.0 states its store.
    if (found === undefined) return wrongStore(findReleaseRefusal(address, '0.2.0')!)
    if (own === undefined) return undefined
    if (found.storeId === own.storeId) {
      if (found.clusterId === own.clusterId || found.history > own.history) return undefined
      return wrongStore(
        `${address} serves history ${found.history} of the store, which has ended; this client ` +
          `knows history ${own.history}. Stop that node`,
      )
    }
    if (this.#seeds.includes(address)) this.strangers.set(address, node)
    return wrongStore(
      `${address} belongs to the store ${found.storeId}, and this client to ${own.storeId}; ` +
        'to change the store, connect again',
    )
  }
}

export function wrongStore(message: string): SetteeError {
  return kvError('SETTEE_KV_WRONG_STORE', message)
}
