/**
 * The branches of one `tx.run` that stay in memory until its commit carries them; see
 * protocol/carried.ts. A rollback or a crash drops them, which is all that their cancel would do.
 *
 * Branches are confirmed in the order of joining, and other processes may have registered some.
 * So a branch asks the coordinator for its position, which needs no flush. It need not ask in the
 * turn of the event loop in which the transaction began, because no other branch can exist yet.
 */
import { currentContext, currentPart, isSetteeError, messageOf } from '@settee/kit/internal'
import { txError } from '../errors.ts'
import { CarryOffer, maxCarriedBytes, maxCarriedCount } from '../protocol/carried.ts'
import type { CarriedBranch } from '../protocol/carried.ts'
import type { GlobalBeginResponse } from '../protocol/index.ts'
import { readCarryOffer } from '../protocol/offers.ts'
import {
  commitOrExplain,
  isGone,
  readStatus,
  rollBackByXid,
  type TransactionStatus,
} from './by-xid.ts'
import { encodeApplicationData } from './application-data.ts'
import { checkOutsideCallersTry } from './callers-try.ts'
import type { CoordinatorLink } from './coordinator-link.ts'
import type { BranchRegistration } from './resource.ts'
import type { ResourceManager } from './resource-manager.ts'
import type { RollbackOutcome } from './rollback-outcome.ts'
import { describeRollbackReason } from './rollback-reason.ts'
import type { TransactionManager } from './transaction-manager.ts'

export interface HeldBranchesPorts {
  readonly manager: TransactionManager
  readonly resources: Pick<ResourceManager, 'findPosition' | 'registerBranch'>
  /** The resource manager's link, so that phase two prefers this process. */
  readonly link: CoordinatorLink
  /** Returns a number that changes before the process receives any further input. */
  readonly currentTurn: () => number
}

export class HeldBranches {
  readonly #ports: HeldBranchesPorts
  readonly #xid: string
  /** The turn in which branches need not ask for their position. */
  readonly #firstTurn: number | undefined
  readonly #branches: (CarriedBranch & { readonly registration: BranchRegistration })[] = []
  #joinedCount = 0
  #joinedBytes = 0
  #isOpen = true
  #lastDecision: Promise<boolean> | undefined

  /** Call it in the turn in which the response has arrived. */
  static ifOffered(
    ports: HeldBranchesPorts,
    { xid, extraData }: Pick<GlobalBeginResponse, 'xid' | 'extraData'>,
  ): HeldBranches | undefined {
    const offer = readCarryOffer(extraData)
    const isOffered = offer === CarryOffer.unchecked || offer === CarryOffer.checked
    return isOffered ? new HeldBranches(ports, xid, offer) : undefined
  }

  private constructor(ports: HeldBranchesPorts, xid: string, offer: string) {
    this.#ports = ports
    this.#xid = xid
    this.#firstTurn = offer === CarryOffer.unchecked ? ports.currentTurn() : undefined
  }

  get isEmpty(): boolean {
    return this.#branches.length === 0
  }

  /**
   * Resolves with false if the caller must register the branch. All later branches are then
   * registered too, so that none overtakes it.
   *
   * @throws SETTEE_ACCESS_DENIED, SETTEE_TX_PROPAGATION.
   */
  hold(registration: BranchRegistration): Promise<boolean> {
    checkOutsideCallersTry(registration)
    return (this.#lastDecision = this.#decide(registration, this.#lastDecision))
  }

  /** Call it when the work has returned. A branch that joins later was not awaited. */
  close(): void {
    this.#isOpen = false
  }

  /**
   * Commits with the held branches. If the coordinator no longer carries branches, or refuses one,
   * they are registered first. After a refusal of that, the transaction is rolled back.
   *
   * @param onRollback called before that refusal is thrown.
   */
  async commit(onRollback: (error: unknown, outcome: RollbackOutcome) => void): Promise<void> {
    const { manager, resources } = this.#ports
    const xid = this.#xid
    if (this.#branches.length === 0) return commitOrExplain(manager, xid, false)
    let status: TransactionStatus['status']
    try {
      return await manager.commitCarrying(xid, this.#branches, this.#ports.link)
    } catch (error) {
      if (!isGone(error)) throw error
      status = await this.#readStatus()
      // A leader whose clock is behind could still begin a reserved xid, and commit no branches.
      if (status === 'unknown') throw error
    }
    // If the transaction is decided, the plain commit below only asks for the outcome.
    const branches = status === 'active' ? this.#branches : []
    try {
      for (const { registration } of branches) await resources.registerBranch(registration)
    } catch (refusal) {
      return this.#rollBack(refusal, onRollback)
    }
    return commitOrExplain(manager, xid, false)
  }

  async #decide(
    registration: BranchRegistration,
    previousDecision: Promise<boolean> | undefined,
  ): Promise<boolean> {
    const { resourceId } = registration
    const applicationData = encodeApplicationData(registration, 0)
    this.#joinedBytes += Buffer.byteLength(resourceId) + Buffer.byteLength(applicationData)
    const fits = ++this.#joinedCount <= maxCarriedCount && this.#joinedBytes <= maxCarriedBytes
    const [position] = await Promise.all([
      fits ? this.#findPosition(registration, applicationData) : undefined,
      previousDecision?.catch(() => {}),
    ])
    if (position === undefined) this.#isOpen = false
    else if (this.#isOpen) {
      currentPart()?.beginWrite(`a branch of "${resourceId}"`)
      this.#branches.push({ position, resourceId, applicationData, registration })
    }
    return this.#isOpen
  }

  #findPosition(
    registration: BranchRegistration,
    applicationData: string,
  ): Promise<number | undefined> | number | undefined {
    const { link, resources, currentTurn } = this.#ports
    if (!this.#isOpen) return undefined
    const { deadlineMs = Infinity } = currentContext()
    const isFirstTurn = this.#firstTurn === currentTurn()
    if (isFirstTurn && link.isReady && link.clock.monotonic() < deadlineMs) return 0
    return link.isReady ? resources.findPosition(registration, applicationData) : undefined
  }

  async #readStatus(): Promise<TransactionStatus['status']> {
    const xid = this.#xid
    try {
      return (await readStatus(this.#ports.manager, xid)).status
    } catch (cause) {
      const message = `the outcome of ${xid} is unknown: ${messageOf(cause)}; check its status before you repeat the work`
      throw txError('SETTEE_TX_OUTCOME_UNKNOWN', message, { cause, details: { xid } })
    }
  }

  async #rollBack(
    refusal: unknown,
    onRollback: (error: unknown, outcome: RollbackOutcome) => void,
  ): Promise<void> {
    const { manager } = this.#ports
    try {
      onRollback(refusal, await rollBackByXid(manager, this.#xid, describeRollbackReason(refusal)))
    } catch (error) {
      // An earlier attempt of the commit has arrived after all, with the branches.
      if (!isSetteeError(error, 'SETTEE_TX_ROLLBACK_FAILED')) throw error
      return commitOrExplain(manager, this.#xid, false)
    }
    throw refusal
  }
}

let turn = 0
let isTurnEnding = false

/** A tick that a promise's callback schedules runs after all such callbacks, and before any I/O. */
export function currentTurn(): number {
  if (!isTurnEnding) process.nextTick(endTurn)
  isTurnEnding = true
  return turn
}

function endTurn(): void {
  turn++
  isTurnEnding = false
}
