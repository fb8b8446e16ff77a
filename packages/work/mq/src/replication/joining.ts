/**
 * Makes the leader's own replica a member of the in-sync set. A replica that is not in sync is
 * first replaced with the replica of a member, unless an operator accepts the loss.
 */
import { includes, isComplete, isForeign } from '../core/in-sync-set.ts'
import type { DirectoryState, InSyncSet } from '../core/in-sync-set.ts'
import type { ReplicaStore } from '../protocol/replication.ts'
import type { InSyncSetRecorder } from './in-sync-set-recorder.ts'
import type { Leadership } from './leadership.ts'
import type { ReplicationOptions } from './local-replica.ts'
import { foreignDirectoryError, generateReplicaId } from './replica-directory.ts'
import { Transfer } from './transfer.ts'

export class Joining {
  /** The id of the local replica; empty until it was fetched or found to be usable. */
  replicaId = ''
  readonly #directory: ReplicaStore
  readonly #options: ReplicationOptions
  readonly #leadership: Leadership
  readonly #recorder: InSyncSetRecorder
  #isLossAccepted = false

  constructor(
    directory: ReplicaStore,
    options: ReplicationOptions,
    leadership: Leadership,
    recorder: InSyncSetRecorder,
  ) {
    this.#directory = directory
    this.#options = options
    this.#leadership = leadership
    this.#recorder = recorder
  }

  /** Ends the phase `waiting`, so that the leader continues with what its directory contains. */
  acceptLoss(): void {
    this.#isLossAccepted = true
  }

  /** Resolves when the local replica is a member. */
  async run(): Promise<void> {
    const { clusterId, cluster, recorded, record, recordsUnused } = this.#options
    let inSyncSet: InSyncSet = this.#recorder.current
    if (!isComplete(await this.#directory.readState(), clusterId, recorded())) {
      const outcome = await this.#waitForReplica()
      if (outcome === 'loss-accepted')
        inSyncSet = { history: `${clusterId}:${cluster.epoch}`, members: [], index: 0 }
    }
    const { history: historyId, index, members } = inSyncSet
    const { id, history: previousHistoryId, lastSegment } = await this.#directory.readState()
    this.replicaId = id
    if (!includes(members, id)) {
      const self = { id, address: cluster.self.address }
      const isUnused = recordsUnused === true && members.length === 0 && lastSegment === 0
      await this.#leadership.retryUntilDone(() =>
        record({
          history: historyId,
          index,
          members: [...members, self],
          ...(isUnused && { isUnused }),
        }),
      )
    }
    if (previousHistoryId !== historyId)
      await this.#directory.writeLabel({ id, history: historyId, openSegment: 0 })
  }

  /**
   * Copies another node's replica into the local directory, if the leader still waits for one.
   * Rejects if that replica is not in sync, or if the local directory must not be overwritten.
   */
  async fetchFrom(source: ReplicaStore, sourceState: DirectoryState): Promise<void> {
    const { clusterId, recorded, blockBytes, random, dir } = this.#options
    const localState = await this.#directory.readState()
    if (!isComplete(sourceState, clusterId, recorded()))
      throw new Error('its replica is not in sync')
    if (this.#leadership.phase !== 'waiting') return
    const inSyncSet = this.#recorder.current
    const historyId = inSyncSet.history
    if (isForeign(localState, { ...sourceState, history: historyId }, inSyncSet))
      throw foreignDirectoryError(`the leader's directory ${dir}`)
    this.#leadership.enterPhase('fetching')
    try {
      const openSegment = sourceState.history === historyId ? sourceState.openSegment : 0
      await source.writeLabel({ id: sourceState.id, history: historyId, openSegment })
      const transfer = new Transfer(source, sourceState.id, this.#directory, blockBytes)
      const id = generateReplicaId(random)
      await transfer.finish(await transfer.compare(), { id, history: historyId, openSegment })
      this.replicaId = id
    } finally {
      this.#leadership.enterPhase(this.#hasFetched ? 'starting' : 'waiting')
    }
  }

  get #hasFetched(): boolean {
    return this.replicaId !== ''
  }

  async #waitForReplica(): Promise<'fetched' | 'loss-accepted'> {
    const leadership = this.#leadership
    // A running fetch is completed, even if the loss is accepted meanwhile.
    const mayAcceptLoss = (): boolean => this.#isLossAccepted && leadership.phase === 'waiting'
    leadership.enterPhase('waiting')
    while (!this.#hasFetched && !mayAcceptLoss()) await leadership.nextChange()
    leadership.enterPhase('starting')
    return this.#hasFetched ? 'fetched' : 'loss-accepted'
  }
}
