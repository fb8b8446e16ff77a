/**
 * Registers a branch and acquires its global locks. Seata's checks run in Seata's order and with
 * its texts, followed by Settee's limits. Based on AbstractCore.branchRegister and
 * ATCore.branchSessionLock.
 *
 * The applicationData of an AT branch may contain `skipCheckLock`, which means that all rows are
 * new. It is ignored: the check costs one map lookup per row, and skipping it could miss a
 * conflict.
 */
import { messageOf } from '@settee/kit/internal'
import { parseLockKeys, type TableLocks } from '../protocol/lock-key.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../protocol/status.ts'
import type { RegisterBranchCommand } from './commands.ts'
import { readBranch, readLockOptions } from './application-data.ts'
import type { LockRequest } from './lock-request.ts'
import {
  branchNotStored,
  lateBranchRefusal,
  lockConflict,
  takesLocks,
  unknownTransaction,
  type LockConflict,
  type Refusal,
} from './refusal.ts'
import { previewReserved } from './reserved-begin.ts'
import { answered, refused, type CommandResult } from './result.ts'
import type { CoordinatorState } from './state.ts'
import {
  applicationOf,
  countRegistrations,
  findBranch,
  isFailed,
  isRollingBack,
  isSaga,
  splitClientId,
  type RowLock,
  type Transaction,
} from './transaction.ts'
import { txMessageCatalog } from '../message-catalog.ts'

export function registerBranch(
  state: CoordinatorState,
  command: RegisterBranchCommand,
): CommandResult {
  state.lastId = Math.max(state.lastId, command.branchId)
  const transaction = state.transactions.get(command.xid)
  const rowsOrRefusal = checkRegistration(state, command, transaction)
  if (transaction === undefined || 'code' in rowsOrRefusal) {
    if (transaction !== undefined)
      recordRefusal(state, transaction, command, rowsOrRefusal as Refusal)
    return refused(rowsOrRefusal as Refusal)
  }
  const { branchId, resourceId, clientId, now } = command
  const locks = state.locks.acquire(transaction.xid, command, rowsOrRefusal, now)
  const { statement, marks } = readBranch(command.applicationData)
  transaction.branches.push({
    branchId,
    order: countRegistrations(transaction) + 1,
    type: command.branchType,
    resourceId,
    clientId,
    applicationData: command.applicationData,
    status: BranchStatus.Registered,
    isEnded: false,
    locks,
    failureCount: 0,
    failingSince: null,
    lastError: null,
    statement: state.clip(statement),
    marks,
    dirty: '',
    repair: null,
    ...(command.branchType === BranchType.XA && {
      xa: { since: now, hasProof: marks.reportsPhaseOne === true },
    }),
  })
  if (locks.length < countKeys(rowsOrRefusal)) transaction.branches.at(-1)!.sharesLocks = true
  state.countContext(transaction.branches.at(-1)!)
  transaction.openCount++
  if (command.lockWaitedMs > 0) {
    const reason = txMessageCatalog.format('tx.lockWaited', {
      waitedMs: command.lockWaitedMs,
      resourceId,
    })
    state.note(transaction, 'lockWaited', { at: now, branchId, reason })
  }
  state.note(transaction, 'branchRegistered', { at: now, branchId })
  return answered(transaction.status)
}

/**
 * Returns the refusal that the registration would get now, or null.
 * @param awaited the awaited constraint locks, which are not part of the command.
 */
export function findRegistrationRefusal(
  state: CoordinatorState,
  command: RegisterBranchCommand,
  awaited?: LockRequest['awaited'],
): Refusal | null {
  const rowsOrRefusal = checkRegistration(
    state,
    command,
    // The begin of a reserved xid may be on its way through the journal.
    state.transactions.get(command.xid) ?? previewReserved(state, command),
    awaited,
  )
  return 'code' in rowsOrRefusal ? rowsOrRefusal : null
}

