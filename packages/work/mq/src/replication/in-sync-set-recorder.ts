/** Keeps the recorded in-sync set equal to the replicas that have everything that was written. */
import { isDeepStrictEqual } from 'node:util'
import type { Journal } from '@settee/journal/internal'
import { inSyncSetFor, mayConfirm, type InSyncSet, type Member } from '../core/in-sync-set.ts'
import type { Leadership } from './leadership.ts'
import type { ReplicationOptions } from './local-replica.ts'

/** The minimum interval between two records that only advance the set's log index. */
const indexIntervalMs = 1000

export class InSyncSetRecorder {
  readonly #options: ReplicationOptions
  readonly #leadership: Leadership
  readonly #identicalReplicas: () => readonly Member[]
  /**
   * The set whose journal command has no known outcome yet. It may already be the recorded one.
   * Undefined while no command is pending.
   */
  #proposed: InSyncSet | undefined
  #queueLog: Journal | undefined
  #recordedAtMs = 0

  /** @param identicalReplicas returns the replicas that have everything, the leader's first. */
  constructor(
    options: ReplicationOptions,
    leadership: Leadership,
    identicalReplicas: () => readonly Member[],
  ) {
    this.#options = options
    this.#leadership = leadership
    this.#identicalReplicas = identicalReplicas
  }

  get current(): InSyncSet {
    return inSyncSetFor(this.#options.clusterId, this.#options.recorded())
  }

  /**
   * Resolves when every replica that is or may be a member has everything that was written, and a
   * log with records no longer counts as unused.
   */
  async waitForMembers(): Promise<void> {
    const possibleMembers = () => [...this.current.members, ...(this.#proposed?.members ?? [])]
    const hidesRecords = () =>
      (this.current.isUnused ?? this.#proposed?.isUnused) && !this.#isUnused
    while (!mayConfirm(possibleMembers(), this.#identicalReplicas()) || hidesRecords())
      await this.#leadership.nextChange()
  }

  /** Begins to record a new set if the members have changed, or the queue's log has grown. */
  update(queueLog: Journal): void {
    this.#queueLog = queueLog
    if (this.#proposed !== undefined) return
    const { members, index, isUnused = false } = this.current
    const isDue = this.#leadership.nowMs >= this.#recordedAtMs + indexIntervalMs
    const hasGrown = isDue && queueLog.stats().durableIndex > index
    if (
      hasGrown ||
      isUnused !== this.#isUnused ||
      !isDeepStrictEqual(members, this.#identicalReplicas())
    )
      this.#record(queueLog).catch(() => {})
  }

  get #isUnused(): boolean {
    if (this.#options.recordsUnused !== true) return false
    return this.#queueLog?.stats().lastIndex === 0 && this.#identicalReplicas().length === 1
  }

  /** Rejects only after leadership has ended. */
  async #record(queueLog: Journal): Promise<void> {
    const members = this.#identicalReplicas()
    const inSyncSet: InSyncSet = {
      history: this.current.history,
      members,
      index: queueLog.stats().durableIndex,
      ...(this.#isUnused && { isUnused: true }),
    }
    this.#proposed = inSyncSet
    await this.#leadership.retryUntilDone(() => this.#options.record(inSyncSet))
    this.#recordedAtMs = this.#leadership.nowMs
    this.#proposed = undefined
    this.#leadership.notifyChange()
  }
}
