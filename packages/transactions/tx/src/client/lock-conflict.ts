/**
 * Builds the application's error for a refused global lock. On the wire the refusal is one string:
 * Seata's text, followed by Settee's explanation (core/refusal.ts). The protocol has no separate
 * fields for the details, so they are parsed from that string.
 */
import { findEnclosingScope, type SetteeError } from '@settee/kit/internal'
import { txError } from '../errors.ts'
import { txMessageCatalog } from '../message-catalog.ts'

const heldRowPattern =
  /\brow (?<row>.{1,1000}?) of .{1,1000}? is (?:held by|next for) xid = (?<holder>\S+)/s
const deadlockPrefix = 'deadlock: '

/** Returns an error that states the remedy, and the lock holder if the coordinator has named it. */
export function lockConflictError(
  refusal: string,
  details: Readonly<Record<string, unknown>>,
): SetteeError {
  const held = heldRowPattern.exec(refusal)?.groups
  const allDetails = { ...details, ...held }
  return (
    findSelfWait(`row ${held?.['row']}`, held?.['holder'], allDetails) ??
    txError('SETTEE_TX_LOCK_CONFLICT', describeConflict(refusal), { details: allDetails })
  )
}

/** Returns the error for a transaction that cannot commit because of what it has read. */
export function readConflictError(
  xid: string,
  error: string,
  details: Readonly<Record<string, unknown>> = {},
): SetteeError {
  const reason = txMessageCatalog.identify(error)
  const writer = reason?.code === 'tx.readUndecided' ? reason.values['xid'] : undefined
  const message = txMessageCatalog.format('tx.readConflict', { xid, error })
  return (
    findSelfWait(`a row that ${xid} has read`, writer, { xid, ...details }) ??
    txError('SETTEE_TX_LOCK_CONFLICT', message, { details: { xid, ...details } })
  )
}

/**
 * Returns an error if the holder is a transaction whose function has started the waiting work. The
 * wait is not refused in advance, because it ends well if the function does not await that work.
 */
function findSelfWait(
  row: string,
  holder: string | undefined,
  details: Readonly<Record<string, unknown>>,
): SetteeError | undefined {
  if (holder === undefined || findEnclosingScope(holder) === undefined) return undefined
  const message =
    `${row} is held by the enclosing global transaction ${holder}, which cannot end while it ` +
    'awaits this work; remove tx.outside() or REQUIRES_NEW so that the work joins it, or start the ' +
    'work with tx.afterCommit()'
  return txError('SETTEE_TX_LOCK_CONFLICT', message, {
    details: { ...details, enclosingXid: holder },
  })
}

function describeConflict(refusal: string): string {
  const { why: explanation, error = refusal } = txMessageCatalog.identify(refusal)?.values ?? {}
  // Seata's own coordinator gives no explanation.
  if (explanation === undefined) return txMessageCatalog.format('tx.lockConflict', { error })
  if (explanation.startsWith(deadlockPrefix)) {
    return txMessageCatalog.format('tx.deadlock', {
      error: explanation.slice(deadlockPrefix.length),
    })
  }
  const hasFailed = txMessageCatalog.identify(explanation)?.code === 'tx.rowHeldByFailure'
  return txMessageCatalog.format(hasFailed ? 'tx.lockHeldByFailure' : 'tx.lockConflict', {
    error: explanation,
  })
}