/** Returns the rows to lock, or the refusal. */
function checkRegistration(
  state: CoordinatorState,
  command: RegisterBranchCommand,
  transaction: Transaction | undefined,
  awaited?: LockRequest['awaited'],
): readonly TableLocks[] | Refusal {
  const { xid, resourceId, now } = command
  if (transaction === undefined) return unknownTransaction(xid, state.endOf(xid), now)
  const { maxApplicationDataLength, maxBranchesPerTransaction, maxLockKeysPerBranch } = state.limits
  if (command.applicationData.length > maxApplicationDataLength && !command.isLarge) {
    return branchNotStored(
      command,
      `applicationData has ${command.applicationData.length} characters; ` +
        `maxApplicationDataLength allows ${maxApplicationDataLength}`,
    )
  }
  // A saga that resumes its forward execution registers its remaining branches.
  const isForwardSaga = command.branchType === BranchType.SAGA && isSaga(transaction)
  if (transaction.status !== GlobalStatus.Begin && !isForwardSaga) {
    return lateBranchRefusal(transaction, now)
  }
  if (transaction.branches.length >= maxBranchesPerTransaction) {
    return branchNotStored(
      command,
      `the transaction has ${maxBranchesPerTransaction} branches, ` +
        'the limit maxBranchesPerTransaction',
    )
  }
  const { maxNameLength } = state.limits
  const longestIdLength = Math.max(command.resourceId.length, command.clientId.length)
  if (longestIdLength > maxNameLength) {
    return branchNotStored(
      command,
      `a resource or client id has ${longestIdLength} characters; maxNameLength allows ${maxNameLength}`,
    )
  }
  if (!takesLocks(command.branchType)) return noRows
  try {
    const rows = parseLockKeys(command.lockKeys, maxLockKeysPerBranch)
    return checkLocks(state, command, { xid, resourceId, rows, awaited }) ?? rows
  } catch (error) {
    return branchNotStored(command, messageOf(error))
  }
}

function countKeys(rows: readonly TableLocks[]): number {
  let count = 0
  for (const { keys } of rows) count += keys.length
  return count
}

const noRows: readonly TableLocks[] = []

/** All rows are checked before any is locked, so a refusal leaves no locks. */
function checkLocks(
  state: CoordinatorState,
  command: RegisterBranchCommand,
  request: LockRequest,
): Refusal | null {
  const heldLock = state.locks.findBlocking(request)
  if (heldLock === undefined) return null
  const { holdsRowLocks } = readLockOptions(command.applicationData)
  if (!holdsRowLocks) return lockConflict(command, describeLockConflict(state, heldLock), false)
  // A holder that is rolling back needs the rows that the requester has locked in its database, so
  // waiting would deadlock.
  const rollingBackLock = state.locks.findBlocking(request, (lock) =>
    isHolderRollingBack(state, lock),
  )
  return lockConflict(
    command,
    describeLockConflict(state, rollingBackLock ?? heldLock),
    rollingBackLock !== undefined,
  )
}

export function describeLockConflict(state: CoordinatorState, lock: RowLock): LockConflict {
  const holder = state.transactions.get(lock.xid)
  const branch = holder && findBranch(holder, lock.branchId)
  return {
    lock,
    holderName: holder?.name ?? '',
    holderApplication: holder?.applicationId ?? '',
    holderService: branch === undefined ? '' : applicationOf(branch),
    holderStatement: branch?.statement ?? '',
    isHolderRollingBack: isHolderRollingBack(state, lock),
    ...(holder !== undefined && isFailed(holder.status) && { hasHolderFailed: true }),
  }
}

function isHolderRollingBack(state: CoordinatorState, lock: RowLock): boolean {
  const holder = state.transactions.get(lock.xid)
  return holder !== undefined && (isRollingBack(holder.status) || isFailed(holder.status))
}

/** Records the refusal, so that the timeline shows late or conflicting work. */
function recordRefusal(
  state: CoordinatorState,
  transaction: Transaction,
  command: RegisterBranchCommand,
  refusal: Refusal,
): void {
  const { clientId, resourceId } = command
  const reason = txMessageCatalog.format('tx.branchRefused', {
    clientId: splitClientId(clientId).processId,
    resourceId,
    error: refusal.text,
  })
  state.note(transaction, 'branchRefused', { at: command.now, reason })
}
