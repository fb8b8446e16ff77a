/**
 * Keeps a transaction of another process from committing half of a call that has failed here. It
 * needs nothing from that process, which may be a Java service that catches the error.
 *
 * Settee's coordinator gets an empty branch that never reports success, so that the caller still
 * ends the transaction itself. Seata's coordinator would commit such a branch, and gets a rollback.
 */
import {
  isSetteeError,
  runWithContext,
  type Logger,
  type ScopeCoordinator,
} from '@settee/kit/internal'
import { isSetteeCoordinator } from '../protocol/branch-location.ts'
import { BranchStatus, BranchType } from '../protocol/index.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import type { InternalRegistration } from './resource.ts'
import type { ResourceManager } from './resource-manager.ts'
import { maxReasonLength } from './rollback-reason.ts'
import type { TransactionManager } from './transaction-manager.ts'

interface VetoPorts {
  readonly manager: TransactionManager
  readonly resources: ResourceManager
  /** That of `resources`. */
  readonly link: CoordinatorLink
  readonly log: Logger
}

/** @format */
const vetoResource = { resourceId: 'failed-call', branchType: BranchType.TCC }
const emptyBranch = { ...vetoResource, lockKeys: '', lockWaitMs: 0, holdsRowLocks: false }

export class CommitVeto implements ScopeCoordinator {
  readonly #ports: VetoPorts
  #hasResource = false

  constructor(ports: VetoPorts) {
    this.#ports = ports
  }

  async veto(xid: string, reason: string): Promise<boolean> {
    const text = `a call failed after it had written: ${reason}`.slice(0, maxReasonLength)
    try {
      // The call's deadline may have passed.
      await runWithContext({}, () => this.#send(xid, text))
      return true
    } catch (error) {
      // The transaction has ended, or belongs to another coordinator.
      if (!isSetteeError(error, 'SETTEE_TX_BRANCH_REFUSED')) this.#ports.log.error(error, { xid })
      return false
    }
  }

  /** The position that a further branch would get is that number; see held-branches.ts. */
  async countRegistrations(xid: string): Promise<number | undefined> {
    const { resources, link } = this.#ports
    if (link.isReady && !isSetteeCoordinator(link.serverVersion)) return undefined
    if (!link.isReady) link.register()
    return resources.findPosition({ ...emptyBranch, xid }, '{}').catch(() => undefined)
  }

  async #send(xid: string, statement: string): Promise<unknown> {
    const { manager, resources, link } = this.#ports
    // Before the first connection, the kind of the coordinator is unknown.
    if (!isSetteeCoordinator(link.serverVersion)) return manager.rollback(xid, statement)
    if (!this.#hasResource) this.#addResource()
    const registration: InternalRegistration = {
      ...emptyBranch,
      xid,
      statement,
      reportsPhaseOne: true,
      hasCancel: false,
    }
    return resources.registerBranch(registration)
  }

  #addResource(): void {
    this.#hasResource = true
    this.#ports.resources.add({
      ...vetoResource,
      commitBranch: async () => BranchStatus.PhaseTwo_Committed,
      rollbackBranch: async () => BranchStatus.PhaseTwo_Rollbacked,
      deleteUndoLogs: async () => {},
      close: async () => {},
    })
  }
}
