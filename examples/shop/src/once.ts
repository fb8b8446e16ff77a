/**
 * `npm start -- --once`: a bounded number of purchases while processes are killed, then the audit.
 * Its last line is one JSON object for machines; it succeeds only if every invariant holds.
 */
import { runWithContext, sleep, traceWork } from '@settee/kit'
import { formatTable } from 'settee/table'
import { auditSettlement, auditWhenQuiet, type Audit, type SettlementAudit } from './audit.ts'
import { serviceNames } from './databases.ts'
import { codeOf } from './errors.ts'
import { auditDeliveries, auditPayments, waitOutDeliveries } from './outside-audit.ts'
import { makePurchase, salePriceOf } from './purchases.ts'
import { refused, Sale, type Check } from './sale.ts'
import { readDoubt, waitOutDoubt, type Doubt } from './doubt.ts'
import type { Shop, Victim } from './shop.ts'
import { checkTakeover, settleAll, whenMidRun, type MidRun } from './takeover.ts'
import { bar, type ProgressLine } from './terminal.ts'
import { auditTraces, type Bought, type TraceAudit } from './trace-audit.ts'

export interface OnceOptions {
  readonly purchases: number
  readonly concurrency: number
  readonly seed: number
  /** The run is rejected with its reason when it aborts. */
  readonly signal: AbortSignal
}

/** Who is killed when which share of the purchases is through. */
const kills: readonly { readonly victim: Victim; readonly share: number }[] = [
  { victim: 'account', share: 0.3 },
  { victim: 'shipping', share: 0.6 },
  { victim: 'server', share: 0.6 },
]

/** The sale begins when this share of the purchases has begun: before anybody is killed. */
const saleShare = 0.2
const wrongPrice = 'a wrong price'

const doubtLimitMs = 120_000

/** @returns whether everything held. */
export async function runOnce(
  shop: Shop,
  options: OnceOptions,
  progress: ProgressLine,
): Promise<boolean> {
  const startedMs = performance.now()
  const sale = new Sale(shop, options.signal)
  const { outcomes, killed, bought, inFlight, midRun, ...changed } = await buy(
    shop,
    sale,
    options,
    progress,
  )
  progress.update('rolling out a wrong rule')
  const rollout = await sale.rollOutHarm()
  const settings = { ...changed, rollout, appliedCount: await sale.countApplied() }
  const tell = (what: string): void => {
    options.signal.throwIfAborted()
    progress.update(`waiting: ${what}`)
  }
  const doubt = await waitOutDoubt(shop.httpUrl, doubtLimitMs, ({ openCount, lockCount, lag }) =>
    tell(`${openCount} transactions open, ${lockCount} rows locked, ${lag} messages wait`),
  )
  tell('the last orders are being settled')
  await settleAll(shop, options.signal)
  const settlement = {
    ...(await auditSettlement(shop.databases)),
    takeover: await checkTakeover(shop, midRun),
  }
  const audit = await auditWhenQuiet(shop.databases, ({ undoRowCount }) =>
    tell(`${undoRowCount} undo rows are being deleted`),
  )
  tell('the last couriers are on their way')
  const outside = await checkOutside(shop, options.signal)
  const traces = await auditTraces(shop.httpUrl, bought, audit, (count) =>
    tell(`${count} traces are on their way`),
  )
  progress.end()
  return report({
    options,
    outcomes,
    killed,
    inFlight,
    doubt,
    audit,
    settlement,
    outside,
    traces,
    settings,
    startedMs,
  })
}

/** Number of purchases by what their caller was told: `ok` or an error code. */
type Outcomes = Map<string, number>

interface Buying {
  readonly outcomes: Outcomes
  readonly killed: readonly Victim[]
  readonly bought: readonly Bought[]
  readonly inFlight: Check
  readonly midRun: MidRun
  readonly price: Check
  readonly burst: Check
}

