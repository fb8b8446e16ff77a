/**
 * Rounds of random kills. While purchases run continuously, one to three processes of the shop,
 * including database servers, are killed at seeded random times and restarted.
 *
 * ```
 * buy ── some end ── kill ── some end ── kill … all restarted ── some succeed ── stop buying
 *     ── nothing pending ── audit with SQL ── kill the control plane: its journal must agree
 * ```
 *
 * A round advances on events, not on time: purchases have ended or succeeded, processes are ready,
 * or the coordinator has no open transaction.
 */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { createSeededRandom, isSetteeError, sleep, systemClock, type Random } from '@settee/kit'
import { auditSettlement, auditAfterCleanup, type Audit } from '../../src/audit.ts'
import { auditDeliveries, auditPayments, waitForDeliveries } from '../../src/external-audit.ts'
import { makePurchase } from '../../src/purchases.ts'
import { waitForPendingWork } from '../../src/pending-work.ts'
import type { Shop, Victim } from '../../src/shop.ts'
import { settleAll } from '../../src/takeover.ts'

export interface RoundsOptions {
  /** A shop that runs with `--db mixed`. */
  readonly shop: Shop
  readonly seed: number
  readonly victims: readonly Victim[]
  readonly maxRounds: number
  /** No round starts after this time, in ms. */
  readonly maxMs: number
  readonly onRound: (report: RoundReport) => void
}

export interface RoundReport {
  readonly round: number
  readonly killed: readonly Victim[]
  readonly askedCount: number
  readonly boughtCount: number
  readonly seconds: number
  /** One message per violated invariant. */
  readonly violations: readonly string[]
}

const buyerCount = 8
const mostKills = 3
/**
 * Between two kills, at most this many purchases end, followed by a pause of at most `mostPauseMs`.
 */
const mostEndedBetweenKills = 12
const mostPauseMs = 60
/** The shop counts as recovered when this many purchases have succeeded after the last restart. */
const boughtAfterRestart = 4
const recoveryLimitMs = 60_000
const pendingLimitMs = 60_000

/** Stops after the first round with a violation, because later rounds would only repeat it. */
export async function runRounds(options: RoundsOptions): Promise<readonly RoundReport[]> {
  const random = createSeededRandom(options.seed)
  const buyers = new Buyers(options.shop, options.seed)
  const reports: RoundReport[] = []
  const startedMs = performance.now()
  while (reports.length < options.maxRounds && performance.now() - startedMs < options.maxMs) {
    const report = await runRound(options, buyers, random, reports.length + 1)
    options.onRound(report)
    reports.push(report)
    if (report.violations.length > 0) break
  }
  return reports
}

/**
 * The final audit. It runs once, so that kills interrupt open sagas and job runs; errors stay
 * visible.
 */
export async function runFinalAudit(shop: Shop, t: TestContext): Promise<void> {
  const { databases, bank, couriers } = shop
  await settleAll(shop, t.signal)
  assert.deepEqual((await auditSettlement(databases)).wronglySettled, [])
  const payments = await auditPayments(databases, bank.records)
  assert.deepEqual(payments.wronglyCharged, [])
  const openCount = await waitForDeliveries(shop.httpUrl, t.signal)
  const { wronglyDelivered, ...counts } = await auditDeliveries(databases, couriers.records)
  assert.deepEqual({ openCount, wronglyDelivered }, { openCount: 0, wronglyDelivered: [] })
  t.diagnostic(JSON.stringify({ ...payments.counts, ...counts }))
}

async function runRound(
  { shop, victims }: RoundsOptions,
  buyers: Buyers,
  random: Random,
  round: number,
): Promise<RoundReport> {
  const startedMs = performance.now()
  const askedBefore = buyers.askedCount
  const boughtBefore = buyers.bought.length
  const stopBuying = buyers.start()
  const killed = await killAtRandom(shop, victims, buyers, random)
  const hasRecovered = await within(recoveryLimitMs, buyers.whenBought(boughtAfterRestart))
  await stopBuying()

  const violations = hasRecovered ? [] : ['nothing can be bought after all processes are back']
  violations.push(...(await findPendingWork(shop)))
  const audit = await auditAfterCleanup(shop.databases)
  violations.push(...findHalfDone(audit, buyers.bought), ...(await findHeld(shop)))
  const reported = await readStates(shop.httpUrl)
  await shop.killAndRestart('server')
  violations.push(...findDisagreement(audit, reported, await readStates(shop.httpUrl)))
  return {
    round,
    killed,
    askedCount: buyers.askedCount - askedBefore,
    boughtCount: buyers.bought.length - boughtBefore,
    seconds: (performance.now() - startedMs) / 1000,
    violations,
  }
}

/** A process may be killed while others are still restarting. */
async function killAtRandom(
  shop: Shop,
  victims: readonly Victim[],
  buyers: Buyers,
  random: Random,
): Promise<readonly Victim[]> {
  const left = [...victims]
  const restarting: Promise<void>[] = []
  const killed: Victim[] = []
  const killCount = 1 + random.below(mostKills)
  while (killed.length < killCount) {
    await buyers.whenEnded(1 + random.below(mostEndedBetweenKills))
    await sleep(random.below(mostPauseMs))
    const [victim] = left.splice(random.below(left.length), 1)
    killed.push(victim!)
    restarting.push(shop.killAndRestart(victim!))
  }
  await Promise.all(restarting)
  return killed
}

