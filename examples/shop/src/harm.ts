/**
 * What is done to the shop while a bounded run buys.
 *
 *     alone       account ─► shipping with the control plane
 *     --nodes     account ─► shipping with the leader ─► each other node ─► pause ─► network cut
 *     --standby   account ─► shipping with the journal's PostgreSQL
 *     --rolling   each node stops in order and starts again, and nothing else
 */
import { sleep } from '@settee/kit'
import { readDoubt } from './doubt.ts'
import type { Faults } from './nodes/faults.ts'
import { probeDuring } from './nodes/probes.ts'
import type { Check, Verdict } from './sale.ts'
import type { Shop, Victim } from './shop.ts'
import { whenMidRun, type MidRun } from './takeover.ts'

/** The run, as those see it who harm it. */
export interface Target {
  readonly shop: Shop
  readonly signal: AbortSignal
  /** Resolves when this share of the purchases is through. */
  readonly whenThrough: (share: number) => Promise<void>
  /** Resolves when it is back. */
  readonly kill: (victim: Victim) => Promise<void>
}

export interface Harm extends Verdict {
  /** The settlement when its worker was killed. */
  readonly midRun?: MidRun
}

export interface NodeHarmOptions {
  readonly rolling: boolean
  readonly standby: 'sync' | 'async' | undefined
}

const firstShare = 0.3
const secondShare = 0.6
const shipmentLimitMs = 120_000
const nothingShipped = 'nothing was shipped'

export async function harmAlone(target: Target): Promise<Harm> {
  const { whenThrough, kill } = target
  await whenThrough(firstShare)
  const killBoth = async (): Promise<Harm> => {
    const harm = await whenWorst(target, secondShare)
    await Promise.all([kill('shipping'), kill('server')])
    return harm
  }
  return (await Promise.all([killBoth(), kill('account')]))[0]
}

/** One fault after the other, so that each has a gap of its own. */
export async function harmNodes(
  target: Target,
  faults: Faults,
  { rolling, standby }: NodeHarmOptions,
): Promise<Harm> {
  const { shop, signal, whenThrough, kill } = target
  await whenThrough(firstShare)
  if (rolling) return probeDuring(shop, signal, () => faults.restartEach())
  if (standby === 'async') return faults.loseCommits()
  await faults.during('account service replaced', () => kill('account'))
  const harm = await whenWorst(target, firstShare)
  if (standby === 'sync') {
    await Promise.all([faults.promoteStandby(), kill('shipping')])
  } else {
    await faults.killEach(() => kill('shipping'))
    await faults.pauseLeader()
    await faults.cutOffLeader()
  }
  return harm
}

/** Waits until shipping has booked money and shipped parcels, and has told nobody of either. */
async function whenWorst({ shop, signal, whenThrough }: Target, share: number): Promise<Harm> {
  const first = await whenInFlight(shop, signal)
  if (first[1] === nothingShipped) return { checks: [first], counts: {} }
  const midRun = await whenMidRun(shop, signal)
  await whenThrough(share)
  return { midRun, checks: [await whenInFlight(shop, signal)], counts: {} }
}

/** The printer leaves the first shipments unanswered: once there is one, its message must come again. */
async function whenInFlight(shop: Shop, signal: AbortSignal): Promise<Check> {
  const name = 'messages in flight at the kill'
  const endMs = performance.now() + shipmentLimitMs
  while ((await shop.databases.query('shipping', 'SELECT 1 FROM shipments LIMIT 1')).length === 0) {
    signal.throwIfAborted()
    if (performance.now() > endMs) return [name, nothingShipped, false]
    await sleep(50)
  }
  const { lag } = await readDoubt(shop.httpUrl)
  return [name, String(lag), lag > 0]
}