async function buy(
  shop: Shop,
  sale: Sale,
  options: OnceOptions,
  progress: ProgressLine,
): Promise<Buying> {
  const { purchases, concurrency, seed, signal } = options
  const outcomes: Outcomes = new Map()
  const killed: Victim[] = []
  const killing: Promise<void>[] = []
  const bought: Bought[] = []
  let nextNumber = 0
  let doneCount = 0
  let inFlight: Promise<Check> | undefined
  let midRun: Promise<MidRun> | undefined
  let price: Promise<Check> | undefined
  let burst: Promise<Check> | undefined

  async function kill(victim: Victim): Promise<void> {
    // The settlement begins at the first kill, so that the later ones need not wait for it.
    midRun ??= whenInFlight(shop, signal).then(() => whenMidRun(shop, signal))
    midRun.catch(() => {})
    if (victim !== 'account') await (inFlight ??= midRun.then(() => whenInFlight(shop, signal)))
    progress.log(`  ✗ SIGKILL to ${victim} after ${doneCount} purchases`)
    await shop.killAndRestart(victim)
    killed.push(victim)
    for (const one of bought) one.killed.push(victim)
    progress.log(`  ✓ ${victim} is back`)
  }

  async function lane(): Promise<void> {
    while (nextNumber < purchases) {
      const purchase = makePurchase(nextNumber++, seed)
      // Those under way may pay either price; who begins after the acknowledgement pays the new one.
      const isOnSale = nextNumber > saleShare * purchases
      if (isOnSale) {
        await (price ??= sale.begin())
        burst ??= sale.burst()
      }
      const saleAmount = salePriceOf(purchase.productId) * purchase.quantity
      const span = shop.tracer.open('internal', 'buy', undefined)!
      bought.push({ orderId: purchase.orderId, traceId: span.traceId, killed: [] })
      const answer = runWithContext({ span }, () => shop.orders.purchase(purchase, { signal }))
      const outcome = await traceWork(span, answer).then(
        ({ amount }) => (isOnSale && amount !== saleAmount ? wrongPrice : 'ok'),
        codeOf,
      )
      signal.throwIfAborted()
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
      doneCount++
      progress.update(`buying   ${bar(doneCount, purchases)}`)
      for (const due of kills.slice(killing.length)) {
        if (doneCount < due.share * purchases) break
        killing.push(kill(due.victim))
        // Awaited below, unless something else fails before.
        killing.at(-1)!.catch(() => {})
      }
    }
  }

  await Promise.all(Array.from({ length: concurrency }, lane))
  await Promise.all(killing)
  return {
    outcomes,
    killed,
    bought,
    inFlight: await inFlight!,
    midRun: await midRun!,
    price: await price!,
    burst: await burst!,
  }
}

/** The printer leaves the first shipments unanswered: once there is one, its message must come again. */
async function whenInFlight(shop: Shop, signal: AbortSignal): Promise<Check> {
  const name = 'messages in flight at the kill'
  const endMs = performance.now() + doubtLimitMs
  while ((await shop.databases.query('shipping', 'SELECT 1 FROM shipments LIMIT 1')).length === 0) {
    signal.throwIfAborted()
    if (performance.now() > endMs) return [name, 'nothing was shipped', false]
    await sleep(50)
  }
  const { lag } = await readDoubt(shop.httpUrl)
  return [name, String(lag), lag > 0]
}

interface Outside {
  readonly checks: readonly Check[]
  /** For the JSON line. */
  readonly counts: Readonly<Record<string, number>>
}

async function checkOutside(shop: Shop, signal: AbortSignal): Promise<Outside> {
  const { databases, bank, couriers } = shop
  const openSagas = await waitOutDeliveries(shop.httpUrl, signal)
  const { counts, wronglyCharged } = await auditPayments(databases, bank.books)
  const { charged, held, released, declined } = counts
  const deliveries = await auditDeliveries(databases, couriers.books)
  const { deliveredCount: delivered, compensatedCount: compensated, wronglyDelivered } = deliveries
  return {
    counts: { charged, holds: held, delivered, compensated, openSagas },
    checks: [
      checkNone('charged, once for each order', charged, wronglyCharged),
      [
        'holds left at the bank',
        `${held} (${released} released, ${declined} declined)`,
        held === 0,
      ],
      checkNone('delivered + compensated, once', `${delivered} + ${compensated}`, wronglyDelivered),
      ['sagas left open', String(openSagas), openSagas === 0],
      [
        'answers lost by bank + couriers',
        `${bank.lostAnswerCount} + ${couriers.lostAnswerCount}`,
        true,
      ],
    ],
  }
}

function checkNone(name: string, value: number | string, wrong: readonly string[]): Check {
  return [name, [value, ...wrong].join(', '), wrong.length === 0]
}