/** Buyers that continue after any error. The audit checks the failed purchases. */
class Buyers {
  readonly #shop: Shop
  readonly #seed: number
  /** The orders that were confirmed to their buyer. */
  readonly bought: string[] = []
  askedCount = 0
  #endedCount = 0
  #watchers: (() => void)[] = []

  constructor(shop: Shop, seed: number) {
    this.#shop = shop
    this.#seed = seed
  }

  /** Returns a function that stops the buyers, and resolves when the last purchase has ended. */
  start(): () => Promise<void> {
    let isOpen = true
    const lane = async (): Promise<void> => {
      while (isOpen) await this.#buy()
    }
    const lanes = Promise.all(Array.from({ length: buyerCount }, lane))
    return async () => {
      isOpen = false
      await lanes
    }
  }

  /** Resolves when `count` more purchases have succeeded or failed. */
  whenEnded(count: number): Promise<void> {
    const goal = this.#endedCount + count
    return this.#when(() => this.#endedCount >= goal)
  }

  /** Resolves when `count` more purchases have succeeded. */
  whenBought(count: number): Promise<void> {
    const goal = this.bought.length + count
    return this.#when(() => this.bought.length >= goal)
  }

  async #buy(): Promise<void> {
    const purchase = makePurchase(this.askedCount++, this.#seed)
    try {
      await this.#shop.orders.purchase(purchase)
      this.bought.push(purchase.orderId)
    } catch (error) {
      if (!isSetteeError(error)) throw error
    }
    this.#endedCount++
    for (const check of this.#watchers) check()
  }

  #when(isReached: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const check = (): void => {
        if (!isReached()) return
        this.#watchers = this.#watchers.filter((other) => other !== check)
        resolve()
      }
      this.#watchers.push(check)
    })
  }
}

/** Returns whether `event` resolved within `limitMs`. */
function within(limitMs: number, event: Promise<void>): Promise<boolean> {
  return new Promise((resolve) => {
    const limit = systemClock.after(limitMs, () => resolve(false))
    void event.then(() => {
      limit.cancel()
      resolve(true)
    })
  })
}

async function findPendingWork(shop: Shop): Promise<readonly string[]> {
  const pending = await waitForPendingWork(shop.httpUrl, pendingLimitMs, () => {})
  return Object.entries(pending)
    .filter(([, count]) => count > 0)
    .map(([what, count]) => `${what} is ${count} after ${pendingLimitMs} ms without purchases`)
}

/** Finds prepared XA branches and card holds. Each statement covers its whole database server. */
async function findHeld({ databases, bank }: Shop): Promise<readonly string[]> {
  const prepared = [
    ...(await databases.query('order', 'SELECT gid AS data FROM pg_prepared_xacts')),
    ...(await databases.query('stock', 'XA RECOVER')),
  ]
  const { wronglyCharged } = await auditPayments(databases, bank.records)
  return [...prepared.map(({ data }) => `still prepared: ${String(data)}`), ...wronglyCharged]
}

function findHalfDone(audit: Audit, bought: readonly string[]): readonly string[] {
  const violations: string[] = []
  if (audit.wrongCarts.length > 0) violations.push(`wrong carts: ${audit.wrongCarts.join(', ')}`)
  if (audit.halfDone.length > 0) violations.push(`half done: ${audit.halfDone.join(', ')}`)
  violations.push(...audit.wronglyShipped.map((how) => `shipped: ${how}`))
  if (!audit.isConserved) violations.push('stock or money is not conserved')
  if (audit.undoRowCount > 0) violations.push(`${audit.undoRowCount} undo rows are left`)
  const lost = bought.filter((orderId) => !audit.xidOfOrder.has(orderId))
  if (lost.length > 0) violations.push(`bought and lost: ${lost.slice(0, 10).join(', ')}`)
  return violations
}

/** `active`, `retrying`, `committed`, `rolledBack` or `failed`, by xid. */
type States = ReadonlyMap<string, string>

interface TransactionPage {
  readonly items: readonly { readonly xid: string; readonly state: string }[]
  /** The cursor of the next page, or null on the last page. */
  readonly next: string | null
}

/** Reads the state of each transaction that the coordinator still retains. */
async function readStates(httpUrl: string): Promise<States> {
  const states = new Map<string, string>()
  let before: string | null = null
  do {
    const query: string = before === null ? '' : `&before=${before}`
    const response = await fetch(`${httpUrl}/api/v1/tx/transactions?limit=200${query}`)
    const page = (await response.json()) as TransactionPage
    for (const { xid, state } of page.items) states.set(xid, state)
    before = page.next
  } while (before !== null)
  return states
}

/**
 * The coordinator's state before the kill, its replayed journal and the databases must all agree.
 */
function findDisagreement(audit: Audit, reported: States, replayed: States): readonly string[] {
  const violations: string[] = []
  const ordered = new Set(audit.xidOfOrder.values())
  for (const [xid, state] of reported) {
    if (replayed.get(xid) !== state) {
      violations.push(`${xid} was ${state}, and is ${replayed.get(xid)} after the restart`)
    }
    if ((state === 'committed') !== ordered.has(xid)) {
      violations.push(`${xid} is ${state}, but its order is ${ordered.has(xid) ? '' : 'not '}there`)
    }
  }
  return violations.slice(0, 10)
}
