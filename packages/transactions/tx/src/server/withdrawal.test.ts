/** The withdrawal of AT branches, with the real coordinator. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import {
  cleanUpAll,
  startCoordinator,
  stockResource,
  type CleanUps,
} from '../../test/support/server/clients.ts'
import type { TxServerOptions } from '../server.ts'

async function start(t: TestContext, options: Partial<TxServerOptions> = {}) {
  const cleanUps: CleanUps = []
  t.after(() => cleanUpAll(cleanUps))
  const coordinator = await startCoordinator(cleanUps, options)
  const client = await coordinator.connect()
  const stock = await coordinator.connect({ applicationId: 'stock', resourceIds: stockResource })
  return { ...coordinator, cleanUps, client, stock, state: coordinator.server.state }
}

const waiting = { applicationData: '{"lockWaitMs":60000}' }

test('a withdrawn branch passes its row to a waiter, and leaves nothing behind', async (t) => {
  const { client, stock, state } = await start(t, { limits: { maxBranchesPerTransaction: 1 } })
  const [xid, other] = [await client.begin(), await client.begin()]
  const branchId = await stock.branch(xid, 'item:1')
  await Promise.all([stock.branch(other, 'item:1', waiting), stock.withdraw(xid, branchId)])
  await stock.withdraw(xid, branchId)
  await stock.withdraw(xid, await stock.branch(xid, 'item:2'))
  assert.equal(await client.commit(xid), 'Committed')
  const { branches, timeline } = state.finished(xid)!
  assert.deepEqual([branches, timeline.length, stock.orders], [[], 3, []])
})

for (const order of [
  [0, 1, 2],
  [2, 1, 0],
  [1, 0, 2],
]) {
  test(`a row stays locked until its last branch withdraws, in the order ${order.join()}`, async (t) => {
    const { client, stock } = await start(t)
    const xid = await client.begin()
    const ids = await Promise.all([1, 1, 1, 2].map((key) => stock.branch(xid, `item:${key}`)))
    for (const index of order) {
      assert.equal(await stock.isLockable('', 'item:1'), false)
      await stock.withdraw(xid, ids[index]!)
    }
    assert.equal(await stock.isLockable('', 'item:1'), true)
  })
}

test('a withdrawal after the commit is refused', async (t) => {
  const { client, stock } = await start(t)
  const xid = await client.begin()
  const branchId = await stock.branch(xid, 'item:1')
  await client.commit(xid)
  await assert.rejects(stock.withdraw(xid, branchId), /committed/)
})

test('a branch that has waited gets a higher id than one that has overtaken it', async (t) => {
  const { client, stock } = await start(t)
  const [xid, holder] = [await client.begin(), await client.begin()]
  await stock.branch(holder, 'item:1')
  const late = stock.branch(xid, 'item:1', waiting)
  const early = await stock.branch(xid, 'item:2')
  await client.commit(holder)
  assert.ok((await late) > early)
})

test('of two requests in one flush, under an id and its former id, only one gets the row', async (t) => {
  const { client, stock, state } = await start(t)
  const places = [{ resourceId: 'old' }, { applicationData: '{"formerIds":["old"]}' }]
  for (const [key, order] of [places, places.toReversed()].entries()) {
    const xids = [await client.begin(), await client.begin()]
    const requests = order.map((place, i) => stock.branch(xids[i]!, `item:${key}`, place))
    await Promise.all([requests[0], assert.rejects(requests[1]!, /lock/)])
    assert.equal(state.locks.size, key + 1)
  }
})
