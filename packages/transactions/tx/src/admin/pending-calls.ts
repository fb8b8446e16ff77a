/**
 * A repair or a retry is answered before the branch is called. The transaction's timeline later
 * shows how that call has ended, which completes the entry in the change log.
 */
import type { Outcome } from '@settee/boot/internal'
import type { TimelineEntry, TransactionDetail } from '../api.ts'
import { txMessageCatalog } from '../message-catalog.ts'

/** Stored in the change log. @format */
export interface PendingCall {
  readonly xid: string
  readonly branchId: string
  /** The time of the timeline entry that the action has added. */
  readonly resumedAt: number
  /** A repair stays in force while its calls fail for a passing reason. A retry is one call. */
  readonly isRepair: boolean
  /** What the change log says if the call succeeds. */
  readonly effect: Pick<Outcome, 'message' | 'before' | 'after'>
}

/** Call it directly after the action. */
export function describeCall(
  { xid, timeline }: TransactionDetail,
  call: Omit<PendingCall, 'xid' | 'resumedAt'>,
): PendingCall {
  return { xid, resumedAt: timeline.findLast(({ kind }) => kind === 'resumed')?.at ?? 0, ...call }
}

/** Returns undefined while the call has not ended. */
export function findCallOutcome(
  transaction: TransactionDetail | undefined,
  call: PendingCall,
): Outcome | undefined {
  const { timeline = [], branches = [] } = transaction ?? {}
  const start = timeline.findLastIndex(
    ({ kind, at }) => kind === 'resumed' && at === call.resumedAt,
  )
  if (start < 0) return { outcome: 'lost', refusal: txMessageCatalog.format('tx.outcomeLost') }
  const end = timeline.slice(start + 1).find((entry) => endsCall(entry, call))
  if (end === undefined) return undefined
  const failed = (refusal: string): Outcome => ({ outcome: 'failed', refusal })
  if (end.kind === 'branchResolved') return failed(txMessageCatalog.format('tx.resolvedInstead'))
  if (end.kind === 'branchFailed') {
    const report = branches.find(({ branchId }) => branchId === call.branchId)?.dirty
    return failed(report?.message ?? end.reason)
  }
  const hasFailed = end.kind === 'branchRetry' || end.status?.endsWith('Failed') === true
  return hasFailed ? failed(end.reason) : { outcome: 'done', ...call.effect }
}

function endsCall({ kind, branchId }: TimelineEntry, call: PendingCall): boolean {
  if (kind === 'ended') return true
  // The call that ends a Seata saga has the id -1 here.
  if (branchId !== call.branchId && branchId !== '-1') return false
  if (kind === 'branchRetry') return !call.isRepair
  return ['branchCommitted', 'branchRolledBack', 'branchFailed', 'branchResolved'].includes(kind)
}
