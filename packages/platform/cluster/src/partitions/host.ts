/**
 * Runs this node's replicas of the partitions, and carries calls to their leaders. Partition 0 is
 * the main journal. Its leader plans the others, and each of them has a leader and one standby.
 *
 *     move:   the target starts as a standby ─► the leader stops and resigns ─► the target claims
 */
import type { AppContext, ClusterNode, Module } from '@settee/boot/internal'
import {
  isSetteeError,
  messageOf,
  runWithContext,
  type Meter,
  type Timer,
} from '@settee/kit/internal'
import type { Assignment } from '../core/balance.ts'
import { LoadPlanner } from '../core/load-planner.ts'
import { clusterError } from '../errors.ts'
import { explainsJournal } from '../server/database/causes.ts'
import type { Node } from '../server/node.ts'
import { roundsPerLease } from '../server/peers.ts'
import { findAcceptedLoss, nameLossFlag } from './accepted-loss.ts'
import { Directory, type NodeReport, type ReplicaReport } from './directory.ts'
import { LoadMeter } from './load-meter.ts'
import { NodeCalls } from './node-calls.ts'
import { PartitionReplica } from './replica.ts'

export interface HostOptions {
  readonly ctx: AppContext
  readonly modules: readonly Module[]
  readonly urlOf: (partition: number) => string
  /** The value of `--partition.accept-loss`. */
  readonly acceptedLosses: string
  readonly meter: Meter
  /** With this, the number of leading nodes follows the load; see `LoadPlanner`. */
  readonly consolidateAfterMs?: number | undefined
  /** The number of partitions, as the main journal stores it. */
  readonly readCount: () => number
  readonly readClientAddress: () => string
  readonly isDrained: () => boolean
  readonly setDrained: (isDrained: boolean) => void
  /** Whether the modules of partition 0 serve requests on this node. */
  readonly leadsMain: () => boolean
  /** Returns why the replica's journal is not the one that belongs to its partition. */
  readonly findMismatch: (partition: number, replica: PartitionReplica) => string | undefined
  /** Whether the replica has read enough to know that it has the right journal. */
  readonly isVerified: (partition: number, replica: PartitionReplica) => boolean
  /** Serves a call to a partition that this node leads. */
  readonly serve: (partition: number, request: never) => unknown
}

type Message =
  | { readonly report: NodeReport }
  | { readonly isDrained: boolean }
  | { readonly partition: number; readonly request: unknown }

interface Failure {
  readonly message: string
  readonly atMs: number
}

const retryMs = 1000
/** A node reports a failure until a replica works. If the plan has none for it, it tries this often. */
const probeMs = 5000
/** A node that others cannot reach gives up its partitions after this many lease periods. */
const isolatedLeases = 3
const maxLeaderWaitMs = 1000
const maxProblemLength = 500
const loadSampleMs = 1000

export class PartitionHost {
  readonly directory: Directory
  readonly replicas = new Map<number, PartitionReplica>()
  /** The newest plan that this node has seen. */
  plan: readonly Assignment[] = []
  readonly #options: HostOptions
  readonly #node: Node
  readonly #calls: NodeCalls
  readonly #planner: LoadPlanner | undefined
  readonly #loadMeter = new LoadMeter()
  readonly #failures = new Map<number, Failure>()
  readonly #listeners = new Set<() => void>()
  readonly #leaderWaits = new Map<number, Promise<void>>()
  readonly #unsubscribe: (() => void)[]
  #sentReport = ''
  #rounds = 0
  #isolatedRounds = 0
  #timer: Timer | undefined
  #loadTimer: Timer
  #isUpdateScheduled = false
  #isStopping = false

