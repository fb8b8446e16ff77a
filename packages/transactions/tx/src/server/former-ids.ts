/**
 * Shares global locks between a resource id and the id that releases before 0.4.0 give the same
 * pool. Several databases can have one former id, and they do not block each other.
 *
 * A request is only checked against the locks of the related ids, and acquires none there. It is
 * checked again when it has been stored, so the later of two concurrent requests sees the earlier.
 */
import { readLockOptions } from '../core/application-data.ts'
import { lockConflict, type LockConflict, type Refusal } from '../core/refusal.ts'
import { readLocation } from '../protocol/branch-location.ts'
import { BranchType, type BranchRegisterRequest } from '../protocol/index.ts'
import type { CoordinatorShell } from './coordinator.ts'

type Request = Omit<BranchRegisterRequest, 'type'>

/** After this many new pairs of ids, those without an open branch are forgotten. */
const maxNewPairs = 10_000

export class FormerIds {
  readonly #shell: CoordinatorShell
  readonly #presentIds = new Map<string, Set<string>>()
  #newPairCount = 0

  constructor(shell: CoordinatorShell) {
    this.#shell = shell
  }

  /** Reads the ids from the open branches. */
  recover(): void {
    this.#presentIds.clear()
    for (const { branches } of this.#shell.state.transactions.values()) {
      for (const branch of branches) this.#add(branch)
    }
    this.#newPairCount = 0
  }

  /** Called when a branch has been stored. */
  noteBranch(request: Request): void {
    this.#add(request)
    if (this.#newPairCount > maxNewPairs) this.recover()
  }

  /** @throws if the lock keys are invalid. */
  findConflict({ xid, resourceId, lockKey, applicationData }: Request): LockConflict | null {
    const presentIds = this.#presentIds.get(resourceId) ?? []
    for (const id of [...readFormerIds(applicationData), ...presentIds]) {
      const conflict = this.#shell.findLockConflict(xid, id, lockKey)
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

  #add({ resourceId, applicationData }: Pick<Request, 'resourceId' | 'applicationData'>): void {
    for (const formerId of readFormerIds(applicationData)) {
      const ids = this.#presentIds.get(formerId) ?? new Set()
      if (!ids.has(resourceId)) this.#newPairCount++
      this.#presentIds.set(formerId, ids.add(resourceId))
    }
  }
}

function readFormerIds(applicationData: string): readonly string[] {
  if (!applicationData.includes('"formerIds"')) return []
  return readLocation(applicationData).formerIds ?? []
}
