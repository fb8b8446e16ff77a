/** Turns the findings of `--once` into checks, and prints them as a table and as one JSON line. */
import { printable } from '@settee/kit'
import { formatTable } from 'settee/table'
import type { Audit, SettlementAudit } from './audit.ts'
import { describeBuyerErrors } from './buyer-errors.ts'
import { checkNone, type Check, type CheckResults } from './checks.ts'
import type { PendingWork } from './pending-work.ts'
import { refused } from './sale.ts'
import type { ProgressLine } from './terminal.ts'
import type { TraceAudit } from './trace-audit.ts'
import { wrongPrice, type Workload } from './workload.ts'

export interface Findings {
  readonly workload: Workload
  readonly faultResult: CheckResults
  readonly omissions: readonly string[]
  readonly pending: PendingWork
  readonly audit: Audit
  readonly settlement: SettlementAudit & { readonly takeover: readonly Check[] }
  readonly external: CheckResults
  readonly returns: CheckResults
  readonly invoices: CheckResults
  readonly traces: TraceAudit
  readonly settings: { price: Check; burst: Check; rollout: Check; appliedCount: number }
  readonly startedMs: number
  readonly isCalm: boolean
}

/** Returns whether all checks passed. If not, it first prints the warnings of the processes. */
export function report(findings: Findings, progress: ProgressLine): boolean {
  const { pending, audit, traces, startedMs } = findings
  const { outcomes, killed, bought, confirmed } = findings.workload
  const { price, burst, rollout, appliedCount } = findings.settings
  const { setteeServices, javaAccount } = findings.workload.shop
  const javaCalls = javaAccount?.callCount
  const affectedCount = (outcomes.get(refused) ?? 0) + (outcomes.get(wrongPrice) ?? 0)
  const purchases = bought.length
  const committed = audit.xidOfOrder.size
  const shards = audit.orderCounts.length > 1 ? audit.orderCounts : undefined
  const checks: readonly Check[] = [
    ['purchases', String(purchases), true],
    ['committed', String(committed), committed > 0],
    ...(shards ? [['orders on each shard', shards.join(' + '), true] as const] : []),
    ['rolled back', String(purchases - committed), true],
    // Every purchase that was confirmed to its caller must have an order.
    ['confirmed to the buyer', String(confirmed.size), confirmed.isSubsetOf(audit.xidOfOrder)],
    ['transactions in doubt', String(pending.openCount), pending.openCount === 0],
    ['transactions that need an operator', String(pending.failedCount), pending.failedCount === 0],
    ['partly written orders', audit.halfDone.join(', ') || '0', audit.halfDone.length === 0],
    ['stock and money conserved', audit.isConserved ? 'yes' : 'NO', audit.isConserved],
    ...checkStock(findings),
    ['undo rows left', String(audit.undoRowCount), audit.undoRowCount === 0],
    ['global locks left', String(pending.lockCount), pending.lockCount === 0],
    ...checkJava(javaCalls, committed),
    ...checkMessages(findings),
    ...checkSettlement(findings),
    ...findings.external.checks,
    ...findings.returns.checks,
    ...findings.invoices.checks,
    ['complete traces', describeTraces(traces), traces.firstGap === undefined],
    ['killed and restarted', killed.join(', ') || 'nobody', true],
    price,
    [
      'instances that applied the sale',
      String(appliedCount),
      appliedCount === setteeServices.length,
    ],
    burst,
    ['buyers throttled or overcharged', String(affectedCount), affectedCount === 0],
    rollout,
    ...findings.faultResult.checks,
  ]
  const hasPassed = printVerdict(checks, findings, progress)
  print(
    JSON.stringify({
      purchases,
      committed,
      rolledBack: purchases - committed - pending.openCount,
      inDoubt: pending.openCount,
      conserved: audit.isConserved && audit.halfDone.length === 0,
      undoRows: audit.undoRowCount,
      locks: pending.lockCount,
      shards: shards?.filter((count) => count > 0).length,
      javaCalls,
      shipped: audit.shippedCount,
      settled: findings.settlement.settledCount,
      ...findings.external.counts,
      ...findings.returns.counts,
      ...findings.invoices.counts,
      traces: traces.completeCount,
      settingsApplied: appliedCount,
      rolloutTakenBack: rollout[2],
      burstContained: burst[2] && !outcomes.has(refused),
      killed,
      ...findings.faultResult.counts,
      seconds: Number(((performance.now() - startedMs) / 1000).toFixed(1)),
    }),
  )
  return hasPassed
}

function printVerdict(
  checks: readonly Check[],
  findings: Findings,
  progress: ProgressLine,
): boolean {
  const failedCount = checks.filter(([, , holds]) => !holds).length
  if (failedCount > 0) progress.printDeferred()
  printTable(checks, findings)
  print(
    failedCount === 0
      ? '  The audit passed: nothing was lost, half done or done twice.\n'
      : `  The audit FAILED in ${failedCount} of ${checks.length} checks.\n`,
  )
  return failedCount === 0
}

function printTable(
  checks: readonly Check[],
  { workload, audit, omissions, isCalm }: Findings,
): void {
  const rows = checks.map(([name, value, holds]) => [holds ? '✓' : '✗', name, value])
  print(`\n${formatTable(['', 'check', 'value'], rows)}\n`)
  for (const text of describeBuyerErrors(workload.outcomes, isCalm)) print(`${text}\n`)
  if (audit.markerRowCount > 0) {
    print(
      `  ${audit.markerRowCount} marker rows in the undo logs block late writes of killed processes.\n` +
        '  They hold no data and are deleted after seven days.\n',
    )
  }
  for (const message of omissions) print(`  ${message}\n`)
}

/** Each committed order has been debited by the Java service. */
function checkJava(callCount: number | undefined, committedCount: number): readonly Check[] {
  if (callCount === undefined) return []
  return [['calls to the Java service', String(callCount), callCount >= committedCount]]
}

function checkStock({ audit, workload }: Findings): readonly Check[] {
  const carts = `${audit.checkoutCount} + ${workload.unpaidCartCount}`
  return [
    checkNone('carts deleted + restored, by cascade', carts, audit.wrongCarts),
    checkNone('sold products with updated_at', audit.soldProductCount, audit.unstampedProducts),
  ]
}

function checkMessages({ audit, pending }: Findings): readonly Check[] {
  const { shippedCount, wronglyShipped: wrong } = audit
  const leftCount = pending.lag + pending.deadCount
  return [
    checkNone('shipped once per order', shippedCount, wrong),
    ['unconsumed messages and dead letters', String(leftCount), leftCount === 0],
  ]
}

function checkSettlement({ settlement }: Findings): readonly Check[] {
  const { settledCount, wronglySettled: wrong, takeover } = settlement
  return [checkNone('settled once per order', settledCount, wrong), ...takeover]
}

function describeTraces({ completeCount, cutCount, firstGap }: TraceAudit): string {
  if (firstGap !== undefined) return `${completeCount}; ${firstGap}`
  return cutCount === 0
    ? `${completeCount}`
    : `${completeCount} (${cutCount} lack spans of killed processes)`
}

function print(text: string): void {
  process.stdout.write(`${printable(text)}\n`)
}
