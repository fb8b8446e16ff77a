import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  createManualClock,
  systemClock,
  type Clock,
  type InternalAccess,
} from '@settee/kit/internal'
import { createProver, signChallenge } from '@settee/access/internal'
import { defineModule, http } from '@settee/boot'
import { client, defineContract, method, serve } from '@settee/rpc'
import { listenerAddressOf, startControlPlane } from '@settee/test-support/control-plane'
import { TestAccess } from '@settee/test-support/test-access'
import { until } from '@settee/test-support/until'
import { createTx, transactions } from '@settee/tx'
import { tx as coordinator } from '@settee/tx/internal/module'
import { createApp } from '../../src/application.ts'
import { AccessSite } from '../support/access-site.ts'

const timeoutMs = 60_000
const bank = defineContract('shop.Bank', { who: method<string, string>({ timeoutMs }) })

/** Starts an application that connects to the coordinator before it has its access rules. */
async function startEarlyClient(site: AccessSite, token: string) {
  const warnings: unknown[] = []
  const early = defineModule({
    name: 'early',
    create(ctx) {
      transactions(ctx, { onWarning: (warning) => warnings.push(warning) })
      return {}
    },
  })
  const { context } = await site.startApp(createApp({ name: 'order' }).use(early), token)
  return { tx: transactions(context), warnings }
}

test('a new site neither sends nor accepts a proof that does not expire', async (t) => {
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
  for (const scheme of ['bolt', 'dubbo', 'tri'])
    assert.equal(await findForm([`${scheme}://${address}?settee=1`]), '2')
  assert.equal(await findForm([address]), '2')
  // Sidecars, gateways and health checks send this one.
  assert.match(context.access.proofFor('shop.Bank')!, /^2\./)

  const oldProof = signChallenge(token, 'shop.Bank')!
  for (const one of [access, site.controlPlane.context.access])
    assert.equal(one.callerOfProof(oldProof, 'shop.Bank'), undefined)
  assert.match(access.explainProof!(oldProof)!, /do not expire are turned off/)
  assert.deepEqual(await site.get('/access/certificates'), [])

  const { tx, warnings } = await startEarlyClient(site, token)
  await tx.run({ name: 'first' }, () => {})
  assert.deepEqual(warnings, [])
})

test('the coordinator tells a client that its token is unknown', async (t) => {
  const site = await AccessSite.start()
  t.after(() => site.stop())
  const access = { proofFor: createProver(`settee_svc1_${'A'.repeat(43)}`) }
  const address = site.controlPlane.addressOf('tx')
  const tx = createTx({ applicationId: 'order', address, access, onWarning: () => {} })
  t.after(() => tx.close())
  await assert.rejects(
    tx.run({ name: 'first' }, () => {}),
    { code: 'SETTEE_TX_REGISTRATION_REFUSED', message: /: the token .* is unknown or revoked/ },
  )
})

test('a transaction client registers again with each new proof, for the next leader', async (t) => {
  const proofClock = createManualClock(Date.now())
  const site = new TestAccess(undefined, proofClock)
  const plane = await startControlPlane(t, [
    site.module,
    coordinator,
    http({ port: 0, acceptsApplications: true }),
  ])
  const checks = t.mock.method(plane.context.access, 'callerOfProof')
  const listProofs = () => new Set(checks.mock.calls.map((call) => call.arguments[0]))
  const settings = { url: plane.url, token: site.createToken('order').token }
  // Only the client's check of its proof, once a minute, follows the manual clock.
  const after: Clock['after'] = (delayMs, callback) =>
    (delayMs === 60_000 ? proofClock : systemClock).after(delayMs, callback)
  const clock = { now: () => systemClock.now(), monotonic: () => systemClock.monotonic(), after }
  const { context } = await startControlPlane(t, [site.module], { settings, clock })
  await transactions(context).run({ name: 'first' }, () => {})
  assert.equal(listProofs().size, 1)
  proofClock.advance(6 * 60_000)
  await until(() => listProofs().size > 1)
})
