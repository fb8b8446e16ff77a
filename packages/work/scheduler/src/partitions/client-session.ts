/** One connection of a client to a node. The node passes each request to the right partition. */
import type { Clock, Random } from '@settee/kit/internal'
import { RequestRouter, type Send } from '../client/partitions/request-router.ts'
import { badOption } from '../errors.ts'
import { maxPartitions, partitionOfToken } from '../protocol/partition-map.ts'
import type { PartitionMap } from '../protocol/partition-map.ts'
import type { ShareApi } from '../protocol/partitions.ts'
import type { WorkerApi } from '../protocol/worker-api.ts'
import type { WorkerSession } from '../server/partitioning.ts'
import type { CallPartition, Session } from './services.ts'

export interface SessionOptions {
  readonly session: Session
  readonly clock: Clock
  readonly random: Random
  readonly call: CallPartition
  readonly readMap: () => PartitionMap
}

export class ClientSession implements WorkerSession {
  readonly api = {
    join: async (profile) => this.answer('join', profile),
    poll: async (held) => this.answer('poll', held),
    report: async (report) => this.answer('report', report),
  } as WorkerApi
  readonly #options: SessionOptions
  readonly #router: RequestRouter
  /** The partitions that this connection has joined or polled. */
  readonly #shares = new Set<number>()

  constructor(options: SessionOptions) {
    this.#options = options
    const shares = {
      join: (request) => this.#sendShare('joinShare', request),
      poll: (request) => this.#sendShare('pollShare', request),
    } as ShareApi
    this.#router = new RequestRouter({ ...options, shares })
  }

  /** Throws or rejects. It is not `async`, because each request of the client passes here. */
  answer(name: string, request: unknown): Promise<unknown> {
    if (name === 'time') return Promise.resolve(Math.floor(this.#options.clock.now()))
    if (name !== 'joinShare' && name !== 'pollShare')
      return this.#router.route(name, request, this.#send)
    // The client now polls each partition itself.
    this.#router.forgetWorker()
    return this.#sendShare(name, request as { partition: number })
  }

  partitionOf(token: number): number {
    return partitionOfToken(this.#options.readMap(), token)
  }

  holds(token: number): Promise<boolean> {
    const { call, session } = this.#options
    return call(this.partitionOf(token), 'holdsRun', { worker: session.worker, token })
  }

  detach(): void {
    this.#router.forgetWorker()
  }

  /** A partition that is not told declares the worker dead after its timeout. */
  leave(): void {
    const { call, session } = this.#options
    this.#router.forgetWorker()
    for (const partition of this.#shares) call(partition, 'leave', session).catch(() => {})
  }

  readonly #send: Send = (partition, name, request) => {
    const { call, session } = this.#options
    return call(partition, 'client', { session, name, request, hops: 0 })
  }

  #sendShare<Request extends { readonly partition: number }>(
    name: string,
    request: Request,
  ): Promise<unknown> {
    const { partition } = request
    if (partition >= maxPartitions) throw badOption(`there is no partition ${partition}`)
    this.#shares.add(partition)
    return this.#send(partition, name, request)
  }
}
