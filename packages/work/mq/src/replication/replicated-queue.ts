/**
 * The queue on a cluster node: starts and stops it with leadership, and reports the status of its
 * replicas.
 */
import path from 'node:path'
import type { AppContext, Incident } from '@settee/boot/internal'
import { journalError, nodeFiles, type Journal } from '@settee/journal/internal'
import type { Timer } from '@settee/kit/internal'
import type { ReplicaView } from '../api.ts'
import { includes } from '../core/in-sync-set.ts'
import { mqError } from '../errors.ts'
import { clusterIdOf, isSingleNode, logAcceptedLoss, mayAbandon } from '../lost-folder.ts'
import { metrics } from '../metrics.ts'
import { pageOf } from '../admin/queue-monitor.ts'
import { defaultBlockBytes } from '../protocol/replication.ts'
import { DiskMonitor } from './disk-monitor.ts'
import { LocalReplica, type ReplicationOptions } from './local-replica.ts'
import { ReplicationLeader } from './leader.ts'
import { generateReplicaId } from './replica-directory.ts'

/** The lifecycle steps of the queue. A standalone process runs them directly, in this order. */
export interface QueueSteps {
  recover(): Promise<Journal>
  /** Starts accepting clients. */
  serve(): Promise<void>
  /** Disconnects clients and closes the log. May be called after any step, and more than once. */
  halt(): Promise<void>
}

interface ReplicatedQueueOptions extends Pick<
  ReplicationOptions,
  'dir' | 'recorded' | 'record' | 'recordsUnused' | 'timeoutMs' | 'scrubber' | 'keptSegments'
> {
  readonly diskTimeoutMs: number
}

/**
 * During a takeover, how long the modules that are listed after the queue wait for the queue to
 * start, in ms.
 */
const maxStartMs = 2000
const diskTickMs = 250

export class ReplicatedQueue {
  readonly localReplica: LocalReplica
  readonly replication: ReplicationLeader
  readonly #ctx: AppContext
  readonly #steps: QueueSteps
  readonly #options: ReplicatedQueueOptions
  readonly #clusterId: string
  readonly #disk = new DiskMonitor(nodeFiles)
  #diskTimer: Timer | undefined
  #diskProblem = ''
  #starting: Promise<void> = Promise.resolve()
  #halted: Promise<void> | undefined
  #shutdownTimer: Timer | undefined
  /** Start times by incident id. */
  #incidentStartTimes = new Map<string, number>()

