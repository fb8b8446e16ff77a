/**
 * Measures a whole purchase in the example shop on PostgreSQL, with every trace recorded: the global
 * transaction over three services, and then the message, the shipment and the delivery saga. The
 * journal and PostgreSQL both flush before they answer. The cases are the purchases in flight.
 */
import { casesOf, createReport, fromAsync, measure } from '@settee/bench'
import type { BenchOptions, Figures, Row } from '@settee/bench'
import { addRounds, roundCountOf } from '@settee/bench/rounds'
import { cpuUsOf, familyCpuUsOf } from '@settee/bench/usage'
import { startPostgres } from '@settee/databases/postgres'
import { waitForDeliveries } from '@settee/example-shop/external-audit'
import { waitForPendingWork } from '@settee/example-shop/pending-work'
import { startShop, type Shop } from '@settee/example-shop/shop'
import manifest from '../package.json' with { type: 'json' }
import { childrenOf, growthOf, readSegments, readWakeUps } from './shop/counters.ts'

/** So many products and users are added that purchases rarely wait for each other's locks. */
const rowCount = 1000
const firstRow = 1000
const wholePurchase = 'whole purchase'

interface Participant {
  readonly name: string
  pids(): readonly number[]
  cpuUs(): number
  countFlushes?(): Promise<number>
}

export async function run(options: BenchOptions): Promise<Row[]> {
  const loads = casesOf(options, ['1', '8', '64']).map(Number)
  await using stack = new AsyncDisposableStack()
  const postgres = await startPostgres({ args: ['--fsync=on'] })
  stack.defer(() => postgres.stop())
  const shop = await startShop({
    db: postgres.url,
    isCalm: true,
    purchaseTimeoutMs: 30_000,
    ports: { http: 0, tx: 0, registry: 0, observe: 0 },
    onProgress: (message) => console.log(message),
  })
  stack.defer(() => shop.stop())
  const buy = await createBuyer(shop)
  const participants = listParticipants(shop, postgres.pid)
  const runLoad = async (inFlight: number, durationMs: number): Promise<Figures> => {
    const figures = await measure(
      { inFlight, start: fromAsync(buy.one), warmUpMs: 0, durationMs },
      options,
    )
    await settle(shop)
    return figures
  }
  await runLoad(8, options.quick ? 1000 : 20_000)
  const rounds = new Map(loads.map((inFlight) => [inFlight, [] as Map<string, Figures>[]]))
  for (let round = 0; round < roundCountOf(options); round++) {
    for (const inFlight of loads) {
      const load = () => runLoad(inFlight, options.quick ? 1000 : 3000)
      rounds.get(inFlight)!.push(await measureRound(participants, load, buy.count))
    }
  }
  const report = createReport('shop', options)
  for (const [inFlight, results] of rounds) {
    for (const system of results[0]!.keys()) {
      const version = system === 'PostgreSQL' ? '-' : manifest.version
      const names = { case: `${inFlight} in flight`, system, version }
      const figures = results.map((one) => one.get(system)!)
      addRounds(report, { ...names, ours: true, figures: {} }, figures)
    }
  }
  return report.rows()
}

async function createBuyer(
  shop: Shop,
): Promise<{ one: () => Promise<unknown>; count: () => number }> {
  const rows = `FROM generate_series(${firstRow}, ${firstRow + rowCount - 1}) AS i`
  await shop.databases.query('stock', `INSERT INTO stock SELECT 'product-' || i, 100, 1e6 ${rows}`)
  await shop.databases.query('account', `INSERT INTO accounts SELECT 'user-' || i, 1e8 ${rows}`)
  let count = 0
  return {
    count: () => count,
    one() {
      const row = firstRow + (++count % rowCount)
      const ids = { orderId: `order-${count}`, userId: `user-${row}`, productId: `product-${row}` }
      return shop.orders.purchase({ ...ids, quantity: 1, paymentDelayMs: 0 })
    },
  }
}

