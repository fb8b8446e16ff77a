/**
 * A commit that carries branches: it registers them and commits, or does neither. Afterwards they
 * are ordinary branches, at the positions at which they joined in the application.
 */
import { BranchType, ExceptionCode, GlobalStatus } from '../protocol/status.ts'
import type { CarriedCommitCommand, RegisterBranchCommand } from './commands.ts'
import { commit } from './ending.ts'
import { branchNotStored, refuse, type Refusal } from './refusal.ts'
import { findRegistrationRefusal, registerBranch } from './registration.ts'
import { refused, type CommandResult } from './result.ts'
import type { CoordinatorState } from './state.ts'
import { isTimedOut, vetoesCommit, type Transaction } from './transaction.ts'

export function carriedCommit(
  state: CoordinatorState,
  command: CarriedCommitCommand,
): CommandResult {
  const { xid, now, clientId } = command
  for (const { branchId } of command.branches) state.lastId = Math.max(state.lastId, branchId)
  const transaction = state.transactions.get(xid)
  const ending = (transaction ?? state.endOf(xid))?.ending
  if (ending?.by === 'commit' && ending.hasCarried !== true) return committedWithout(xid)
  const plainCommit = { kind: 'commit', xid, now } as const
  // The response to a repeated commit, or the rollback that replaces this commit, needs no branches.
  if (transaction === undefined || !canCommit(transaction, now)) return commit(state, plainCommit)
  const registrations = command.branches.map(
    ({ branchId, resourceId, applicationData }): RegisterBranchCommand => ({
      kind: 'registerBranch',
      xid,
      branchId,
      branchType: BranchType.TCC,
      resourceId,
      clientId,
      lockKeys: '',
      applicationData,
      lockWaitedMs: 0,
      now,
    }),
  )
  const refusal = findRefusal(state, transaction, registrations)
  if (refusal !== null) return declined(refusal)
  for (const registration of registrations) registerBranch(state, registration)
  arrange(transaction, command)
  const result = commit(state, plainCommit)
  transaction.ending = { ...transaction.ending!, hasCarried: true }
  return result
}

/**
 * The result of a commit that has changed nothing. It resembles the response of a coordinator that
 * carries no branches, so the client registers them one by one after either.
 */
export function declined(refusal: Refusal): CommandResult {
  const code = ExceptionCode.GlobalTransactionNotExist
  return { ...refused({ ...refusal, code }), status: GlobalStatus.Finished }
}

/** Whether a commit at this time would succeed. */
export function canCommit(transaction: Transaction, now: number): boolean {
  return (
    transaction.status === GlobalStatus.Begin &&
    !isTimedOut(transaction, now) &&
    !transaction.branches.some(vetoesCommit)
  )
}

function findRefusal(
  state: CoordinatorState,
  transaction: Transaction,
  registrations: readonly RegisterBranchCommand[],
): Refusal | null {
  const { maxBranchesPerTransaction } = state.limits
  if (transaction.branches.length + registrations.length > maxBranchesPerTransaction)
    return branchNotStored(registrations[0]!, 'it would exceed maxBranchesPerTransaction')
  for (const registration of registrations) {
    const refusal = findRegistrationRefusal(state, registration)
    if (refusal !== null) return refusal
  }
  return null
}

/** Moves the carried branches from the end of the list to their positions. */
function arrange({ branches }: Transaction, command: CarriedCommitCommand): void {
  const carriedBranches = branches.splice(-command.branches.length)
  // A position also counts the branches that were withdrawn.
  const storedBefore = command.branches.map(
    ({ position }) => branches.findLastIndex(({ order }) => order <= position) + 1,
  )
  let nextIndex = 0
  for (const [insertedCount, branch] of carriedBranches.entries()) {
    if (command.isTrusted) branch.marks = { ...branch.marks, isTrusted: true }
    const index = Math.max(storedBefore[insertedCount]! + insertedCount, nextIndex)
    branches.splice(index, 0, branch)
    nextIndex = index + 1
  }
  for (const [index, branch] of branches.entries()) {
    if (branch.order !== index + 1) branches[index] = { ...branch, order: index + 1 }
  }
}

function committedWithout(xid: string): CommandResult {
  const refusal = refuse(
    ExceptionCode.FailedToAddBranch,
    `Global transaction[${xid}] was committed by another client`,
    'the messages and jobs of its tx.run were not stored; let only tx.run commit its transaction',
  )
  return { ...refused(refusal), status: GlobalStatus.CommitFailed }
}
