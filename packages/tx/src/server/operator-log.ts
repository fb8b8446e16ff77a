/**
 * What the coordinator says to its operator: who comes and goes, and what cannot be rolled back.
 * Each application and each resource is named once, however many processes and branches it has.
 */
import type { Logger } from '@settee/kit'
import type { BranchOutcome } from '../core/commands.ts'
import { laneOf } from '../core/lanes.ts'
import type { BranchCall } from '../core/phase-two.ts'
import { BranchStatus, BranchType } from '../protocol/status.ts'

/** Resources whose trouble is remembered; of further ones nothing is said. */
const maxTroubled = 1000

export class OperatorLog {
  readonly #log: Logger
  /** Connections by application. */
  readonly #connections = new Map<string, number>()
  readonly #troubled = new Set<string>()

  constructor(log: Logger) {
    this.#log = log
  }

  /** A connection has registered. */
  connected(application: string, address: string): void {
    const count = this.#connections.get(application) ?? 0
    this.#connections.set(application, count + 1)
    if (count === 0) this.#log.info(`${application} is connected`, { address })
    else this.#log.debug(`${application} has ${count + 1} connections`, { address })
  }

  disconnected(application: string, address: string): void {
    const count = (this.#connections.get(application) ?? 0) - 1
    if (count > 0) {
      this.#connections.set(application, count)
      return this.#log.debug(`${application} has ${count} connections left`, { address })
    }
    this.#connections.delete(application)
    this.#log.info(`${application} is gone`, { address })
  }

  /** One attempt to end a branch is over. */
  branchEnded(call: BranchCall, { status, error }: BranchOutcome): void {
    const { xid, branchId, direction } = call
    const resourceId = laneOf(call) ?? call.resourceId
    const verb = direction === 'commit' ? 'committed' : 'rolled back'
    const stopsCommit =
      status === BranchStatus.PhaseTwo_CommitFailed_Unretryable && call.branchType !== BranchType.AT
    if (stopsCommit || status === BranchStatus.PhaseTwo_RollbackFailed_Unretryable) {
      const what = `a branch in ${resourceId} is not ${verb} before somebody decides`
      return this.#log.error(`${what}: ${error}. See settee needs`, { xid, branchId })
    }
    if (error === '') {
      if (this.#troubled.delete(resourceId)) this.#log.info(`branches in ${resourceId} end again`)
      return
    }
    if (this.#troubled.has(resourceId) || this.#troubled.size >= maxTroubled) return
    this.#troubled.add(resourceId)
    const what = `a branch in ${resourceId} could not be ${verb}`
    this.#log.warn(`${what}: ${error}. It is tried again until it succeeds`, { xid, branchId })
  }
}