  constructor(ctx: AppContext, queueOptions: ReplicatedQueueOptions, steps: QueueSteps) {
    const { clock, random, log, journal } = ctx
    const cluster = ctx.cluster!
    const clusterId = clusterIdOf(ctx)
    const disk = { files: this.#disk.files, blockBytes: defaultBlockBytes }
    const options = { ...queueOptions, ...disk, cluster, clusterId, clock, random, log, journal }
    this.#ctx = ctx
    this.#clusterId = clusterId
    this.#steps = steps
    this.#options = queueOptions
    this.localReplica = new LocalReplica(options)
    this.replication = new ReplicationLeader(this.localReplica.directory, options, () => {
      this.#diskTimer?.cancel()
      this.#halted = this.#starting.then(() => steps.halt()).catch(log.warn)
    })
    this.#registerMetrics()
  }

  /**
   * Records this node's folder as the only in-sync replica, in a history of its own.
   * @param index a record that the folder has when a queue opens it.
   */
  async claimFolder(index: number): Promise<void> {
    const { self, epoch } = this.#ctx.cluster!
    const { directory } = this.localReplica
    const [id, history] = [generateReplicaId(this.#ctx.random), `${this.#clusterId}:${epoch}`]
    // This creates the label if it is missing.
    await directory.readState()
    await directory.writeLabel({ id, history, openSegment: 0 })
    await this.#options.record({ history, index, members: [{ id, address: self.address }] })
  }

  /**
   * Called when this node becomes the leader. A slow start continues after the promise has
   * resolved.
   */
  async start(): Promise<void> {
    const recorded = this.#options.recorded()
    const hasLog = this.localReplica.directory.known?.lastSegment !== 0
    if (this.localReplica.isBehind && recorded && mayAbandon(this.#ctx, recorded, hasLog)) {
      logAcceptedLoss(this.#ctx, recorded)
      this.replication.acceptLoss()
    }
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#ctx.clock.after(maxStartMs, resolve)
    this.#watchDisk()
    this.#starting = this.replication
      .start(() => this.#steps.recover())
      .then(() => this.#steps.serve())
      .catch((error: unknown) => {
        if (this.replication.phase !== 'ended') this.#ctx.fail(error as Error)
      })
    await Promise.race([promise, this.#starting])
    timer.cancel()
  }

  /** Called when the process begins to stop. Limits the wait for an unreachable database. */
  async close(): Promise<void> {
    if (this.replication.phase !== 'serving') this.replication.end()
    this.#shutdownTimer = this.#ctx.clock.after(3 * this.#options.timeoutMs, () =>
      this.replication.end(),
    )
    await this.#starting
  }

  async stop(): Promise<void> {
    this.#shutdownTimer?.cancel()
    this.replication.end()
    await this.#halted
    await this.localReplica.stop()
  }

  /**
   * Resolves when the queue runs.
   * @throws SETTEE_MQ_REFUSED unless it is waiting for an in-sync replica.
   */
  async acceptLoss(): Promise<void> {
    if (this.replication.phase !== 'waiting') {
      throw mqError(
        'SETTEE_MQ_REFUSED',
        'the queue is not waiting for a replica, so there is no loss to accept',
      )
    }
    this.replication.acceptLoss()
    await this.#starting
  }

  /**
   * For admin requests: waits for a takeover in progress, but not for a missing node.
   * @throws SETTEE_MQ_UNREACHABLE.
   */
  async whenRunning(): Promise<void> {
    if (this.replication.phase !== 'waiting' && this.replication.phase !== 'fetching')
      await this.#starting
    if (this.replication.phase === 'serving') return
    const errorMessage =
      this.incidents()[0]?.message ?? 'the queue has not started on this node yet; try again'
    throw mqError('SETTEE_MQ_UNREACHABLE', errorMessage)
  }

  /** Says which folder the queue waits for. A follower infers the wait from the leader's ports. */
  describeOutage(): string | undefined {
    const { leader, peers } = this.#ctx.cluster!
    const { phase, inSyncSet } = this.replication
    const leadingPeer = peers.find(({ id, isReachable }) => isReachable && id === leader?.id)
    const isLeaderWaiting =
      leadingPeer?.listeners.every(({ name }) => name !== 'mq') === true &&
      this.localReplica.isBehind &&
      this.#options.recorded() !== undefined &&
      !peers.some(
        (one) =>
          one.isReachable && inSyncSet.members.some(({ address }) => address === one.address),
      )
    return phase === 'waiting' || isLeaderWaiting ? this.#describeWait().message : undefined
  }

  views(): ReplicaView[] {
    const { followers, inSyncSet, phase } = this.replication
    const views = new Map<string, ReplicaView>()
    const setView = (node: string, state: ReplicaView['state'], problem = '') =>
      views.set(node, { node, state, problem })
    for (const { address } of inSyncSet.members) setView(address, 'away')
    for (const { node, replicaId, stage, problem } of followers.values()) {
      const isReachable = this.#ctx.cluster!.peers.some(
        (one) => one.id === node.id && one.isReachable,
      )
      if (stage === 'attached' && includes(inSyncSet.members, replicaId))
        setView(node.address, 'complete')
      else if (isReachable) setView(node.address, problem === '' ? 'copying' : 'behind', problem)
      else setView(node.address, 'away')
    }
    const outOfSyncState = phase === 'fetching' ? 'copying' : 'behind'
    const localState = this.localReplica.isBehind ? outOfSyncState : 'complete'
    setView(this.#ctx.cluster!.self.address, localState, this.#diskProblem)
    return [...views.values()]
  }

  incidents(): Omit<Incident, 'module'>[] {
    const now = this.#ctx.clock.now()
    const incidents = Array.from(this.#problems(), ([kind, values, message]) => {
      const id = `mq:${kind}:${values['node'] ?? ''}`
      return {
        id,
        kind,
        values,
        message,
        page: pageOf(),
        since: this.#incidentStartTimes.get(id) ?? now,
      }
    })
    this.#incidentStartTimes = new Map(incidents.map(({ id, since }) => [id, since]))
    return incidents
  }

  #describeWait(): Pick<Incident, 'values' | 'message'> {
    const folder = path.resolve(this.#options.dir)
    const nodes = this.replication.inSyncSet.members.map(({ address }) => address).join(', ')
    const state = this.localReplica.directory.known?.lastSegment ? 'outdated' : 'missing or empty'
    const origin =
      nodes === '' ? 'into which the backup was restored' : `that was last used at ${nodes}`
    const message =
      `the queue is unavailable, because no running node has all of its messages: the folder ${folder} is ${state}; ` +
      `start a node with the data folder ${origin}, ` +
      'or run `settee mq accept-loss` to continue and lose the messages that the leader lacks'
    return { values: { nodes: nodes || 'DIR/mq', folder }, message }
  }

  #registerMetrics(): void {
    metrics.register(this.#ctx.meter, {
      settee_mq_replicas_in_sync: () => this.replication.inSyncSet.members.length,
      settee_mq_replica_is_in_sync: () => Number(!this.localReplica.isBehind),
      settee_mq_replicas_dropped_total: () => this.replication.dropCount,
      settee_mq_repairs_total: () => this.replication.repairs.count,
    })
  }

  /**
   * Fails the process if the disk hangs and another in-sync replica is reachable, as after a failed
   * flush. Restarting only the queue would be unsafe, because the hanging write could complete
   * after the restart.
   */
  readonly #watchDisk = (): void => {
    const { clock, cluster, fail } = this.#ctx
    const { dir, diskTimeoutMs } = this.#options
    const isDiskHanging = this.#disk.tick(diskTickMs) > diskTimeoutMs
    this.#diskProblem = isDiskHanging ? `its disk has not responded within ${diskTimeoutMs} ms` : ''
    const hasSuccessor = this.replication.inSyncSet.members.some(({ address }) =>
      cluster!.peers.some((one) => one.isReachable && one.address === address),
    )
    if (isDiskHanging && hasSuccessor) {
      const errorMessage = `${dir} cannot be used: ${this.#diskProblem} (--mq.disk-timeout)`
      fail(journalError('SETTEE_JOURNAL_FAILED', errorMessage))
    } else if (this.replication.phase !== 'ended') {
      this.#diskTimer = clock.after(diskTickMs, this.#watchDisk)
    }
  };

  *#problems(): Generator<[kind: string, values: Incident['values'], message: string]> {
    const { phase, inSyncSet, followers } = this.replication
    const nodes = inSyncSet.members.map(({ address }) => address).join(', ')
    if (phase === 'waiting') {
      const { values, message } = this.#describeWait()
      yield ['noCopy', values, message]
    } else if (phase === 'serving' && inSyncSet.members.length === 1 && !isSingleNode(this.#ctx)) {
      const message = `the queue has only one in-sync replica, at ${nodes}, and its messages are lost if that disk fails; start another node, or run a single server with --cluster.single`
      yield ['oneCopy', { nodes }, message]
    }
    for (const { node, damagedFiles } of followers.values()) {
      if (damagedFiles.length === 0) continue
      const values = { node: node.address, files: damagedFiles.join(', ') }
      const message =
        `the queue replica at ${node.address} has damage in ${values.files} (see the log of that node); ` +
        'the leader repairs it unless its own replica is damaged in the same place'
      yield ['copyDamaged', values, message]
    }
    // Do not report the first failures, which a retry usually resolves quickly.
    const failingFollowers = [...followers.values()].filter(({ failureCount }) => failureCount > 2)
    for (const { node, problem } of this.views()) {
      const isLocal = node === this.#ctx.cluster!.self.address
      if (problem === '' || !(isLocal || failingFollowers.some((one) => one.node.address === node)))
        continue
      const message = `the queue replica at ${node} cannot be used: ${problem}`
      yield ['copyFails', { node, problem }, message]
    }
  }
}
