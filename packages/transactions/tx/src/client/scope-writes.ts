/** Tells the scope of the calling code about its branches; see transaction-scope.ts of kit. */
import {
  currentPart,
  isSetteeError,
  type ScopeCoordinator,
  type ScopePart,
} from '@settee/kit/internal'
import type { Long } from '@settee/wire/internal'
import { BranchStatus, BranchType } from '../protocol/index.ts'
import { checkOutsideCallersTry } from './callers-try.ts'
import type { BranchRegistration } from './resource.ts'

export class ScopeWrites {
  coordinator: ScopeCoordinator | undefined
  readonly #onLateWrite: (error: unknown) => void

  /** @param onLateWrite receives the refusal of a write for which nobody waits any more. */
  constructor(onLateWrite: (error: unknown) => void) {
    this.#onLateWrite = onLateWrite
  }

  /** @throws SETTEE_TX_NOT_AWAITED, SETTEE_TX_PROPAGATION, and the errors of `send`. */
  async register(
    registration: BranchRegistration,
    send: (registration: BranchRegistration) => Promise<Long>,
  ): Promise<Long> {
    checkOutsideCallersTry(registration)
    const part = partOf(registration.xid)
    if (part === undefined) return send(registration)
    const { scope } = part
    const name = `a write to "${registration.resourceId}"`
    let isCounted = false
    try {
      part.beginWrite(name)
      isCounted = true
      scope.coordinator = this.coordinator
      const branchId = await send(registration)
      scope.registrationCount++
      scope.isLockRefused = false
      if (scope.state === 'closing') scope.noteMissingAwait(name)
      return branchId
    } catch (error) {
      if (!isSetteeError(error)) throw error
      // Without its registration, an AT branch never commits locally. Others may be confirmed.
      const mayExist =
        error.code === 'SETTEE_TX_BRANCH_UNCONFIRMED' && registration.branchType !== BranchType.AT
      if (isCounted && !mayExist) part.cancelWrite()
      scope.isLockRefused = error.code === 'SETTEE_TX_LOCK_CONFLICT'
      if (scope.state === 'closing') scope.noteMissingAwait(name)
      scope.noteRefusal(name, error)
      if (scope.state === 'returned') this.#onLateWrite(error)
      throw error
    }
  }

  /** An AT branch that has failed or was withdrawn has changed nothing. */
  noteReport(xid: string, report: { branchType: BranchType; status: BranchStatus }): void {
    if (report.branchType === BranchType.AT && report.status === BranchStatus.PhaseOne_Failed)
      partOf(xid)?.cancelWrite()
  }
}

function partOf(xid: string): ScopePart | undefined {
  const part = currentPart()
  return part?.scope.xid === xid ? part : undefined
}