interface Findings {
  readonly options: OnceOptions
  readonly outcomes: Outcomes
  readonly killed: readonly Victim[]
  readonly inFlight: Check
  readonly doubt: Doubt
  readonly audit: Audit
  readonly settlement: SettlementAudit & { readonly takeover: readonly Check[] }
  readonly outside: Outside
  readonly traces: TraceAudit
  readonly settings: { price: Check; burst: Check; rollout: Check; appliedCount: number }
  readonly startedMs: number
}

function report(findings: Findings): boolean {
  const { options, outcomes, killed, doubt, audit, traces, startedMs } = findings
  const { price, burst, rollout, appliedCount } = findings.settings
  const harmedCount = (outcomes.get(refused) ?? 0) + (outcomes.get(wrongPrice) ?? 0)
  const { purchases } = options
  const committed = audit.xidOfOrder.size
  const told = outcomes.get('ok') ?? 0
  const checks: readonly Check[] = [
    ['purchases', String(purchases), true],
    ['committed', String(committed), committed > 0],
    ['rolled back', String(purchases - committed), true],
    // A caller that was told "bought" must find its order.
    ['told "bought"', String(told), told <= committed],
    ['transactions in doubt', String(doubt.openCount), doubt.openCount === 0],
    ['transactions that need a person', String(doubt.failedCount), doubt.failedCount === 0],
    ['orders half done', audit.halfDone.join(', ') || '0', audit.halfDone.length === 0],
    ['stock and money conserved', audit.isConserved ? 'yes' : 'NO', audit.isConserved],
    ['undo rows left', String(audit.undoRowCount), audit.undoRowCount === 0],
    ['global locks left', String(doubt.lockCount), doubt.lockCount === 0],
    ...checkMessages(findings),
    ...checkSettlement(findings),
    ...findings.outside.checks,
    ['complete traces', describeTraces(traces), traces.completeCount === purchases],
    ['killed and restarted', killed.join(', '), killed.length === kills.length],
    price,
    ['instances that acknowledged', String(appliedCount), appliedCount === serviceNames.length],
    burst,
    ['buyers limited or overcharged', String(harmedCount), harmedCount === 0],
    rollout,
  ]
  const rows = checks.map(([name, value, holds]) => [holds ? '✓' : '✗', name, value])
  print(`\n${formatTable(['', 'check', 'value'], rows)}\n`)
  const failures = [...outcomes]
    .filter(([code]) => code !== 'ok')
    .map(([code, n]) => [code, `${n}`])
  if (failures.length > 0) print(`${formatTable(['what buyers were told', 'times'], failures)}\n`)
  if (audit.defenceRowCount > 0) {
    print(
      `  ${audit.defenceRowCount} defence rows keep late work of killed processes out; ` +
        'they hold no data\n  and are deleted after seven days\n',
    )
  }
  print(
    JSON.stringify({
      purchases,
      committed,
      rolledBack: purchases - committed - doubt.openCount,
      inDoubt: doubt.openCount,
      conserved: audit.isConserved && audit.halfDone.length === 0,
      undoRows: audit.undoRowCount,
      locks: doubt.lockCount,
      shipped: audit.shippedCount,
      settled: findings.settlement.settledCount,
      ...findings.outside.counts,
      traces: traces.completeCount,
      settingsApplied: appliedCount,
      rolloutTakenBack: rollout[2],
      burstContained: burst[2] && !outcomes.has(refused),
      killed,
      seconds: Number(((performance.now() - startedMs) / 1000).toFixed(1)),
    }),
  )
  return checks.every(([, , holds]) => holds)
}

function checkMessages({ audit, doubt, inFlight }: Findings): readonly Check[] {
  const { shippedCount, wronglyShipped: wrong } = audit
  const leftCount = doubt.lag + doubt.deadCount
  return [
    checkNone('shipped, once for each order', shippedCount, wrong),
    inFlight,
    ['messages left or dead', String(leftCount), leftCount === 0],
  ]
}

function checkSettlement({ settlement }: Findings): readonly Check[] {
  const { settledCount, wronglySettled: wrong, takeover } = settlement
  return [checkNone('settled, once for each order', settledCount, wrong), ...takeover]
}

function describeTraces({ completeCount, cutCount, firstGap }: TraceAudit): string {
  if (firstGap !== undefined) return `${completeCount}; ${firstGap}`
  return cutCount === 0
    ? `${completeCount}`
    : `${completeCount} (${cutCount} without spans of who was killed)`
}

function print(text: string): void {
  process.stdout.write(`${text}\n`)
}
