import assert from 'node:assert/strict'
import { hash, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { connect as connectPlain } from 'node:net'
import { test } from 'node:test'
import { connect, type ConnectionOptions } from 'node:tls'
import { createManualClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { listEquivalents, parseAddress } from '@settee/wire/internal'
import { createCertificate, type Certificate } from '@settee/wire/internal/secure'
import { startLinkedSites, TestSite, type TestGateway } from '@settee/test-support/gateway'
import { maxRefusalsPerMinute } from './link-log.ts'
import { maxHandshakesPerIp } from './listener.ts'
import { encodePreface, readPreface, type Hello } from './protocol.ts'
import { maxLinksPerSite } from './site.ts'
import { serverNameOf } from './trust.ts'

const offer = { services: [], topics: [] }
const hello = { from: 'shop', to: 'bank', offer }

/** Connects as a gateway of the site `shop` does, and returns the welcome. */
async function greet(
  { gateway }: TestGateway,
  certificate: Partial<Certificate>,
  message: Hello | Buffer = hello,
  options: ConnectionOptions = {},
) {
  const socket = connect({
    ...parseAddress(gateway.links.address!),
    ...certificate,
    servername: serverNameOf('shop'),
    rejectUnauthorized: false,
    ...options,
  })
  let session: Buffer | undefined
  socket.on('error', () => {}).on('session', (bytes) => (session = bytes))
  socket.write(Buffer.isBuffer(message) ? message : encodePreface(message))
  const { refusal = '', link } = (await readPreface(socket)) as Record<string, string>
  socket.resume()
  return { refusal, link: link!, session, socket }
}

function lastRefusal({ gateway }: TestGateway): string {
  return gateway.audit.refusals()[0]?.detail ?? ''
}

test('a site needs both its own authority and its certificate name', async () => {
  await using stack = new AsyncDisposableStack()
  const [bankSite, shop] = [new TestSite(stack, 'bank'), new TestSite(stack, 'shop')]
  const [other, sibling] = [
    new TestSite(stack, 'other'),
    new TestSite(stack, 'sibling', shop.authority),
  ]
  const sites = { shop: shop.entry(), other: other.entry(), sibling: sibling.entry() }
  const bank = await bankSite.startGateway({ listen: 0, sites })
  const issuedBy = (issuer: Certificate, expiresAt = Date.now() + 86_400_000) =>
    createCertificate('gateway.shop', { issuer, expiresAt })
  const belowLeaf = issuedBy(sibling.certificate)
  const cases: [Partial<Certificate>, RegExp][] = [
    [{}, /no certificate/],
    [issuedBy(other.authority), /not valid under sites.shop.ca/],
    [issuedBy(bankSite.authority), /not valid under sites.shop.ca/],
    [issuedBy(shop.authority, Date.now() - 60_000), /CERT_HAS_EXPIRED/],
    [{ ...belowLeaf, cert: belowLeaf.cert + sibling.certificate.cert }, /not valid under/],
    [sibling.certificate, /names "gateway.sibling"/],
  ]
  for (const [certificate, reason] of cases) {
    assert.match((await greet(bank, certificate)).refusal, /its log has the reason$/)
    assert.match(lastRefusal(bank), reason)
  }
  const asOther = { servername: serverNameOf('other') }
  assert.match((await greet(bank, other.certificate, hello, asOther)).refusal, /names the sites/)
  const asStranger = { servername: serverNameOf('stranger') }
  assert.match((await greet(bank, shop.certificate, hello, asStranger)).refusal, /its log has/)
  await assert.rejects(greet(bank, shop.certificate, hello, { maxVersion: 'TLSv1.2' }))
  await assert.rejects(greet(bank, shop.certificate, hello, { servername: '' }))
  assert.deepEqual(bank.gateway.links.of('shop'), [])

  const { link, session } = await greet(bank, shop.certificate)
  assert.equal(bank.gateway.links.of('shop').length, 1)
  assert.ok(session)
  assert.match((await greet(bank, {}, hello, { session })).refusal, /its log has/)
  const dataHello = { from: 'other', to: 'bank', link }
  assert.match((await greet(bank, other.certificate, dataHello, asOther)).refusal, /unknown here/)
})

test('an intermediate authority may stand for a site, or be sent with the certificate', async () => {
  await using stack = new AsyncDisposableStack()
  const root = createCertificate('root', { isAuthority: true })
  const [own, foreign] = ['own', 'foreign'].map(
    (name) =>
      new TestSite(stack, 'shop', createCertificate(name, { issuer: root, isAuthority: true })),
  )
  const chainOf = ({ certificate, authority }: TestSite) => ({
    key: certificate.key,
    cert: certificate.cert + authority.cert,
  })
  const file = { listen: 0, sites: { shop: own!.entry({ ca: root.cert }) } }
  const bank = await new TestSite(stack, 'bank').startGateway(file)
  for (const site of [own!, foreign!]) assert.equal((await greet(bank, chainOf(site))).refusal, '')
  await bank.update({ sites: { shop: own!.entry() } })
  assert.equal(bank.gateway.links.of('shop').length, 1)
  assert.equal((await greet(bank, chainOf(own!))).refusal, '')
  assert.notEqual((await greet(bank, chainOf(foreign!))).refusal, '')
})

test('the dialer verifies the listener too, and reports why there is no link', async () => {
  await using stack = new AsyncDisposableStack()
  const { shop, bank } = await startLinkedSites(stack)
  const dial = bank.gateway.links.address
  const cases: [object, RegExp][] = [
    [{ bank: bank.site.entry({ dial, ca: shop.site.authority.cert }) }, /not valid under/],
    [{ bank: bank.site.entry({ dial, certificateName: 'x' }) }, /names "gateway.bank"/],
    [
      { bnak: bank.site.entry({ dial }) },
      /refuses: .* "shop" and "bnak", but .* "shop" and "bank"/,
    ],
  ]
  for (const [sites, reason] of cases) {
    await shop.update({ sites })
    await until(() => reason.test(shop.gateway.report().links[0]!.lastError))
    assert.match(lastRefusal(shop), reason)
    assert.equal(shop.gateway.report().sites[0]!.linkCount, 0)
  }
})

test('an invalid hello is refused with its reason', async () => {
  await using stack = new AsyncDisposableStack()
  const { shop, bank } = await startLinkedSites(stack)
  const cases: [object, RegExp][] = [
    [{ ...hello, version: 2 }, /versions 1 and 2/],
    [{ ...hello, to: '\u001b[2J' }, /and "\\u001b\[2J"/],
    [{ ...hello, offer: null }, /offer is missing/],
    [{ ...hello, offer: { ...offer, topics: ['a b'] } }, /invalid topic name/],
    [{ ...hello, offer: { ...offer, topics: Array(2001).fill('a') } }, /more than 2000/],
    [{ ...hello, offer: { ...offer, services: [{ name: 'a' }] } }, /list of the offer/],
    [Buffer.from('GET / HTTP/1.1\r\n\r\n'), /does not speak/],
    [Buffer.from('STGW\u007f\0\0\0'), /does not speak/],
    [Buffer.from('STGW\0\0\0\u0002[]'), /not a JSON object/],
  ]
  for (const [message, reason] of cases)
    assert.match((await greet(bank, shop.site.certificate, message as Hello)).refusal, reason)
  assert.equal(bank.gateway.links.of('shop').length, 1)
})

test('bytes that arrive with the hello of a data connection are kept', async () => {
  await using stack = new AsyncDisposableStack()
  const { shop, bank } = await startLinkedSites(stack)
  const received = new Promise((resolve) => {
    bank.gateway.links.onDataConnection((socket) => socket.once('data', resolve).resume())
  })
  const { link } = await greet(bank, shop.site.certificate)
  const preface = encodePreface({ from: 'shop', to: 'bank', link })
  await greet(bank, shop.site.certificate, Buffer.concat([preface, Buffer.from('early')]))
  assert.equal(String(await received), 'early')
})

test('handshakes and links are limited, and refusals do not fill the audit log', async () => {
  await using stack = new AsyncDisposableStack()
  const shop = new TestSite(stack, 'shop')
  const clock = createManualClock()
  const file = { listen: 0, sites: { shop: shop.entry() } }
  const bank = await new TestSite(stack, 'bank').startGateway(file, { clock })
  const address = parseAddress(bank.gateway.links.address!)!
  const closings = Array.from({ length: maxHandshakesPerIp + 1 }, () =>
    once(connectPlain(address).resume(), 'close'),
  )
  await Promise.race(closings)
  assert.match(lastRefusal(bank), /too many handshakes/)
  clock.advance(5000)
  await Promise.all(closings)
  assert.equal(bank.gateway.audit.refusals().length, maxRefusalsPerMinute)
  for (let count = 0; count < maxLinksPerSite; count++) await greet(bank, shop.certificate)
  assert.match((await greet(bank, shop.certificate)).refusal, /already has 64 links/)
  assert.match(lastRefusal(bank), /already has 64 links/)
})

test('a renewal interrupts nothing, and a revocation closes only what it names', async () => {
  await using stack = new AsyncDisposableStack()
  const { shop, bank } = await startLinkedSites(stack)
  bank.gateway.links.onDataConnection((socket) => socket.pipe(socket))
  const [link] = shop.gateway.links.of('bank')
  const before = await link!.openDataConnection()
  const { cert, key } = createCertificate('gateway.shop', { issuer: shop.site.authority })
  assert.equal(await shop.update({ tls: { cert, key } }), undefined)
  const after = await link!.openDataConnection()
  const revoke = (revoked: string) => bank.update({ sites: { shop: shop.site.entry({ revoked }) } })
  await Promise.all([revoke(cert), once(after.resume(), 'close')])
  await assert.rejects(link!.openDataConnection(), { code: 'SETTEE_GATEWAY_LINK_DOWN' })
  before.write('still open')
  assert.equal(String(await once(before.resume(), 'data')), 'still open')

  const { fingerprint256 } = new X509Certificate(shop.site.certificate.cert)
  await Promise.all([revoke(fingerprint256), once(before, 'close')])
  await until(() => shop.gateway.links.of('bank').find((one) => one !== link))
  const { raw } = new X509Certificate(shop.site.certificate.cert)
  const equivalent = String(new X509Certificate(listEquivalents(raw)[0]!))
  await greet(bank, { ...shop.site.certificate, cert: equivalent })
  assert.ok(lastRefusal(bank).includes(hash('sha256', listEquivalents(raw)[0]!)))
  await bank.update({ sites: {} })
  assert.deepEqual(bank.gateway.links.of('shop'), [])
  await until(() => /refuses/.test(shop.gateway.report().sites[0]!.lastError))
})
