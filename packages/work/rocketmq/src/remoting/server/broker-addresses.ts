/**
 * The address under which a client sees the broker. It is the one that the client has reached, because
 * every node of a cluster forwards this port to the leader.
 */
import { lookup } from 'node:dns/promises'
import { parseAddress } from '@settee/wire/internal'
import { hostOf, type Host } from '../protocol/stored-message.ts'
import type { Client } from './client.ts'
import type { ServerContext } from './server-context.ts'

const maxQuerierCount = 1000

export class BrokerAddresses {
  readonly #config: ServerContext['config']
  /** By IP address, the connection that has last queried a message. */
  readonly #queriers = new Map<string, Client>()

  constructor({ config }: ServerContext) {
    this.#config = config
  }

  forRoute({ origin }: Client): string {
    return this.#config.advertise || origin.entry.replace(/^\[::ffff:([\d.]+)\]/, '$1')
  }

  /**
   * `mqadmin` reports a message as consumed only if its store host is the broker's address in the
   * cluster, and it may ask two nodes for these. So it is told the node that has shown it the message.
   */
  forCluster(client: Client): string {
    const querier = this.#queriers.get(client.origin.remoteAddress)
    return this.forRoute(querier?.isOpen ? querier : client)
  }

  /** The store host of a message that `client` has queried. */
  async storeHostFor(client: Client): Promise<Host> {
    if (this.#queriers.size >= maxQuerierCount) this.#queriers.clear()
    this.#queriers.set(client.origin.remoteAddress, client)
    const address = parseAddress(this.forRoute(client))
    const ip = address && (await lookup(address.host, 4).catch(() => undefined))
    return ip ? hostOf(`${ip.address}:${address.port}`) : client.storeHost
  }
}
