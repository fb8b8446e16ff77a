/** The connection of a client to one node. It keeps the order of requests and of responses. */
import { allRights } from '../../src/core/roster.ts'
import { ClientSession } from '../../src/partitions/client-session.ts'
import { createAnswerer } from '../../src/server/listener.ts'
import type { Cluster } from './cluster.ts'
import type { Leader } from './leader.ts'
import { unconfirmed } from './network.ts'
import type { Node } from './node.ts'
import type { World } from './world.ts'

interface Visit {
  answer(name: string, request: unknown): Promise<unknown>
  leave(): void
}

export class Connection {
  isOpen = true
  readonly hasSession: boolean
  readonly #world: World
  readonly #node: Node
  readonly #visit: Visit
  readonly #latencyMs: number
  readonly #rejects = new Set<(error: Error) => void>()

  /** @param main the leader of partition 0 on this node, if there are no other partitions. */
  constructor(world: World, cluster: Cluster, node: Node, worker: string, main?: Leader) {
    this.#world = world
    this.#node = node
    this.#latencyMs = world.chance.pick([0.5, 2, 20])
    this.hasSession = main === undefined
    node.onDeath.add(this.close)
    world.count('connections')
    if (main === undefined) {
      this.#visit = new ClientSession({
        session: { id: String(world.counts['connections']), worker, caller: undefined },
        clock: world.createClock(() => node.isAlive, node.clockOffsetMs),
        random: world.chance.random,
        call: cluster.network.connect(node, () => node.isAlive),
        readMap: () => node.map!,
      })
      return
    }
    const answerer = createAnswerer(main.scheduler, worker, allRights)
    this.#visit = {
      answer: async (name, request) => answerer[name as 'poll'](request as never),
      leave: () => main.scheduler.leave(worker),
    }
    main.onDeath.add(this.close)
    cluster.onPartitioned.add(this.close)
  }

  send(name: string, request: unknown): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const travel = (arrive: () => void): void =>
        void this.#world.queue.after(this.#latencyMs, () => this.isOpen && arrive())
      const respond = (settle: () => void): void =>
        travel(() => this.#rejects.delete(reject) && settle())
      this.#rejects.add(reject)
      travel(() => {
        this.#visit.answer(name, request).then(
          (response) => respond(() => resolve(response)),
          (error: Error) => respond(() => reject(error)),
        )
      })
    })
  }

  readonly close = (): void => {
    if (!this.isOpen) return
    this.isOpen = false
    if (this.#node.isAlive) this.#visit.leave()
    for (const reject of this.#rejects) reject(unconfirmed)
  }
}
