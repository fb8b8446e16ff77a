/**
 * `npm start -- --once`: runs a fixed number of purchases while processes are killed, then audits
 * the data. The last line of output is a JSON summary. The run succeeds only if every invariant
 * holds.
 */
import { printable } from '@settee/kit'
import { formatTable } from 'settee/table'
import { auditSettlement, auditAfterCleanup, type Audit, type SettlementAudit } from './audit.ts'
import { Workload, wrongPrice, type WorkloadOptions } from './workload.ts'
import {
  injectSingleNodeFaults,
  injectNodeFaults,
  type FaultResult,
  type NodeFaultOptions,
} from './inject-faults.ts'
import { Failover } from './failover/scenario.ts'
import { Faults } from './nodes/faults.ts'
import { auditDeliveries, auditPayments, waitForDeliveries } from './external-audit.ts'
import { refused, Sale } from './sale.ts'
import { checkNone, type Check, type CheckResults } from './checks.ts'
import { waitForPendingWork, type PendingWork } from './pending-work.ts'
import { auditPoints } from './points-audit.ts'
import type { Shop, Victim } from './shop.ts'
import { checkTakeover, settleAll } from './takeover.ts'
import type { ProgressLine } from './terminal.ts'
import { auditTraces, type TraceAudit } from './trace-audit.ts'

export interface OnceOptions extends WorkloadOptions, NodeFaultOptions {
  /** If true, no process is killed. */
  readonly isCalm: boolean
  /** If true, the journal's old primary returns after the promotion of its standby. */
  readonly failover: boolean
}

const pendingLimitMs = 120_000

/** Returns whether all checks passed. */
export async function runOnce(
  shop: Shop,
  options: OnceOptions,
  progress: ProgressLine,
): Promise<boolean> {
  const startedMs = performance.now()
  const sale = new Sale(shop, options.signal)
  const workload = new Workload(shop, sale, options, progress)
  const nodes = shop.controlPlane.nodes.length
  const { faults, failover } = createClusterFaults(shop, options, progress)
  await faults?.whenHealthy()
  await faults?.checkPartitions()
  const buying = workload.during(injectFaults(workload, faults, options, failover), faults?.gaps)
  const restarts = [upgradeMesh(workload, progress), killPoints(workload, options)]
  const [{ faultResult, ...changed }] = await Promise.all([buying, Promise.all(restarts)])
  progress.update('rolling out a bad flow rule')
  const rollout = await sale.rollOutBadRule()
  const settings = { ...changed, rollout, appliedCount: await sale.countApplied() }
  const showWaiting = (what: string): void => {
    options.signal.throwIfAborted()
    progress.update(`waiting: ${what}`)
  }
  showWaiting('the last returns and invoices are in progress')
  const [invoices] = await Promise.all([workload.invoices.close(), workload.returns.whenEnded()])
  const pending = await waitForPendingWork(
    shop.httpUrl,
    pendingLimitMs,
    ({ openCount, lockCount, lag }) =>
      showWaiting(
        `${openCount} transactions open, ${lockCount} rows locked, ${lag} messages pending`,
      ),
  )
  showWaiting('the last orders are being settled')
  await settleAll(shop, options.signal)
  const settlement = {
    ...(await auditSettlement(shop.databases)),
    takeover: faultResult.midRun ? await checkTakeover(shop, faultResult.midRun) : [],
  }
  const audit = await auditAfterCleanup(shop.databases, ({ undoRowCount }) =>
    showWaiting(`${undoRowCount} undo rows are being deleted`),
  )
  showWaiting('the last deliveries are in progress')
  const external = await checkExternal(shop, options.signal)
  const traces = await auditTraces(shop, workload.bought, audit, (count) =>
    showWaiting(`${count} traces are still incomplete`),
  )
  const optional = await checkOptionalParts(workload, audit, traces, faults, failover)
  progress.end()
  return report({
    workload,
    faultResult: {
      checks: [...faultResult.checks, ...(faults?.checks ?? []), ...optional.checks],
      counts: {
        ...(faults && { nodes, ...faults.counts, longestGapMs: faults.gaps.longestMs }),
        ...faultResult.counts,
        ...optional.counts,
      },
    },
    omissions: faults?.omissions ?? [],
    pending,
    audit,
    settlement,
    external,
    returns: await workload.returns.audit(),
    invoices,
    traces,
    settings,
    startedMs,
  })
}

/** Returns neither for one node that keeps its journal in files. */
function createClusterFaults(
  shop: Shop,
  { failover, signal }: OnceOptions,
  progress: ProgressLine,
): { faults?: Faults; failover?: Failover } {
  if (shop.controlPlane.nodes.length === 1 && !failover) return {}
  const faults = new Faults(shop.controlPlane, progress, signal)
  return failover ? { faults, failover: new Failover(shop, faults, progress, signal) } : { faults }
}

