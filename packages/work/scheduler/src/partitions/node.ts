/** The partitions of one node: those that it leads, its port for clients, and its calls to the others. */
import { randomUUID } from 'node:crypto'
import type { Visit } from '@settee/bolt/internal'
import {
  defineModule,
  type AppContext,
  type Incident,
  type Module,
  type ModuleInstance,
} from '@settee/boot/internal'
import {
  countLosses,
  locateJournals,
  PartitionHost,
  type PartitionReplica,
} from '@settee/cluster/internal/partitions'
import { isSetteeError, type Caller } from '@settee/kit/internal'
import { formatAddress, parseAddress, type Listener } from '@settee/wire/internal'
import { emptyLayout, indexOf, type Layout } from '../core/partitions/layout.ts'
import { jobError } from '../errors.ts'
import { partitionIndexOf, scheduler, schedulerOf } from '../module.ts'
import { partitionsGreeting } from '../protocol/partitions.ts'
import { clientExchanges, createClientListener } from '../server/listener.ts'
import type { PartitionPeers } from '../server/partition-peers.ts'
import type { PartitionProvider } from '../server/partitioning.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { ClientCall, decodeClientJson, encodeClientJson } from './client-json.ts'
import { ClientSession } from './client-session.ts'
import { PartitionIncidents } from './incidents.ts'
import type { MeasurementRelay } from './measurement-relay.ts'
import { measurePartitions } from './node-metrics.ts'
import { Partition } from './partition.ts'
import { RoutesFeed } from './routes.ts'
import type { CallPartition, Services, Session } from './services.ts'
import type { PartitionSettings } from './settings.ts'
import { TrafficRelay } from './traffic-relay.ts'

export interface NodeOptions {
  readonly ctx: AppContext
  readonly config: PartitionSettings
  /** The value of `--journal`. */
  readonly url: string
  /** The modules of each partition, beginning with the scheduler. */
  readonly modules: readonly Module[]
  readonly wantedCount: number
}

interface ServiceCall {
  readonly name: string
  readonly request: unknown
}

/** By the identity of the process, which outlasts the modules of a node that loses the lead. */
const drainedProcesses = new WeakSet<object>()

export class PartitionNode {
  readonly ctx: AppContext
  readonly urlOf: (partition: number) => string
  /** The scheduler of partition 0. Every node has its state, and so the layout. */
  readonly main: Scheduler
  /** The partitions that this node leads. */
  readonly led = new Map<number, Partition>()
  host!: PartitionHost
  wantedCount: number
  /** They outlast the lead, for the requests that are still in progress. */
  readonly #peers = new WeakMap<Scheduler, PartitionPeers>()
  readonly #options: NodeOptions
  readonly #listener: Listener
  readonly #routes: RoutesFeed
  readonly #incidents = new PartitionIncidents(this)
  readonly #meter: MeasurementRelay
  readonly #traffic: TrafficRelay
  #isPartitioned: boolean
  #isListening = false

  constructor(options: NodeOptions) {
    const { ctx, config, url, wantedCount } = options
    this.ctx = ctx
    this.#options = options
    this.wantedCount = wantedCount
    this.urlOf = locateJournals(url, config.journals.reveal())
    this.main = schedulerOf(ctx)
    this.#isPartitioned = this.main.state.partition !== undefined
    this.#meter = measurePartitions(this)
    this.#traffic = new TrafficRelay(this)
    this.#routes = new RoutesFeed(ctx.clock)
    const address = { name: 'partition', host: this.#host, port: config.port }
    this.#listener = createClientListener(ctx, address, (worker, _connection, caller) =>
      this.#createVisit(worker, caller),
    )
  }

  get layout(): Layout {
    return this.main.state.partition?.layout ?? emptyLayout
  }

  get placement(): string {
    return this.#options.config.placement
  }

  get isDrained(): boolean {
    return drainedProcesses.has(this.ctx.identity)
  }