  constructor(options: HostOptions) {
    const { ctx, consolidateAfterMs } = options
    const node = ctx.cluster as Node
    this.#options = options
    this.#node = node
    this.directory = new Directory(node)
    if (consolidateAfterMs !== undefined) this.#planner = new LoadPlanner(consolidateAfterMs)
    this.#loadTimer = ctx.clock.after(loadSampleMs, this.#sampleLoad)
    this.#calls = new NodeCalls(node, ctx.log, (message: Message, from) =>
      this.#onMessage(message, from),
    )
    this.#unsubscribe = [
      node.onChange(() => {
        this.#calls.closeUnreachable()
        this.#sentReport = ''
        this.update()
      }),
      node.onPeerClosed(({ id }) => {
        for (const replica of this.replicas.values()) replica.suspect(id)
      }),
    ]
    this.#runRound()
  }

  /** Leaders resign, so that their standbys take over at once. */
  async stop(): Promise<void> {
    this.#isStopping = true
    this.#timer?.cancel()
    this.#loadTimer.cancel()
    const stops = Array.from(this.replicas.values(), (replica) => replica.stop())
    this.#announce()
    await Promise.all(stops)
    this.replicas.clear()
    this.#sentReport = ''
    this.#announce()
    for (const unsubscribe of this.#unsubscribe) unsubscribe()
  }

  /** Calls `listener` when leaders may have changed. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  leads(partition: number): boolean {
    if (partition === 0) return this.#options.leadsMain()
    return this.replicas.get(partition)?.phase === 'leading'
  }

  /** Whether an incident of the partition's database names the cause of the partition's problems. */
  hasDatabaseCause(partition: number): boolean {
    return explainsJournal(this.#node.databaseCauses, partition)
  }

  /**
   * Calls the leader of a partition. If that is another node, the request and the response are
   * copied as JSON. Rejects like `NodeCalls.call`.
   */
  call(partition: number, request: unknown): Promise<unknown> {
    if (this.#leaderWaits.has(partition) || !this.#hasLeader(partition))
      return this.#waitForLeader(partition).then(() => this.#send(partition, request))
    // Each request of an application passes here, and `async` would add three microtasks to it.
    try {
      return Promise.resolve(this.#send(partition, request))
    } catch (error) {
      return Promise.reject(error)
    }
  }

  async setDrained(node: ClusterNode, isDrained: boolean): Promise<void> {
    if (node.id === this.#node.self.id) this.#onMessage({ isDrained }, node)
    else await this.#calls.call(node, { isDrained })
  }

  /** Reviews the plan and the replicas at the end of this turn. */
  update(): void {
    if (this.#isUpdateScheduled) return
    this.#isUpdateScheduled = true
    runWithContext({}, () => queueMicrotask(() => this.#update()))
  }

  #send(partition: number, request: unknown): unknown {
    if (this.leads(partition)) return this.#options.serve(partition, request as never)
    if (!this.#hasLeader(partition)) {
      const message = `partition ${partition} has no leader that this node can reach`
      throw clusterError('SETTEE_CLUSTER_NODE_AWAY', message)
    }
    return this.#calls.call(this.directory.leaders[partition]!, { partition, request })
  }

  #hasLeader(partition: number): boolean {
    const leader = this.directory.leaders[partition]
    return this.leads(partition) || (leader !== undefined && leader.id !== this.#node.self.id)
  }

  /** All calls share one wait, so that they keep their order. */
  #waitForLeader(partition: number): Promise<void> {
    if (this.#leaderWaits.has(partition)) return this.#leaderWaits.get(partition)!
    const { promise, resolve } = Promise.withResolvers<void>()
    const end = (): void => {
      timer.cancel()
      unsubscribe()
      this.#leaderWaits.delete(partition)
      resolve()
    }
    const timer = this.#options.ctx.clock.after(this.#isStopping ? 0 : maxLeaderWaitMs, end)
    const unsubscribe = this.onChange(
      () => (this.#isStopping || this.#hasLeader(partition)) && end(),
    )
    this.#leaderWaits.set(partition, promise)
    return promise
  }

  #onMessage(message: Message, from: ClusterNode): unknown {
    if ('partition' in message) return this.#serve(message.partition, message.request)
    if ('report' in message) this.#onReport(from, message.report)
    else this.#options.setDrained(message.isDrained)
    return this.update()
  }

  #serve(partition: number, request: unknown): unknown {
    if (this.leads(partition)) return this.#options.serve(partition, request as never)
    const message = `the node at ${this.#node.self.address} no longer leads partition ${partition}`
    throw clusterError('SETTEE_CLUSTER_NODE_AWAY', message)
  }

  #onReport({ id }: ClusterNode, report: NodeReport): void {
    // The node may have been unable to take this node's last report.
    if (!this.directory.nodes.some((one) => one.id === id)) this.#sentReport = ''
    this.directory.set(id, report)
    // A leader may have resigned.
    for (const [partition, replica] of this.replicas)
      if (this.directory.leaders[partition] === undefined) replica.journals.wake()
  }

  readonly #runRound = (): void => {
    const node = this.#node
    this.#timer = this.#options.ctx.clock.after(
      node.settings.lease / roundsPerLease,
      this.#runRound,
    )
    if (++this.#rounds % roundsPerLease === 0) this.#sentReport = ''
    // Without this, a node that reaches the database but no other node would keep its leases.
    const isIsolated =
      node.epoch === 0 &&
      node.leader !== undefined &&
      node.journals.databaseProblem === undefined &&
      this.directory.plan === undefined
    this.#isolatedRounds = isIsolated ? this.#isolatedRounds + 1 : 0
    this.update()
  }

  readonly #sampleLoad = (): void => {
    this.#loadTimer = this.#options.ctx.clock.after(loadSampleMs, this.#sampleLoad)
    this.#loadMeter.sample()
    if (this.#planner !== undefined) this.update()
  }

  #update(): void {
    this.#isUpdateScheduled = false
    if (this.#isStopping) return
    const count = this.#options.readCount()
    this.directory.set(this.#node.self.id, this.#buildReport())
    if (this.#node.epoch > 0) this.plan = this.#computePlan(count)
    else if (this.#isolatedRounds > isolatedLeases * roundsPerLease) this.plan = []
    else this.plan = this.directory.plan ?? this.plan
    for (let partition = 1; partition < count; partition++) this.#review(partition)
    this.#announce()
  }

  #computePlan(count: number): Assignment[] {
    const { clock, log } = this.#options.ctx
    const plan = this.directory.computePlan(count, this.plan, this.#planner, clock.monotonic())
    const [before, after] = [countLeadingNodes(this.plan), countLeadingNodes(plan)]
    if (this.#planner !== undefined && before > 0 && after !== before)
      log.info(`the number of nodes that lead partitions changes from ${before} to ${after}`)
    return plan
  }

  #review(partition: number): void {
    const { id } = this.#node.self
    const replica = this.replicas.get(partition)
    const { leader, standby } = this.plan[partition] ?? {}
    const isWanted = leader === id || standby === id
    if (replica === undefined) return this.#startIfDue(partition, isWanted)
    if (replica.phase === 'stopped') return
    const mismatch = this.#options.findMismatch(partition, replica)
    if (mismatch !== undefined) return this.#end(partition, replica, new Error(mismatch))
    if (this.#isUsable(partition, replica)) this.#failures.delete(partition)
    const mustStop =
      replica.phase === 'leading' && leader !== undefined
        ? this.#shouldYield(partition)
        : !isWanted && replica.journals.epoch === 0 && !this.#failures.has(partition)
    if (mustStop || (leader === undefined && replica.phase === 'leading'))
      this.#end(partition, replica)
  }

  #isUsable(partition: number, replica: PartitionReplica): boolean {
    return replica.phase !== 'joining' && this.#options.isVerified(partition, replica)
  }

  #startIfDue(partition: number, isWanted: boolean): void {
    const failure = this.#failures.get(partition)
    const dueMs = failure && failure.atMs + (isWanted ? retryMs : probeMs)
    const isDue = dueMs === undefined ? isWanted : this.#options.ctx.clock.monotonic() >= dueMs
    if (!isDue) return
    try {
      this.#start(partition)
    } catch (error) {
      this.#noteFailure(partition, error)
    }
  }

  /** Whether the planned leader is another node, and could take over now. */
  #shouldYield(partition: number): boolean {
    const leader = this.plan[partition]?.leader ?? ''
    const report = this.directory.replicaOf(leader, partition)
    return leader !== this.#node.self.id && report?.isStandby === true && report.problem === ''
  }

  #start(partition: number): void {
    const { ctx, modules, urlOf, meter } = this.#options
    const replica: PartitionReplica = new PartitionReplica({
      ctx,
      node: this.#node,
      partition,
      place: this.#node.databases.locate(urlOf(partition)),
      acceptedLoss: findAcceptedLoss(this.#options.acceptedLosses, partition),
      modules,
      meter,
      shouldYield: () => this.#shouldYield(partition),
      onLead: () => {
        const mismatch = this.#options.findMismatch(partition, replica)
        if (mismatch !== undefined) return this.#end(partition, replica, new Error(mismatch))
        ctx.log.info(`this node leads partition ${partition}, in epoch ${replica.journals.epoch}`)
        this.update()
      },
      onEnded: (error) => this.#end(partition, replica, nameLossFlag(error, partition)),
    })
    this.replicas.set(partition, replica)
    replica.start(() => this.update())
  }

  /** A replica that fails is started again. The node and its other partitions go on. */
  #end(partition: number, replica: PartitionReplica, error?: unknown): void {
    if (replica.phase === 'stopped') return
    if (isSetteeError(error, 'SETTEE_CLUSTER_OUTDATED'))
      this.#options.ctx.log.warn(`partition ${partition}: ${error.message}`)
    else if (error !== undefined) this.#noteFailure(partition, error)
    void replica.stop().then(() => {
      this.replicas.delete(partition)
      this.#sentReport = ''
      this.update()
    })
    this.update()
  }

  #noteFailure(partition: number, error: unknown): void {
    const { clock, log } = this.#options.ctx
    const message = messageOf(error).slice(0, maxProblemLength)
    // The error that ends the node must be the last line of its log.
    const isNodeEnding = this.#node.journals.state === 'closed'
    if (!isNodeEnding && message !== this.#failures.get(partition)?.message)
      log.error(`this node cannot run partition ${partition}: ${message}`)
    this.#failures.set(partition, { message, atMs: clock.monotonic() })
  }

  #buildReport(): NodeReport {
    const { isDrained, leadsMain, readClientAddress } = this.#options
    const { epoch, fitness } = this.#node
    const replicas: ReplicaReport[] = []
    if (leadsMain()) replicas.push({ partition: 0, epoch, isStandby: false, problem: '' })
    for (const partition of new Set([...this.replicas.keys(), ...this.#failures.keys()])) {
      const replica = this.replicas.get(partition)
      const { phase, journals } = replica ?? {}
      replicas.push({
        partition,
        epoch: phase === 'leading' ? journals!.epoch : 0,
        isStandby: phase === 'following' && this.#isUsable(partition, replica!),
        problem: journals?.databaseProblem ?? this.#failures.get(partition)?.message ?? '',
      })
    }
    return {
      isDrained: isDrained(),
      isEligible: !this.#isStopping && !isDrained() && fitness.unfitSince === undefined,
      clientAddress: readClientAddress(),
      replicas,
      load: this.#loadMeter.load,
      plan: epoch > 0 && this.plan.length > 0 ? this.plan : undefined,
    }
  }

  #announce(): void {
    const report = this.#buildReport()
    const json = JSON.stringify(report)
    this.directory.set(this.#node.self.id, report)
    for (const listener of this.#listeners) listener()
    if (json === this.#sentReport) return
    this.#sentReport = json
    // The next round repeats a report that is lost.
    for (const peer of this.#node.peers)
      if (peer.isReachable) this.#calls.call(peer, { report }).catch(() => {})
  }
}

function countLeadingNodes(plan: readonly Assignment[]): number {
  return new Set(plan.map(({ leader }) => leader)).size
}
