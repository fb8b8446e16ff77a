import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { createCertificate } from '@settee/wire/internal/secure'
import { startLinkedSites, TestSite, type TestGateway } from '@settee/test-support/gateway'
import type { GatewayContext } from './types.ts'

function kindsOf({ gateway }: TestGateway): string[] {
  return gateway.incidents().map(({ kind }) => kind)
}

test('a refused file leaves the configuration in force and is an incident until it is corrected', async () => {
  await using stack = new AsyncDisposableStack()
  const configured: string[] = []
  const components = (gateway: GatewayContext) => [
    {
      async configure() {
        const topic = gateway.config.exports.topics[0]?.name ?? 'none'
        configured.push(topic)
        assert.notEqual(topic, 'failing')
      },
      close: async () =>
        void configured.push(`closed with ${gateway.links.of('shop').length} link`),
    },
  ]
  const argv = ['--gateway.check-every=0']
  const { bank } = await startLinkedSites(stack, { bank: { components, argv } })
  const { config } = bank.gateway
  writeFileSync(bank.path, '{')
  assert.ok(await bank.gateway.reload())
  assert.match((await bank.update({ listen: 1 }))!, /listen cannot change/)
  assert.ok(await bank.update({ listen: 0, exports: { topics: { failing: 'shop' } } }))
  assert.equal(bank.gateway.config, config)
  assert.deepEqual(kindsOf(bank), ['gatewayFileRefused'])
  assert.equal(await bank.update({ exports: { topics: { paid: 'shop' } } }), undefined)
  assert.deepEqual(kindsOf(bank), [])
  await bank.app.stop()
  assert.deepEqual(configured, ['none', 'failing', 'none', 'paid', 'closed with 1 link'])
})

test('a changed certificate file is read, and its expiry and a missing link become incidents', async () => {
  await using stack = new AsyncDisposableStack()
  const [bankSite, shop] = [new TestSite(stack, 'bank'), new TestSite(stack, 'shop')]
  const clock = createManualClock(Date.now())
  const ca = `${bankSite.dir}/shop.crt`
  writeFileSync(ca, shop.authority.cert)
  const bank = await bankSite.startGateway(
    { listen: 0, sites: { shop: shop.entry({ ca }) } },
    { clock },
  )
  assert.deepEqual(kindsOf(bank), [])
  const expiresAt = Date.now() + 86_400_000
  const { cert } = createCertificate('next', { isAuthority: true, expiresAt })
  writeFileSync(ca, cert)
  clock.advance(10_000)
  await until(() => bank.gateway.config.sites[0]!.ca === cert)
  assert.deepEqual(kindsOf(bank), ['gatewayLinkDown', 'gatewayCertificateExpiring'])
})

test('a renewed certificate must work in the role that the gateway has', async () => {
  await using stack = new AsyncDisposableStack()
  const { bank, shop } = await startLinkedSites(stack)
  const issue = (role: 'server' | 'client') => {
    const { cert, key } = createCertificate('gateway', { role })
    return { tls: { cert, key } }
  }
  assert.match((await bank.update(issue('client')))!, /does not work for a TLS server/)
  assert.match((await shop.update(issue('server')))!, /does not work for a TLS client/)
  assert.deepEqual(kindsOf(bank), ['gatewayFileRefused'])
  assert.equal(await bank.update(issue('server')), undefined)
  assert.equal(await shop.update(issue('client')), undefined)
})

test('a port in use is explained with the key of the file', async () => {
  await using stack = new AsyncDisposableStack()
  const site = new TestSite(stack, 'bank')
  const listen = (await site.startGateway({ listen: 0 })).gateway.links.address
  await assert.rejects(
    site.startGateway({ listen }),
    /another port with "listen" in the gateway's file/,
  )
})
