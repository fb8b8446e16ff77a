/** Serves the requests of one connection about branches that a commit carries; see protocol/carried.ts. */
import { declined } from '../core/carried-commit.ts'
import { findRefusal } from '../core/coordinator.ts'
import { branchNotStored } from '../core/refusal.ts'
import { countRegistrations, type Transaction } from '../core/transaction.ts'
import { asksToCarry, CarryOffer, decodeCarried, maxCarriedCount } from '../protocol/carried.ts'
import { readRequiredRight } from '../protocol/denial.ts'
import { GlobalStatus, type BranchRegisterRequest } from '../protocol/index.ts'
import type { ClientRights } from './client-rights.ts'
import type { CoordinatorShell } from './coordinator.ts'
import type { Reply } from './settle-waiters.ts'

/** A coordinator without a policy lets no commit carry branches. */
export interface CarryPolicy {
  /** Whether every client that reaches the coordinator is also admitted by the embedded queue. */
  trustsAnonymous(): boolean
}

interface Client {
  readonly clientId: string
  readonly rights: ClientRights
  readonly carryPolicy: CarryPolicy | undefined
}

/**
 * The rights that branches had when they asked for their position. Like a registered branch, such a
 * branch commits even if its right is withdrawn later. A new leader knows only the rules.
 */
const grants = new WeakMap<Transaction, Set<string>>()

function describeGrant(
  { callerHash }: ClientRights,
  { resourceId, applicationData }: Pick<BranchRegisterRequest, 'resourceId' | 'applicationData'>,
): string {
  return JSON.stringify([callerHash, resourceId, readRequiredRight(applicationData)])
}

/**
 * Returns the offer for a new transaction, or ''.
 * @param registrationData the extraData of the client's registration.
 */
export function offerCarrying(
  shell: CoordinatorShell,
  { rights, carryPolicy }: Client,
  registrationData: string,
): string {
  if (!registrationData.includes(asksToCarry) || carryPolicy === undefined) return ''
  const mayRefuse = rights.restrictsReports || shell.schedule.lanes.isAnyFull?.()
  return mayRefuse ? CarryOffer.checked : CarryOffer.unchecked
}

/**
 * Returns the position of a branch that joins now; undefined if it must be registered instead. The
 * caller has checked the client's rights.
 */
export function findPosition(
  shell: CoordinatorShell,
  { clientId, rights }: Client,
  xid: string,
  { branchType, resourceId, applicationData }: BranchRegisterRequest,
): number | undefined {
  const branch = { xid, branchType, resourceId, clientId, lockKeys: '', applicationData }
  if (shell.schedule.lanes.shortageOf(branch) !== undefined) return undefined
  const unused = { branchId: 0, lockWaitedMs: 0, now: shell.now() }
  const refusal = findRefusal(shell.state, { kind: 'registerBranch', ...branch, ...unused })
  const transaction = shell.state.transactions.get(xid)
  // A reserved xid has no refusal, even if it can no longer begin.
  if (refusal !== null || transaction === undefined) return undefined
  const granted = grants.get(transaction) ?? new Set()
  if (granted.size === maxCarriedCount) return undefined
  grants.set(transaction, granted.add(describeGrant(rights, branch)))
  return countRegistrations(transaction)
}

/** The caller has checked the right to end the transaction. */
export function commitCarrying(
  shell: CoordinatorShell,
  { clientId, rights, carryPolicy }: Client,
  { xid, extraData }: { readonly xid: string; readonly extraData: string },
  reply: Reply,
): void {
  const branches = decodeCarried(extraData)
  const decline = (reason: string): void =>
    reply(undefined, declined(branchNotStored({ xid, branchId: 0 }, reason)))
  if (carryPolicy === undefined) return decline('commits carry no branches now')
  if (branches === undefined) return decline('the list of branches is malformed or too long')
  const transaction = shell.state.transactions.get(xid)
  // After the decision, the request only asks for the outcome.
  const isDecided = transaction !== undefined && transaction.status !== GlobalStatus.Begin
  let isTrusted = rights.hasOwnToken || carryPolicy.trustsAnonymous()
  for (const branch of isDecided ? [] : branches) {
    const denial = rights.checkRegistration(branch, transaction)
    if (denial === undefined) continue
    const wasGranted = transaction && grants.get(transaction)?.has(describeGrant(rights, branch))
    if (wasGranted !== true) return decline(denial.message)
    // The client confirms, and the queue or the scheduler refuses that until the right is back.
    isTrusted = false
  }
  shell.commitCarrying({ xid, clientId, isTrusted }, branches, (error, result) => {
    // A full disk refuses new branches, but still lets the client roll back.
    if (error?.code === 'SETTEE_JOURNAL_FULL') decline(error.message)
    else reply(error, result)
  })
}
