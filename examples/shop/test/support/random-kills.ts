/**
 * End-to-end atomicity: the shop's processes are killed at random times during purchases, and in
 * the end every purchase is in all databases or in none.
 *
 * `KILL_ROUNDS` sets the number of kills, and `KILL_SEED` their order and times.
 */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { createSeededRandom, isSetteeError, sleep } from '@settee/kit'
import { auditShop } from '../../src/audit.ts'
import { makePurchase } from '../../src/purchases.ts'
import { waitForPendingWork } from '../../src/pending-work.ts'
import { startShop, type Shop, type Victim } from '../../src/shop.ts'
import { runFinalAudit } from './kill-rounds.ts'

const victims: readonly Victim[] = ['server', 'order', 'stock', 'account', 'shipping']
const buyerCount = 12
const pendingLimitMs = 60_000

interface Run {
  readonly db: string
  readonly killCount: number
  readonly seed: number
  /** Longest time from a restart to the next kill, in ms. */
  readonly longestPauseMs: number
}

export async function killDuringPurchases(t: TestContext, usual: Run): Promise<void> {
  const killCount = Number(process.env['KILL_ROUNDS'] ?? usual.killCount)
  const run = { ...usual, killCount, seed: Number(process.env['KILL_SEED'] ?? usual.seed) }
  const { db, seed } = run
  const shop = await startShop({
    db,
    ports: { http: 0, tx: 0, registry: 0, observe: 0 },
    // Run the job every second, so that kills interrupt its runs.
    settlementCron: '* * * * * ?',
    bankAnswerMs: 200,
    onProgress: () => {},
  })
  t.after(() => shop.stop())
  const killing = new AbortController()
  const confirmed: string[] = []
  const workload = buyUntil(shop, seed, killing.signal, confirmed)
  const killed = await killAtRandom(shop, run, confirmed)
  killing.abort()
  await workload

  const pending = await waitForPendingWork(shop.httpUrl, pendingLimitMs, () => {})
  assert.deepEqual(pending, {
    openCount: 0,
    lockCount: 0,
    failedCount: 0,
    lag: 0,
    deadCount: 0,
  })
  await runFinalAudit(shop, t)
  const audit = await auditShop(shop.databases)
  assert.deepEqual(audit.halfDone, [])
  assert.deepEqual(audit.wrongCarts, [])
  assert.deepEqual(audit.wronglyShipped, [])
  assert.equal(audit.isConserved, true)
  assert.equal(audit.undoRowCount, 0)
  assert.ok(audit.xidOfOrder.size >= confirmed.length)
  for (const orderId of confirmed) assert.ok(audit.xidOfOrder.has(orderId), `${orderId} is lost`)
  t.diagnostic(
    `killed ${killed.join(' ')}; ${confirmed.length} of ${audit.xidOfOrder.size} confirmed`,
  )
}

/** Buys until `signal` aborts. Failed purchases are ignored here and checked by the audit. */
async function buyUntil(
  shop: Shop,
  seed: number,
  signal: AbortSignal,
  confirmed: string[],
): Promise<void> {
  let nextNumber = 0
  const buyer = async (): Promise<void> => {
    while (!signal.aborted) {
      const purchase = makePurchase(nextNumber++, seed)
      try {
        await shop.orders.purchase(purchase)
        confirmed.push(purchase.orderId)
      } catch (error) {
        if (!isSetteeError(error)) throw error
      }
    }
  }
  await Promise.all(Array.from({ length: buyerCount }, buyer))
}

/**
 * Kills one process at a time, and waits for its restart. Every second kill also waits for a
 * successful purchase, so that a slow machine tests the same cases as a fast one.
 */
async function killAtRandom(shop: Shop, run: Run, confirmed: readonly string[]): Promise<Victim[]> {
  const { killCount, seed, longestPauseMs } = run
  const random = createSeededRandom(seed)
  const killed: Victim[] = []
  const left: Victim[] = []
  let boughtBefore = 0
  while (killed.length < killCount) {
    if (killed.length % 2 === 1) {
      while (confirmed.length === boughtBefore) await sleep(20)
      boughtBefore = confirmed.length
    }
    await sleep(random.below(longestPauseMs))
    // With any seed, each process is killed once before any is killed again.
    if (left.length === 0) left.push(...victims)
    const victim = left.splice(random.below(left.length), 1)[0]!
    await shop.killAndRestart(victim)
    killed.push(victim)
    // This can take minutes on a busy machine, and the test runner waits as long as there is
    // output.
    console.log(`${victim} is back`)
  }
  return killed
}
