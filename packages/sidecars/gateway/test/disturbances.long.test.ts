/** Calls and links under changes of providers, bursts, a slow network and expiring certificates. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect } from 'node:tls'
import { createManualClock, sleep } from '@settee/kit'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { parseAddress } from '@settee/wire/internal'
import { createCertificate } from '@settee/wire/internal/secure'
import { serverNameOf } from '../src/link/trust.ts'
import { startLinkedSites, TestSite } from '@settee/test-support/gateway'
import { account, failsWith, protocols, startCallSites } from './support/calls.ts'

test('calls follow a provider that leaves, and returns at another address', async (t) => {
  const { bank, provider, callerFor } = await startCallSites(t)
  const callers = protocols.map((protocol) => callerFor(protocol))
  for (const caller of callers) await caller.pay('a')
  await provider.server.stop()
  for (const caller of callers) await assert.rejects(caller.pay('b'), /not executed/)
  const next = await bank.startProvider()
  for (const caller of callers) await until(() => caller.pay('c').catch(() => undefined))
  assert.deepEqual([provider.seen.length, next.seen.length], [3, 3])
})

test('a local provider gets the calls that the other site has no provider for', async (t) => {
  const { shop, provider } = await startCallSites(t)
  await provider.server.stop()
  const local = await shop.startProvider()
  const options = { registry: shop.connectRegistry(), maxAttempts: 3 }
  const caller = shop.createClient('order', options).client(account)
  await until(() => caller.pay('a').catch(() => undefined))
  for (let i = 0; i < 20; i++) await caller.pay('b')
  assert.equal(local.seen.length, 21)
})

test('a burst over a dialled-back link opens few connections, and reloads disturb no call', async (t) => {
  const { home, far, callerFor } = await startCallSites(t, { dialler: 'bank' })
  const [link] = home.gateway.links.sites.get('bank')!.links
  const values = Array.from({ length: 200 }, (_, i) => `value ${i}`)
  for (const protocol of protocols) {
    const caller = callerFor(protocol)
    const echoes = Promise.all(values.map((value) => caller.echo(value)))
    await Promise.all([home.update({}), far.update({})])
    assert.deepEqual(await echoes, values)
  }
  assert.deepEqual(home.gateway.links.of('bank'), [link])
  assert.ok(link!.dataConnectionCount < 20, `${link!.dataConnectionCount} connections`)
})

test("the slow calls of one site use only a part of a gateway's buffer", async (t) => {
  const { provider, callerFor } = await startCallSites(t)
  const { promise, resolve } = Promise.withResolvers<string>()
  provider.handle = () => promise
  const [caller, large] = [callerFor('bolt'), 'x'.repeat(3.9 * 2 ** 20)]
  const running: Promise<unknown>[] = []
  while (running.length < 16) {
    running.push(caller.plain(large))
    await until(() => provider.seen.length === running.length)
  }
  await failsWith(caller.plain(large), 'SETTEE_GATEWAY_QUOTA_EXCEEDED', /running calls to site/)
  resolve('ok')
  await Promise.all(running)
  assert.equal(await caller.plain(large), 'ok')
})

test('a link survives a message that takes longer than the timeout of the link', async () => {
  await using stack = new AsyncDisposableStack()
  const argv = ['--gateway.link-timeout=2s']
  const { shop, bank } = await startLinkedSites(stack, { shop: { argv }, bank: { argv } })
  const { address: dial } = await startRelay(stack, bank.gateway.links.address!, {
    filterRequest(bytes, { client }) {
      client.pause()
      void sleep(bytes.length / 200).then(() => client.resume())
      return bytes
    },
  })
  await shop.update({ sites: { bank: bank.site.entry({ dial }) } })
  bank.gateway.links.handle('size', async (body) => Buffer.from(String(body.length)))
  const link = await until(() => shop.gateway.links.of('bank')[0])
  assert.equal(String(await link.request('size', Buffer.alloc(1e6), 60_000)), '1000000')
})

test('an expired certificate closes its link, unless it has been renewed', async () => {
  await using stack = new AsyncDisposableStack()
  const bank = new TestSite(stack, 'bank')
  const [shop, mall] = [new TestSite(stack, 'shop'), new TestSite(stack, 'mall')]
  const sites = { shop: shop.entry(), mall: mall.entry() }
  // TLS uses the real time, by which the certificates are valid. The bank's clock is a second
  // before their end, and sends no heartbeats while it stands still.
  const expiresAt = Date.now() + 3_600_000
  const clock = createManualClock(expiresAt - 1000)
  const argv = ['--gateway.link-timeout=5m']
  const { links } = (await bank.startGateway({ listen: 0, sites }, { clock, argv })).gateway
  const tlsOf = (site: TestSite, end: number) => {
    const options = { issuer: site.authority, expiresAt: end }
    const { cert, key } = createCertificate(site.certificate.name, options)
    return { cert, key }
  }
  const start = (site: TestSite) =>
    site.startGateway(
      { tls: tlsOf(site, expiresAt), sites: { bank: bank.entry({ dial: links.address }) } },
      { argv },
    )
  const [renewing, expiring] = await Promise.all([start(shop), start(mall)])
  const link = await until(() => links.of('mall')[0] && links.of('shop')[0])
  await renewing.update({ tls: { cert: shop.certificate.cert, key: shop.certificate.key } })
  clock.advance(1000)
  const reason = await links.sites.get('mall')!.links[0]!.closed
  assert.equal(reason, 'the certificate of site "mall" has expired')
  await expiring.app.stop()
  // A gateway does not start with an expired certificate, so a plain TLS client presents one.
  const late = connect({
    ...parseAddress(links.address!),
    ...tlsOf(mall, Date.now() - 60_000),
    servername: serverNameOf('mall'),
    rejectUnauthorized: false,
  })
  stack.defer(() => void late.destroy())
  late.on('error', () => {})
  await until(() => /EXPIRED/.test(links.sites.get('mall')!.lastError))
  assert.deepEqual(links.of('shop'), [link])
})
