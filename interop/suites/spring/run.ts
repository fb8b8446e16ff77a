/** The checks. They run in order, on one shop. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { until } from '@settee/test-support/until'
import { audit } from './audit.ts'
import { checkGuide } from './guide.ts'
import { buildOrderService } from './order-service.ts'
import { Shop } from './shop.ts'

/** It exceeds the timeout of a purchase, after which an abandoned one is rolled back. */
const timeoutMs = 240_000
const polling = { timeoutMs, intervalMs: 250 }
const [killRounds, customerCount] = [5, 4]

export function build(): void {
  buildOrderService()
}

export async function runTestSet(report: Report, { short }: TestSetOptions): Promise<void> {
  report.peer('Spring Boot', '3.2.9, with Spring Cloud 2023.0.3')
  report.peer('Spring Cloud Alibaba', '2023.0.3.4, with Seata 2.1.0')
  report.peer('rocketmq-spring-boot-starter', '2.3.1')
  const group = report.group('Spring')
  await group.check("the guide shows the application's whole diff", async () => checkGuide())
  await using stack = new AsyncDisposableStack()
  const shop = new Shop()
  await shop.start(stack)
  const check = (name: string, run: (shop: Shop) => Promise<string | void>) =>
    group.check(name, () => run(shop), 4 * timeoutMs)
  await check('a purchase commits in both services, and a declined one in neither', purchase)
  await check('settee registry drain takes the instance out of all lists', drain)
  await check('open purchases, and an instance that is offline, survive a kill', killOnce)
  await check('a new price in Nacos applies to the next purchase', changePrice)
  if (!short) await check(`Settee is killed ${killRounds} times under load`, killUnderLoad)
  await check('the audit holds', () => audit(shop, timeoutMs))
}

async function purchase(shop: Shop): Promise<void> {
  const [placed, declined] = [shop.createOrder(true), shop.createOrder(false)]
  assert.deepEqual([await shop.place(placed), await shop.place(declined)], ['placed', 'declined'])
  const rows = await shop.orders.query('SELECT id, total FROM orders')
  assert.deepEqual(rows, [{ id: placed.id, total: 10 * placed.quantity }])
  assert.deepEqual(await shop.stock.query('SELECT id FROM deductions'), [{ id: placed.id }])
}

async function drain(shop: Shop): Promise<void> {
  const address = `127.0.0.1:${shop.orderPort}`
  let urls: readonly string[] | undefined
  const subscription = shop.registry.subscribe('order', (listed) => (urls = listed))
  async function expectListed(count: number): Promise<void> {
    await until(() => urls?.length === count, polling)
    const text = await shop.callNacos('GET', 'v1/ns/instance/list', { serviceName: 'order' })
    assert.equal((JSON.parse(text) as { hosts: unknown[] }).hosts.length, count)
  }
  await expectListed(1)
  await shop.runCommand('registry', 'drain', 'order', address, '--force')
  await expectListed(0)
  await shop.runCommand('registry', 'undrain', 'order', address)
  await expectListed(1)
  subscription.close()
}

async function killOnce(shop: Shop): Promise<void> {
  const instance = { serviceName: 'order', ip: '127.0.0.1', port: String(shop.orderPort) }
  const isEnabled = async (): Promise<boolean> => {
    const read = () => shop.callNacos('GET', 'v1/ns/instance', instance).catch(() => undefined)
    return (JSON.parse(await until(read, polling)) as { enabled: boolean }).enabled
  }
  await shop.callNacos('PUT', 'v1/ns/instance', { ...instance, enabled: 'false' })
  const affordable = await shop.beginPurchase(shop.createOrder(true, 'sku-0'))
  const expensive = await shop.beginPurchase(shop.createOrder(false, 'sku-1'))
  await shop.node.kill()
  assert.equal(await shop.place(shop.createOrder(true)), 'unknown')
  await shop.node.start()
  await untilPlaced(shop)
  assert.deepEqual([await affordable.finish(), await expensive.finish()], ['placed', 'declined'])
  assert.equal(await isEnabled(), false)
  await shop.callNacos('PUT', 'v1/ns/instance', { ...instance, enabled: 'true' })
  assert.equal(await isEnabled(), true)
}

async function changePrice(shop: Shop): Promise<void> {
  await shop.setPrice(12)
  await until(async () => (await shop.readPrice()) === 12, polling)
  const order = shop.createOrder(true)
  assert.equal(await shop.place(order), 'placed')
  const rows = await shop.orders.query('SELECT total FROM orders WHERE id = ?', [order.id])
  assert.deepEqual(rows, [{ total: 12 * order.quantity }])
}

/** Each kill comes while purchases are running, after twenty more have been placed. */
async function killUnderLoad(shop: Shop): Promise<void> {
  const stop = new AbortController()
  let placedCount = 0
  const customers = Array.from({ length: customerCount }, async (_, customer) => {
    for (let turn = customer; !stop.signal.aborted; turn++) {
      const outcome = await shop.place(shop.createOrder(turn % 4 !== 0))
      if (outcome === 'placed') placedCount++
      // Customers pause after a failure, so that they leave the restart some CPU time.
      if (outcome === 'unknown') await sleep(500)
    }
  })
  try {
    for (let round = 0; ; round++) {
      const target = placedCount + 20
      await until(() => placedCount >= target, { timeoutMs })
      if (round === killRounds) return
      await shop.node.kill()
      await shop.node.start()
    }
  } finally {
    stop.abort()
    await Promise.all(customers)
  }
}

async function untilPlaced(shop: Shop): Promise<void> {
  await until(async () => (await shop.place(shop.createOrder(true))) === 'placed', polling)
}
