/** The other direction: unchanged Java callers at the bank call the shop, which has no open port. */
import assert from 'node:assert/strict'
import { textIn, type JavaError, type JsonObject } from '@settee/interop/java'
import type { Report } from '@settee/interop/report'
import type { Fixture } from './fixture.ts'
import { eventually } from './site.ts'

const frameworks = { bolt: 'SOFARPC', dubbo: 'Dubbo', tri: 'Triple' }
const seenByShop = JSON.stringify({ xid: null, caller: 'anonymous@bank' })

export async function checkJavaCallers(report: Report, { shop, java }: Fixture): Promise<void> {
  for (const [protocol, name] of Object.entries(frameworks)) {
    const group = report.group(`${name} caller`)
    const call = (request: JsonObject) => java.request('call', { protocol, ...request })
    const expectRefusal = (request: JsonObject, pattern: RegExp) =>
      assert.rejects(call(request), ({ chain }: JavaError) => (assert.match(chain, pattern), true))
    await group.check('finds the imported service in its registry', async () => {
      assert.equal(await describeWhenConnected(call), seenByShop)
    })
    await group.check("the xid of Seata's transaction does not cross", async () => {
      const answer = await call({ method: 'describe', commits: true })
      assert.match(textIn(answer, 'xid'), /:\d+:\d+$/)
      assert.equal(answer['seen'], seenByShop)
    })
    for (const step of ['confirm', 'cancel']) {
      await group.check(`Seata's transaction ends a TCC action with a ${step}`, async () => {
        const order = `${protocol}-${step}`
        const answer = await call({ method: 'award', order, commits: step === 'confirm' })
        assert.equal(answer['seen'], seenByShop)
        const steps = () =>
          shop.query(`SELECT step FROM awards WHERE order_id = '${order}' ORDER BY id`)
        await eventually('the action ends', async () => (await steps()).length > 1)
        assert.deepEqual(await steps(), [{ step: 'try' }, { step }])
      })
    }
    await group.check('a try outside a transaction is refused', () =>
      expectRefusal({ method: 'award', order: 'none' }, /call it in a global transaction/),
    )
    const denial = /anonymous caller may not call the contract .*Loyalty.*erase.* in access\/site/
    await group.check('the gateway refuses a call without the right', () =>
      expectRefusal({ method: 'erase' }, denial),
    )
    await group.check('a Settee provider refuses a call without the right', async () => {
      assert.equal(await describeWhenConnected(call, { group: 'local' }), 'local')
      await expectRefusal({ method: 'erase', group: 'local' }, denial)
    })
  }
}

/**
 * The first call of a reference. SOFARPC's `refer()` does not wait for a connection that its Nacos
 * listener has begun to open, and until that is open, it refuses calls without sending them.
 */
async function describeWhenConnected(
  call: (request: JsonObject) => Promise<JsonObject>,
  reference: JsonObject = {},
): Promise<unknown> {
  let seen: unknown
  await eventually('the caller is connected', async () => {
    try {
      seen = (await call({ method: 'describe', ...reference }))['seen']
      return true
    } catch (error) {
      if ((error as JavaError).chain.includes('RPC-020020009')) return false
      throw error
    }
  })
  return seen
}