/** Waits until every transaction, message and delivery of the purchases is finished. */
async function settle({ httpUrl }: Shop): Promise<void> {
  const pending = await waitForPendingWork(httpUrl, 120_000, () => {})
  const openSagas = await waitForDeliveries(httpUrl, new AbortController().signal)
  if (openSagas > 0 || Object.values(pending).some((count) => count > 0))
    throw new Error(`work is left over: ${JSON.stringify({ ...pending, openSagas })}`)
}

function listParticipants(shop: Shop, postgresPid: number): Participant[] {
  const ofProcess = (name: string, pid: number): Participant => ({
    name,
    pids: () => [pid],
    cpuUs: () => cpuUsOf(pid),
  })
  const controlPlane = {
    ...ofProcess('control plane', shop.controlPlane.nodes[0]!.pid),
    countFlushes: () => countJournalFlushes(shop),
  }
  const postgres: Participant = {
    name: 'PostgreSQL',
    pids: () => [postgresPid, ...childrenOf(postgresPid)],
    cpuUs: () => familyCpuUsOf(postgresPid),
    async countFlushes() {
      const [row] = await shop.databases.query('order', 'SELECT sum(fsyncs) AS n FROM pg_stat_io')
      return Number(row!['n'])
    },
  }
  const services = shop.services.map(({ name, pid }) => ofProcess(name, pid))
  return [controlPlane, ...services, postgres, ofProcess('buyer, bank and couriers', process.pid)]
}

async function countJournalFlushes({ httpUrl }: Shop): Promise<number> {
  const text = await (await fetch(`${httpUrl}/metrics`)).text()
  const counts = [...text.matchAll(/^settee_journal_flush_seconds_count\S* (\S+)/gm)]
  if (counts.length === 0) throw new Error('the control plane reports no flushes')
  return counts.reduce((sum, [, count]) => sum + Number(count), 0)
}

/** Returns the figures of the whole purchase, and of each participant. */
async function measureRound(
  participants: readonly Participant[],
  load: () => Promise<Figures>,
  countPurchases: () => number,
): Promise<Map<string, Figures>> {
  const readCounters = async (one: Participant) => {
    const pids = one.pids()
    const flushes = (await one.countFlushes?.()) ?? 0
    return { flushes, segments: readSegments(pids), ...readWakeUps(pids) }
  }
  const before = await Promise.all(participants.map(readCounters))
  const cpuBeforeUs = participants.map((one) => one.cpuUs())
  const countBefore = countPurchases()
  const { opsPerSecond, p50Ms, p99Ms } = await load()
  const count = countPurchases() - countBefore
  const cpuAfterUs = participants.map((one) => one.cpuUs())
  const after = await Promise.all(participants.map(readCounters))
  const shares = after.map((end, i) => ({
    cpuUsPerOp: (cpuAfterUs[i]! - cpuBeforeUs[i]!) / count,
    flushesPerOp: (end.flushes - before[i]!.flushes) / count,
    // Each side of a round trip sends once.
    roundTripsPerOp: growthOf(before[i]!.segments, end.segments) / 2 / count,
    wakeUpsPerOp: growthOf(before[i]!.main, end.main) / count,
    handOffsPerOp: growthOf(before[i]!.others, end.others) / count,
  }))
  const metrics = Object.keys(shares[0]!) as (keyof (typeof shares)[number])[]
  const sums = metrics.map((key) => [key, shares.reduce((sum, one) => sum + one[key], 0)] as const)
  const whole = {
    opsPerSecond: opsPerSecond!,
    p50Ms: p50Ms!,
    p99Ms: p99Ms!,
    ...Object.fromEntries(sums),
  }
  return new Map<string, Figures>([
    [wholePurchase, whole],
    ...participants.map(({ name }, i) => [name, shares[i]!] as const),
  ])
}
