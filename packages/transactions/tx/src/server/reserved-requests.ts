/**
 * Begins a reserved xid for the first request that names it, whichever process sends that.
 *
 *     the owner's notice    its record rides with the next flush
 *     the owner's commit    begins and commits in one record
 *     a registration        follows the begin in the same flush
 *     a status query        begins no recovered xid, whose timeout could undo a lost commit
 *     any other request     is served when the begin has been applied
 */
import type { SetteeError } from '@settee/kit/internal'
import { hasExpired, isOwner, type Reservation } from '../core/reservations.ts'
import { answered } from '../core/result.ts'
import { unmarkXid } from '../protocol/carried.ts'
import { MessageType, type GlobalStatusRequest, type RequestMessage } from '../protocol/index.ts'
import { beginNotice } from '../protocol/reservation.ts'
import { GlobalStatus } from '../protocol/status.ts'
import { maxNameLength } from '../protocol/transaction-name.ts'
import type { ClientRights } from './client-rights.ts'
import type { CoordinatorShell } from './coordinator.ts'
import type { Reply } from './settle-waiters.ts'

interface Client {
  readonly applicationId: string
  readonly rights: ClientRights
}

/** How the connection has registered. */
type Role = typeof MessageType.RegisterTM | typeof MessageType.RegisterRM | undefined

/** Returns the reserved xid that must begin before the request is served, if any. */
export function findXidToBegin(
  shell: CoordinatorShell,
  client: Client,
  message: RequestMessage,
  role: Role,
): string | undefined {
  if (!('xid' in message) || !needsBegin(message, role)) return undefined
  const xid = unmarkXid(message.xid) ?? message.xid
  const block = shell.begins.findReserved(xid)
  if (block === undefined) return undefined
  if (message.type === MessageType.GlobalStatus && shell.begins.isRecovered(xid)) return undefined
  const isOwnCommit = message.type === MessageType.GlobalCommit && owns(client, block)
  return isOwnCommit && !hasExpired(block, shell.now()) ? undefined : xid
}

/**
 * A resource manager reports, and asks for a status, only if it has a branch. If the xid has not
 * begun, a restore has lost that branch, and it must become an orphan.
 */
function needsBegin(message: RequestMessage, role: Role): boolean {
  switch (message.type) {
    case MessageType.GlobalStatus:
      return role === MessageType.RegisterTM && !message.extraData.startsWith(beginNotice)
    case MessageType.BranchRegister:
    case MessageType.GlobalCommit:
    case MessageType.GlobalRollback:
    case MessageType.GlobalReport:
      return true
    default:
      return false
  }
}

/** Only a transaction manager sees a recovered xid as open; see {@link needsBegin}. */
export function findStatus(shell: CoordinatorShell, xid: string, role: Role): GlobalStatus {
  const isOpen = role === MessageType.RegisterTM && shell.begins.isRecovered(xid)
  return isOpen ? GlobalStatus.Begin : shell.statusOf(xid)
}

/** Begins `xid`, and calls `proceed` as soon as `message` may be served. */
export function beginBefore(
  { begins }: CoordinatorShell,
  xid: string,
  message: RequestMessage,
  proceed: (error: SetteeError | undefined) => void,
): void {
  if (message.type !== MessageType.BranchRegister || message.xid !== xid)
    return begins.beginReserved(xid, '', proceed)
  // A journal either refuses a command at once, or fails it together with all later ones.
  let refusal: SetteeError | undefined
  if (!begins.isBeginning(xid)) begins.beginReserved(xid, '', (error) => (refusal = error))
  proceed(refusal)
}

/** Serves the notice that a client has taken a reserved xid. Only its owner may add a key. */
export function acceptNotice(
  shell: CoordinatorShell,
  client: Client,
  { xid, extraData }: GlobalStatusRequest,
  reply: Reply,
): void {
  const name = extraData.slice(beginNotice.length, beginNotice.length + maxNameLength)
  const block = shell.begins.findReserved(xid)
  if (block && owns(client, block)) shell.begins.beginEarly(block, xid, name, reply)
  else if (mayAddKey(shell, client, xid, name)) shell.begins.beginReserved(xid, name, reply)
  else shell.confirm((error) => reply(error, error ? undefined : answered(shell.statusOf(xid))))
}

function mayAddKey(
  { state }: CoordinatorShell,
  client: Client,
  xid: string,
  name: string,
): boolean {
  const transaction = state.transactions.get(xid)
  if (transaction?.applicationId !== client.applicationId) return false
  return transaction.name !== name && client.rights.checkEnd(transaction) === undefined
}

function owns({ applicationId, rights }: Client, block: Reservation): boolean {
  return isOwner(block, { applicationId, callerHash: rights.callerHash })
}
