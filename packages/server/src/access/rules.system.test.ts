import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { createApp } from '../application.ts'
import { AccessSite } from './fixture.ts'

test('smoke', async (t) => {
  const site = await AccessSite.start()
  t.after(() => site.stop())
  await site.applyRules({ contracts: { Payment: { call: ['order'] } } })
  const { token } = await site.createToken('order')
  const { access } = (await site.startApp(createApp({ name: 'order' }), token)).context
  const caller = access.callerOfProof(access.proofFor('Payment')!, 'Payment')
  assert.equal(access.permission('call', 'Payment').check(caller), undefined)
  assert.equal(access.permission('call', 'Payment').check(undefined)?.code, 'SETTEE_ACCESS_DENIED')
  await site.applyRules({ contracts: { Payment: { call: [] } } })
  assert.equal(access.permission('call', 'Payment').check(caller)?.code, 'SETTEE_ACCESS_DENIED')
  await until(async () => (await site.get<any>('/access/draft')).yaml.includes('call: [order]'))
})