async function injectFaults(
  workload: Workload,
  faults: Faults | undefined,
  options: OnceOptions,
  failover: Failover | undefined,
): Promise<FaultResult> {
  if (options.isCalm) return { checks: [], counts: {} }
  return faults
    ? injectNodeFaults(workload, faults, options, failover)
    : injectSingleNodeFaults(workload)
}

/** Upgrades the sidecars before the kills, and again after them. */
async function upgradeMesh(workload: Workload, progress: ProgressLine): Promise<void> {
  const { sidecars } = workload.shop
  if (sidecars === undefined) return
  for (const share of [0.1, 0.7]) {
    await workload.whenCompleted(share)
    await sidecars.upgrade()
    progress.log(`  ✓ new sidecars have taken over after ${workload.bought.length} purchases`)
  }
}

/** Kills the Python process, and later its runtime. */
async function killPoints(
  { shop, whenCompleted, kill }: Workload,
  { isCalm }: OnceOptions,
): Promise<void> {
  if (shop.points === undefined || isCalm) return
  await whenCompleted(0.15)
  await kill('points')
  await whenCompleted(0.45)
  await kill('points-runtime')
}

/** Audits what `--mesh`, `--python`, `--partitions`, `--diskless` and `--failover` add. */
async function checkOptionalParts(
  { shop, killed }: Workload,
  audit: Audit,
  traces: TraceAudit,
  faults: Faults | undefined,
  failover: Failover | undefined,
): Promise<CheckResults> {
  const partitions = await faults?.checkPartitions()
  const mesh = await shop.sidecars?.audit(audit.xidOfOrder.size)
  const points = shop.points && (await auditPoints(shop.databases, shop.points.databasePath))
  const archive = (await failover?.auditArchive(audit.xidOfOrder)) ?? []
  const folders = checkFolders(shop, traces)
  const countKills = (victim: Victim): number => killed.filter((one) => one === victim).length
  return {
    checks: [
      ...[mesh, points, partitions, folders].flatMap((one) => one?.checks ?? []),
      ...archive,
    ],
    counts: {
      ...partitions?.counts,
      ...folders.counts,
      ...mesh?.counts,
      ...(points && {
        ...points.counts,
        pythonKills: countKills('points'),
        runtimeKills: countKills('points-runtime'),
      }),
    },
  }
}

function checkFolders({ controlPlane }: Shop, { lostCount }: TraceAudit): CheckResults {
  if (!controlPlane.isDiskless) return { checks: [], counts: {} }
  const foldersDeleted = controlPlane.deletionTimesMs.length
  return {
    checks: [['folders deleted', `${foldersDeleted} (${lostCount} traces lost with them)`, true]],
    counts: { foldersDeleted, tracesLost: lostCount },
  }
}

async function checkExternal(shop: Shop, signal: AbortSignal): Promise<CheckResults> {
  const { databases, bank, couriers } = shop
  const openSagas = await waitForDeliveries(shop.httpUrl, signal)
  const { counts, wronglyCharged } = await auditPayments(databases, bank.records)
  const { charged, held, released, declined } = counts
  const deliveries = await auditDeliveries(databases, couriers.records)
  const { deliveredCount: delivered, compensatedCount: compensated, wronglyDelivered } = deliveries
  return {
    counts: { charged, holds: held, delivered, compensated, openSagas },
    checks: [
      checkNone('charged once per order', charged, wronglyCharged),
      [
        'holds left at the bank',
        `${held} (${released} released, ${declined} declined)`,
        held === 0,
      ],
      checkNone('delivered + compensated', `${delivered} + ${compensated}`, wronglyDelivered),
      ['sagas left open', String(openSagas), openSagas === 0],
      [
        'responses dropped by bank + couriers',
        `${bank.lostAnswerCount} + ${couriers.lostAnswerCount}`,
        true,
      ],
    ],
  }
}

interface Findings {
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
}

function report(findings: Findings): boolean {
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
  printTable(checks, findings)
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
  return checks.every(([, , holds]) => holds)
}

function printTable(checks: readonly Check[], { workload, audit, omissions }: Findings): void {
  const rows = checks.map(([name, value, holds]) => [holds ? '✓' : '✗', name, value])
  print(`\n${formatTable(['', 'check', 'value'], rows)}\n`)
  const failures = [...workload.outcomes]
    .filter(([code]) => code !== 'ok')
    .map(([code, n]) => [code, `${n}`])
  if (failures.length > 0)
    print(`${formatTable(['error returned to buyers', 'times'], failures)}\n`)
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
