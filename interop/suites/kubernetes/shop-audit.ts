/** Applies the shop's own audits, after all its work has ended. */
import assert from 'node:assert/strict'
import { auditAfterCleanup, auditSettlement } from '@settee/example-shop/audit'
import { auditDeliveries, auditPayments } from '@settee/example-shop/external-audit'
import { waitForDeliveries } from '@settee/example-shop/external-audit'
import { waitForPendingWork } from '@settee/example-shop/pending-work'
import { settleAll } from '@settee/example-shop/takeover'
import type { Release } from './release.ts'
import type { PodShop } from './shop.ts'

const pendingLimitMs = 180_000

/** Throws unless everything holds. Returns a summary. */
export async function auditPodShop(shop: PodShop, release: Release): Promise<string> {
  process.env['SHOP_API_TOKEN'] = release.session
  const { databases, bank, couriers, confirmed } = shop
  const { signal } = new AbortController()
  const pending = await waitForPendingWork(release.httpUrl, pendingLimitMs, () => {})
  assert.deepEqual(pending, { openCount: 0, failedCount: 0, lockCount: 0, lag: 0, deadCount: 0 })
  assert.equal(await waitForDeliveries(release.httpUrl, signal), 0, 'sagas are still open')
  await settleAll(release, signal)

  const audit = await auditAfterCleanup(databases)
  assert.ok(confirmed.isSubsetOf(audit.xidOfOrder), 'a confirmed order does not exist')
  assert.ok(audit.isConserved, 'stock or money is not conserved')
  assert.equal(audit.undoRowCount, 0)
  const wrong = [
    ...audit.halfDone,
    ...audit.wronglyShipped,
    ...(await auditSettlement(databases)).wronglySettled,
    ...(await auditPayments(databases, bank.records)).wronglyCharged,
    ...(await auditDeliveries(databases, couriers.records)).wronglyDelivered,
  ]
  assert.deepEqual(wrong, [])
  const outcomes = Array.from(shop.outcomes, ([outcome, count]) => `${count} ${outcome}`)
  return `${audit.xidOfOrder.size} orders; buyers saw ${outcomes.join(', ')}`
}
