/**
 * `npm start -- --once`: runs a fixed number of purchases while processes are killed, then audits
 * the data. The last line of output is a JSON summary. The run succeeds only if every invariant
 * holds.
 */
import { auditSettlement, auditAfterCleanup, type Audit } from './audit.ts'
import { Workload, type WorkloadOptions } from './workload.ts'
import {
  injectSingleNodeFaults,
  injectNodeFaults,
  type FaultResult,
  type NodeFaultOptions,
} from './inject-faults.ts'
import { Failover } from './failover/scenario.ts'
import { Faults } from './nodes/faults.ts'
import { auditDeliveries, auditPayments, waitForDeliveries } from './external-audit.ts'
import { Sale } from './sale.ts'
import { checkNone, type CheckResults } from './checks.ts'
import { waitForPendingWork } from './pending-work.ts'
import { auditPoints } from './points-audit.ts'
import { report, type Findings } from './report.ts'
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
  progress.update('[1/4] buying')
  await faults?.whenHealthy()
  await faults?.checkPartitions()
  const buying = workload.during(injectFaults(workload, faults, options, failover), faults?.gaps)
  const restarts = [upgradeMesh(workload, progress), killPoints(workload, options)]
  const [{ faultResult, ...changed }] = await Promise.all([buying, Promise.all(restarts)])
  progress.update('[2/4] rolling out a bad rate limit, which Settee must roll back')
  const rollout = await sale.rollOutBadRule()
  const settings = { ...changed, rollout, appliedCount: await sale.countApplied() }
  const results = await waitForResults(workload, faultResult, progress)
  const { audit, traces } = results
  progress.update('[4/4] auditing the databases')
  const optional = await checkOptionalParts(workload, audit, traces, faults, failover)
  progress.end()
  const findings = {
    ...results,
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
    returns: await workload.returns.audit(),
    settings,
    startedMs,
    isCalm: options.isCalm,
  }
  return report(findings, progress)
}

/** Waits for each kind of work that the purchases have caused, and reads its result. */
async function waitForResults(
  workload: Workload,
  faultResult: FaultResult,
  progress: ProgressLine,
): Promise<
  Pick<Findings, 'pending' | 'audit' | 'settlement' | 'external' | 'invoices' | 'traces'>
> {
  const { shop, signal } = workload
  const showWaiting = (what: string): void => {
    signal.throwIfAborted()
    progress.update(`[3/4] waiting: ${what}`)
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
  await settleAll(shop, signal)
  const settlement = {
    ...(await auditSettlement(shop.databases)),
    takeover: faultResult.midRun ? await checkTakeover(shop, faultResult.midRun) : [],
  }
  const audit = await auditAfterCleanup(shop.databases, ({ undoRowCount }) =>
    showWaiting(`${undoRowCount} undo rows are being deleted`),
  )
  showWaiting('the last deliveries are in progress')
  const external = await checkExternal(shop, signal)
  const traces = await auditTraces(shop, workload.bought, audit, (count) =>
    showWaiting(`${count} traces are still incomplete`),
  )
  return { pending, audit, settlement, external, invoices, traces }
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
