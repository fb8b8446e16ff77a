/**
 * Shares global locks between the resource ids of one database. Two ids are related if clients have
 * reached the same server under both, or if releases before 0.4.0 give a pool the other one. Several
 * databases can have one former id, and they do not block each other.
 *
 * A request is only checked against the locks of the related ids, and acquires none there. It is
 * checked again when it has been stored, so the later of two concurrent requests sees the earlier.
 */
import { readLockOptions } from '../core/application-data.ts'
import { lockConflict, type LockConflict, type Refusal } from '../core/refusal.ts'
import { databaseOf, readLocation } from '../protocol/branch-location.ts'
import { BranchType, type BranchRegisterRequest } from '../protocol/index.ts'
import type { CoordinatorShell } from './coordinator.ts'

type Request = Omit<BranchRegisterRequest, 'type'>

/** After this many new pairs, those without an open branch are forgotten. */
const maxNewPairs = 10_000

export class RelatedIds {
  readonly #shell: CoordinatorShell
  readonly #idsByDatabase = new Map<string, Set<string>>()
  readonly #related = new Map<string, Set<string>>()
  #newPairCount = 0

  constructor(shell: CoordinatorShell) {
    this.#shell = shell
  }

  /** Reads the ids from the open branches. */
  recover(): void {
    this.#idsByDatabase.clear()
    this.#related.clear()
    this.#newPairCount = -Infinity
    for (const { branches } of this.#shell.state.transactions.values()) {
      for (const branch of branches) this.#learn(branch)
    }
    this.#newPairCount = 0
  }

  /** Returns `resourceId` and the ids that are related to it. */
  idsOf(resourceId: string, database: string): readonly string[] {
    this.#addDatabase(resourceId, database)
    return [resourceId, ...(this.#related.get(resourceId) ?? [])]
  }

  /** @throws if the lock keys are invalid. */
  findConflict(request: Request): LockConflict | null {
    this.#learn(request)
    for (const id of this.#related.get(request.resourceId) ?? []) {
      const conflict = this.#shell.findLockConflict(request.xid, id, request.lockKey)
      if (conflict !== null) return conflict
    }
    return null
  }

  /** The refusal comes without a wait, so the client polls. */
  findRefusal(request: Request): Refusal | null {
    if (request.branchType !== BranchType.AT) return null
    try {
      const conflict = this.findConflict(request)
      if (conflict === null) return null
      const { holdsRowLocks } = readLockOptions(request.applicationData)
      const command = { xid: request.xid, branchId: 0, now: this.#shell.now() }
      return lockConflict(command, conflict, holdsRowLocks && conflict.isHolderRollingBack)
    } catch {
      // The registration itself refuses invalid lock keys, and gives the reason.
      return null
    }
  }

  #learn({ resourceId, applicationData }: Pick<Request, 'resourceId' | 'applicationData'>): void {
    const { stamp, formerIds } = readLocation(applicationData)
    if (stamp !== undefined) this.#addDatabase(resourceId, databaseOf(stamp))
    for (const formerId of formerIds ?? []) {
      this.#relate(formerId, resourceId)
      this.#relate(resourceId, formerId)
    }
  }

  #addDatabase(resourceId: string, database: string): void {
    if (database === '' || this.#idsByDatabase.get(database)?.has(resourceId)) return
    this.#countPair()
    const ids = this.#idsByDatabase.getOrInsert(database, new Set())
    for (const id of ids) {
      this.#relate(id, resourceId)
      this.#relate(resourceId, id)
    }
    ids.add(resourceId)
  }

  #relate(id: string, otherId: string): void {
    if (this.#related.get(id)?.has(otherId)) return
    this.#related.getOrInsert(id, new Set()).add(otherId)
    this.#countPair()
  }

  #countPair(): void {
    if (++this.#newPairCount === maxNewPairs) queueMicrotask(() => this.recover())
  }
}
