/**
 * The requests of one application. A direct client routes them itself, by a map that may be stale.
 * Any other leaves that to one node, which forwards them.
 */
import { isSetteeError, type Clock } from '@settee/kit'
import { RequestRouter } from '../../src/client/partitions/request-router.ts'
import { partitionOfToken } from '../../src/protocol/partition-map.ts'
import type { PartitionMap } from '../../src/protocol/partition-map.ts'
import type { ShareApi } from '../../src/protocol/partitions.ts'
import type { WorkerApi } from '../../src/protocol/worker-api.ts'
import type { Cluster } from './cluster.ts'
import { Connection } from './connection.ts'
import { notSent } from './network.ts'
import type { Node } from './node.ts'
import { forever, type World } from './world.ts'

/** The response, or the code of a refusal that a retry cannot change. */
export type Answer<Response> = Response | 'SETTEE_JOB_NOT_FOUND' | 'SETTEE_JOB_CONFLICT'

export class Client {
  readonly id: string
  readonly clock: Clock
  isAlive = true
  readonly #world: World
  readonly #cluster: Cluster
  readonly #isDirect: boolean
  readonly #router: RequestRouter
  readonly #connections = new Map<Node, Connection>()
  #first: Connection | undefined
  #map: PartitionMap | undefined
  /** The node that led each partition when the map was read. */
  #routes: (Node | undefined)[] = []

  constructor(world: World, cluster: Cluster, id: string, isDirect: boolean) {
    this.#world = world
    this.#cluster = cluster
    this.id = id
    this.#isDirect = isDirect
    const clock = (this.clock = world.createClock(() => this.isAlive))
    const shares = {
      join: (request) => this.#sendTo(request.partition, 'joinShare', request),
      poll: (request) => this.#sendTo(request.partition, 'pollShare', request),
    } as ShareApi
    const { random } = world.chance
    this.#router = new RequestRouter({ clock, random, shares, readMap: () => this.#map! })
  }

  readonly workerApi: WorkerApi = {
    join: (profile) => this.send('join', profile),
    poll: (held) => this.send('poll', held),
    report: (report) => this.send('report', report),
    partitionOf: (token) => (this.#map === undefined ? 0 : partitionOfToken(this.#map, token)),
  }

  /** Repeats a request until it is answered. Returns undefined if the client was killed. */
  async ask<Response>(name: string, request: unknown): Promise<Answer<Response> | undefined> {
    for (; this.isAlive; await this.#world.pause(400)) {
      try {
        return (await this.#route(name, request)) as Response
      } catch (error) {
        if (!isSetteeError(error)) throw error
        if (/_(?:NOT_FOUND|CONFLICT)$/.test(error.code)) return error.code as Answer<Response>
        if (!/_(?:BUSY|CLOSED|UNCONFIRMED|FULL)$/.test(error.code)) throw error
      }
    }
    return undefined
  }

  readRoutes(): void {
    const cluster = this.#cluster
    const map = cluster.leaderOf(0)?.node.map
    if (!this.#isDirect || map === undefined || this.#first?.hasSession !== true) return
    this.#map = map
    this.#routes = cluster.storages.map((_, partition) => cluster.leaderOf(partition)?.node)
  }

  breakConnection(): void {
    this.#world.chance.pick([this.#first, ...this.#connections.values()])?.close()
  }

  kill(): void {
    this.isAlive = false
    this.disconnect()
  }

  disconnect(): void {
    for (const connection of [this.#first, ...this.#connections.values()]) connection?.close()
  }

  /** Makes one attempt. */
  send<Response>(name: string, request: unknown): Promise<Response> {
    return this.isAlive ? (this.#route(name, request) as Promise<Response>) : forever()
  }

  #route(name: string, request: unknown): Promise<unknown> {
    if (this.#map === undefined) return this.#sendTo(0, name, request)
    return this.#router.route(name, request, this.#sendTo)
  }

  readonly #sendTo = async (partition: number, name: string, request: unknown) => {
    if (!this.isAlive) throw notSent
    const node = this.#routes[partition]
    const isKnown = partition > 0 && node?.isAlive === true && node.map !== undefined
    return (isKnown ? this.#connectTo(node) : this.#connectFirst()).send(name, request)
  }

  #connectTo(node: Node): Connection {
    if (this.#connections.get(node)?.isOpen !== true)
      this.#connections.set(node, new Connection(this.#world, this.#cluster, node, this.id))
    return this.#connections.get(node)!
  }

  #connectFirst(): Connection {
    if (this.#first?.isOpen === true) return this.#first
    const main = this.#cluster.leaderOf(0)
    const isPartitioned = main?.scheduler.state.partition !== undefined
    if (main === undefined || (isPartitioned && main.node.map === undefined)) throw notSent
    const only = isPartitioned ? undefined : main
    return (this.#first = new Connection(this.#world, this.#cluster, main.node, this.id, only))
  }
}
