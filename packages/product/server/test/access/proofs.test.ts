// covers: access rpc
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { InternalAccess } from '@settee/kit/internal'
import { createProver } from '@settee/access/internal'
import { client, defineContract, method, serve } from '@settee/rpc'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { createApp } from '../../src/application.ts'
import { AccessSite } from '../support/access-site.ts'

const timeoutMs = 60_000
const bank = defineContract('shop.Bank', { who: method<string, string>({ timeoutMs }) })

test('a provider that reads proofs that expire gets no other, and old ones can be turned off', async (t) => {
  const site = await AccessSite.start()
  t.after(() => site.stop())
  const { token } = await site.createToken('order')
  const provider = createApp({ name: 'bank' }).use(
    serve(bank, { who: (_, { caller }) => `${caller?.name}` }),
  )
  const running = await site.startApp(provider)
  const { context } = await site.startApp(createApp({ name: 'order' }), token)
  const address = listenerAddressOf(running, 'rpc')
  const access: InternalAccess = running.context.access
  const received = t.mock.method(access, 'callerOfProof')
  const findForm = async (addresses?: string[]): Promise<string> => {
    assert.equal(await client(context, bank, addresses && { addresses }).who(''), 'order')
    return received.mock.calls.at(-1)!.arguments[0].charAt(0)
  }
  assert.equal(await findForm(), '2')
  for (const scheme of ['bolt', 'dubbo', 'tri']) {
    assert.equal(await findForm([`${scheme}://${address}?settee=1`]), '1')
    assert.equal(await findForm([`${scheme}://${address}?settee=1&proofs=2`]), '2')
  }

  await site.post('/access/old-proofs/revoke')
  assert.deepEqual(await site.get('/access/certificates'), [])
  await until(async () => (await findForm([address])) === '2')
  const oldProof = createProver(token)('shop.Bank')!
  await until(() => access.callerOfProof(oldProof, 'shop.Bank') === undefined, { timeoutMs })
  assert.match(access.explainProof!(oldProof)!, /restore-old-proofs/)
  assert.equal(await findForm(), '2')

  const changes = JSON.stringify(await site.get('/system/changes'))
  assert.match(changes, /turned off the proofs that do not expire/)
  assert.match(changes, /restoreOldProofs/)
  await site.post('/access/old-proofs/restore')
  await until(() => access.callerOfProof(oldProof, 'shop.Bank'))
})