  get listeners(): NonNullable<ModuleInstance['listeners']> {
    const { address, connectionCount } = this.#listener
    return this.#isListening ? [{ address, protocol: 'Bolt v1', connectionCount }] : []
  }

  get #host(): string {
    return String(this.ctx.settings.of(scheduler)['host'])
  }

  async start(): Promise<void> {
    const { ctx, config, modules } = this.#options
    await this.#listen()
    this.host = new PartitionHost({
      ctx,
      modules: [...modules, this.#createPartitionModule()],
      urlOf: this.urlOf,
      meter: this.#meter,
      acceptedLosses: config['accept-loss'],
      consolidateAfterMs: config.placement === 'load' ? config['consolidate-after'] : undefined,
      readCount: () => this.layout.journalIds.length,
      readClientAddress: () => this.#findClientAddress(),
      isDrained: () => this.isDrained,
      setDrained: (isDrained) => void drainedProcesses[isDrained ? 'add' : 'delete'](ctx.identity),
      leadsMain: () => this.led.has(0),
      findMismatch: (partition, replica) => this.#findMismatch(partition, replica),
      isVerified: (partition, replica) => this.#isVerified(partition, replica),
      serve: (partition, call: ServiceCall) => this.#serve(partition, call),
    })
    this.#meter.start()
    this.#traffic.start()
    this.host.onChange(() => this.#review())
    this.#review()
    if (this.main.isRunning) this.startMain()
  }

  async stop(): Promise<void> {
    await this.host.stop()
    this.#meter.stop()
    this.#traffic.stop()
    this.#routes.stop()
    await this.#listener.stop()
  }

  /** Call this when the scheduler of partition 0 has started on this node. */
  startMain(): void {
    this.#lead(0, this.ctx)
    this.#review()
    this.host.update()
  }

  stopMain(): void {
    this.#unlead(0)
  }

  /** It is called in the middle of a command, on followers too. */
  noteLayout(): void {
    this.host.update()
    if (this.#isPartitioned) return
    this.#isPartitioned = true
    // They connect again, and then get the greeting and a session that forwards.
    queueMicrotask(() => this.main.disconnectClients?.())
  }

  /** Returns undefined while there is only one partition. */
  welcome(worker: string, caller: Caller | undefined): Visit | undefined {
    return this.main.state.partition && this.#createVisit(worker, caller)
  }

  peersOf(engine: Scheduler): PartitionPeers | undefined {
    return this.#peers.get(engine)
  }

  connect(client: Omit<Session, 'id'>): ClientSession {
    const { clock, random } = this.ctx
    return new ClientSession({
      session: { id: randomUUID(), ...client },
      clock,
      random,
      call: this.call,
      readMap: () => indexOf(this.layout),
    })
  }

  readonly call = (async (partition: number, name: string, request: unknown): Promise<unknown> => {
    try {
      if (name !== 'client')
        return await this.host.call(partition, { name, request } satisfies ServiceCall)
      const call = new ClientCall(request)
      return call.readResponse(await this.host.call(partition, call))
    } catch (cause) {
      if (isSetteeError(cause, 'SETTEE_CLUSTER_NODE_AWAY'))
        throw jobError('SETTEE_JOB_BUSY', cause.message, { cause })
      if (!isSetteeError(cause, 'SETTEE_CLUSTER_UNCONFIRMED')) throw cause
      throw jobError('SETTEE_JOB_UNCONFIRMED', `partition ${partition}: ${cause.message}`, {
        cause,
      })
    }
  }) as CallPartition

  /** Why partition 0 has failed to send its definitions to a partition. */
  findSyncProblem(partition: number): string | undefined {
    return this.led.get(0)?.manager?.problems[partition]
  }

  listIncidents(): Omit<Incident, 'module'>[] {
    const main = this.led.get(0)
    return main === undefined ? [] : [...this.#incidents.list(), ...main.listIncidents()]
  }

  /** The first growth opens the port on a running node, which must not end because of it. */
  async #listen(): Promise<void> {
    try {
      await this.#listener.start()
      this.#isListening = true
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_WIRE_LISTEN_FAILED')) throw error
      this.ctx.log.error(
        `${error.message}; until this node restarts, the main leader forwards to its partitions`,
      )
    }
  }

  #review(): void {
    const map = indexOf(this.layout)
    const addresses = Array.from({ length: map.count }, (_, partition) =>
      this.host.leads(partition)
        ? ''
        : (this.host.directory.leaders[partition]?.report.clientAddress ?? ''),
    )
    this.#routes.set(map, addresses)
    const manager = this.led.get(0)?.manager
    if (manager === undefined) return
    this.#incidents.note()
    if (manager.wantedCount < this.wantedCount) {
      manager.wantedCount = this.wantedCount
      manager.schedule()
    }
  }

  #serve(index: number, call: ServiceCall): unknown {
    const { name, request } = call
    const led = this.led.get(index)
    if (led === undefined)
      throw jobError('SETTEE_JOB_BUSY', `partition ${index} is changing its leader`)
    const { services } = led
    if (name === 'client' && !(call instanceof ClientCall))
      return Promise.resolve(services.client(decodeClientJson(request) as never)).then(
        encodeClientJson,
      )
    if (Object.hasOwn(services, name)) return services[name as keyof Services](request as never)
    throw jobError(
      'SETTEE_JOB_REFUSED',
      `the leader of partition ${index} does not know the request ${name}`,
    )
  }

  #createVisit(worker: string, caller: Caller | undefined): Visit {
    const session = this.connect({ worker, caller })
    const answers = Object.keys(clientExchanges).map((name) => [
      name,
      (request: unknown) => session.answer(name, request),
    ])
    const answerer = {
      ...Object.fromEntries(answers),
      routes: (stamp: string) => this.#routes.read(stamp),
    }
    return {
      answerer: answerer as Visit['answerer'],
      leave: () => session.leave(),
      greeting: partitionsGreeting,
    }
  }

  /** The last module of each further partition. It starts when the others serve requests. */
  #createPartitionModule(): Module {
    return defineModule({
      name: 'partition',
      summary: 'Connects the scheduler of one journal to the other partitions.',
      create: (context): ModuleInstance & PartitionProvider => {
        const index = partitionIndexOf(context)
        const engine = schedulerOf(context)
        return {
          partitioning: { findPeers: () => this.peersOf(engine) },
          start: async () => this.#lead(index, context),
          stop: async () => this.#unlead(index),
        }
      },
    })
  }

  #lead(index: number, context: AppContext): void {
    const { access } = this.ctx
    const partition = new Partition({
      index,
      scheduler: schedulerOf(context),
      access,
      call: this.call,
      led: this.led,
      lossCount: countLosses(context.cluster!.epoch),
    })
    this.led.set(index, partition)
    this.#peers.set(partition.scheduler, partition.peers)
  }

  #unlead(index: number): void {
    this.led.get(index)?.stop()
    this.led.delete(index)
  }

  #isVerified(index: number, replica: PartitionReplica): boolean {
    const expectedId = this.layout.journalIds[index] ?? ''
    return (
      expectedId === '' || schedulerOf(replica.context).state.partition?.journalId === expectedId
    )
  }

  /** An empty or foreign journal must never be taken for a partition without work. */
  #findMismatch(index: number, replica: PartitionReplica): string | undefined {
    const expectedId = this.layout.journalIds[index] ?? ''
    const { partition } = schedulerOf(replica.context).state
    // A follower may not have read the first record yet.
    if (expectedId === '' || (partition === undefined && replica.phase !== 'leading'))
      return undefined
    if (partition?.journalId === expectedId) return undefined
    const database = replica.context.cluster!.database
    return `${database} does not have the journal of this partition; check --partition.journals`
  }

  #findClientAddress(): string {
    if (!this.#isListening) return ''
    const isWildcard = /^[0:.]+$/.test(this.#host)
    const host = isWildcard ? parseAddress(this.ctx.cluster!.self.address)!.host : this.#host
    return formatAddress(host, this.#listener.port)
  }
}
