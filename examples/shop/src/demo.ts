/**
 * The demo: makes purchases at a steady rate until Ctrl-C, and periodically kills a process unless
 * the run is calm. The console shows the results.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { isSetteeError } from '@settee/kit'
import { Invoices } from './invoices.ts'
import { Faults } from './nodes/faults.ts'
import { makePurchase } from './purchases.ts'
import { pointsVictims } from './python-points.ts'
import { Returns } from './returns.ts'
import type { Shop, Victim } from './shop.ts'
import type { ProgressLine } from './terminal.ts'

/** The pause between two purchases of one buyer, in ms. */
const pauseMs = 400
const buyerCount = 4
/** Time between two kills, in ms. */
const killPeriodMs = 20_000
const usualVictims: readonly Victim[] = ['account', 'server', 'stock', 'order', 'shipping']

/** Runs until `signal` aborts. */
export async function runDemo(
  shop: Shop,
  { isCalm, signal }: { readonly isCalm: boolean; readonly signal: AbortSignal },
  progress: ProgressLine,
): Promise<void> {
  const seed = Date.now() % 1_000_000
  const faults = new Faults(shop.controlPlane, progress, signal)
  const victims = [...usualVictims, ...(shop.points ? pointsVictims : [])]
  const returns = new Returns(shop, signal)
  const invoices = new Invoices(shop, signal)
  let nextNumber = 0
  let boughtCount = 0
  let failedCount = 0
  let lastFailure = ''

  async function buyer(): Promise<void> {
    while (!signal.aborted) {
      const purchase = { ...makePurchase(nextNumber++, seed), ...(isCalm && { paymentDelayMs: 0 }) }
      const begunMs = performance.now()
      try {
        await shop.orders.purchase(purchase, { signal })
        boughtCount++
        returns.consider(purchase.orderId)
        invoices.consider(purchase)
        faults.gaps.note(begunMs)
      } catch (error) {
        if (signal.aborted) return
        failedCount++
        lastFailure = `${purchase.orderId}, ${isSetteeError(error) ? error.code : String(error)}`
      }
      progress.update(
        `${boughtCount} bought, ${failedCount} rolled back` +
          (lastFailure === '' ? '' : ` (last: ${lastFailure})`),
      )
      await pause(pauseMs, signal)
    }
  }

  async function killer(): Promise<void> {
    for (let turn = 0; ; turn++) {
      await pause(killPeriodMs, signal)
      if (signal.aborted) return
      const victim = victims[turn % victims.length]!
      if (victim === 'server' && shop.controlPlane.nodes.length > 1) {
        await faults.killEach()
        await faults.pauseLeader()
        continue
      }
      progress.log(`  ✗ SIGKILL to ${victim}`)
      await shop.killAndRestart(victim)
      progress.log(`  ✓ ${victim} is back`)
    }
  }

  await Promise.all([...Array.from({ length: buyerCount }, buyer), isCalm || killer()])
  progress.end()
}

/** Returns early when `signal` aborts, and leaves no timer that would keep the process alive. */
async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => {})
}
