/**
 * Reserves xids, and begins their transactions; see reservations.ts. The limits were checked for the
 * reservation, and the client's function is already running, so such a begin is never refused.
 */
import { GlobalStatus } from '../protocol/status.ts'
import { createTransaction, startTimeout } from './begin.ts'
import type { BeginReservedCommand, ReserveCommand } from './commands.ts'
import { timeOut } from './ending.ts'
import { hasExpired, idOf, type Reservation } from './reservations.ts'
import { answered, type CommandResult, type Effect } from './result.ts'
import type { CoordinatorState } from './state.ts'
import type { Transaction } from './transaction.ts'

interface Use {
  readonly xid: string
  readonly now: number
}
type Apply<Command> = (state: CoordinatorState, command: Command) => CommandResult

export function reserve(state: CoordinatorState, command: ReserveCommand): CommandResult {
  const { terms, returnedId, now } = command
  state.lastId = Math.max(state.lastId, terms.firstId + terms.count - 1)
  state.reservations.takeBack(returnedId, terms)
  state.reservations.add(terms, now)
  return answered(GlobalStatus.Begin)
}

export function dropReservations(state: CoordinatorState): CommandResult {
  state.reservations.blocks = []
  return answered(GlobalStatus.Finished)
}

/** Idempotent. A transaction that is past its timeout is rolled back at once. */
export function beginReserved(
  state: CoordinatorState,
  command: BeginReservedCommand,
): CommandResult {
  const block = state.reservations.findUnused(command.xid)
  if (block === undefined) return addKey(state, command)
  return beginAndApply(state, block, command, () => {
    addKey(state, command)
    return timeOut(state, { kind: 'timeOut', xid: command.xid, now: command.now })
  })
}

/** Applies a commit, which needs no earlier record to begin a reserved xid. */
export function beginAndCommit<Command extends Use>(
  state: CoordinatorState,
  command: Command,
  commit: Apply<Command>,
): CommandResult {
  const block = state.reservations.findUnused(command.xid)
  if (block === undefined || hasExpired(block, command.now)) return commit(state, command)
  return beginAndApply(state, block, command, commit)
}

/** The transaction that a reserved xid would begin now. It is not part of the state. */
export function previewReserved(state: CoordinatorState, use: Use): Transaction | undefined {
  const block = state.reservations.findUnused(use.xid)
  return block && createReserved(block, use)
}

function createReserved(block: Reservation, { xid, now }: Use): Transaction {
  // The client took the xid at this time or earlier, so the timeout never starts too early.
  return createTransaction(xid, idOf(xid), block, Math.min(now, block.usableUntil))
}

function beginAndApply<Command extends Use>(
  state: CoordinatorState,
  block: Reservation,
  command: Command,
  apply: Apply<Command>,
): CommandResult {
  const transaction = createReserved(block, command)
  state.reservations.markUsed(block, transaction.transactionId)
  state.add(transaction)
  const result = apply(state, command)
  const effects: Effect[] = [{ kind: 'reservationUsed', transaction, callerHash: block.callerHash }]
  if (transaction.status === GlobalStatus.Begin) effects.push(startTimeout(transaction))
  effects.push(...result.effects)
  return { ...result, effects }
}

/** Adds the business key, also if another process's request has begun the transaction. */
function addKey(state: CoordinatorState, { xid, name }: BeginReservedCommand): CommandResult {
  const transaction = state.transactions.get(xid)
  if (transaction !== undefined && name.startsWith(`${transaction.name} [`)) transaction.name = name
  return answered(transaction?.status ?? GlobalStatus.Finished)
}
