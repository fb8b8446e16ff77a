import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test, type TestContext } from 'node:test'
import { messageOf } from '@settee/kit'
import { createCertificate, type Certificate } from '@settee/wire/internal/secure'
import { listenFor } from '../../test/support/sidecar.ts'
import type { ClientTls } from '../config/model.ts'
import { createTlsAcceptor, createTlsConnector, type TlsClient } from './tls.ts'

const createAuthority = (name: string, issuer?: Certificate, ...hosts: string[]) =>
  createCertificate(name, { isAuthority: true, hosts, ...(issuer && { issuer }) })
const [shop, rival] = ['shop', 'rival'].map((name) =>
  createAuthority(name, undefined, `spiffe://${name}`),
) as [Certificate, Certificate]
const serverName = 'spiffe://shop/bank'

function issue(issuer: Certificate, hosts: string[], name = 'workload') {
  const { cert, key } = createCertificate(name, { issuer, hosts })
  return { cert: cert + issuer.cert, key }
}

/** Resolves to the name under which the server knows the client, or to the reason of a refusal. */
async function shakeHands(t: TestContext, server: ReturnType<typeof issue>, client: ClientTls) {
  const acceptor = createTlsAcceptor({ ...server, ca: client.ca, allowsPlaintext: false }, [])
  const accepted = Promise.withResolvers<TlsClient | undefined>()
  const listener = createServer((socket) =>
    accepted.resolve(acceptor.accept(socket).catch(() => undefined)),
  )
  const port = await listenFor(t, listener)
  const socket = createTlsConnector({ serverName, ...client }).connect('127.0.0.1', port, [])
  t.after(() => socket.destroy())
  const failure = await once(socket, 'secureConnect').then(() => undefined, messageOf)
  const { problem, certificate } = (await accepted.promise) ?? {}
  return failure ?? problem ?? certificate!.name
}

test('a SPIFFE ID counts only if it is whole, alone, and from its own trust domain', async (t) => {
  const ca = shop.cert + rival.cert
  const [bank, order] = [issue(shop, [serverName]), issue(shop, ['spiffe://shop/order'])]
  const [branch, forged] = [shop, rival].map((one) => createAuthority('b', one, 'spiffe://shop'))
  const cases: [typeof bank, typeof order, RegExp][] = [
    [bank, order, /^spiffe:\/\/shop\/order$/],
    [issue(branch!, [serverName]), issue(branch!, ['spiffe://shop/a']), /^spiffe:\/\/shop\/a$/],
    [bank, issue(rival, ['spiffe://rival/order']), /^spiffe:\/\/rival\/order$/],
    [bank, issue(shop, ['a'], 'spiffe://shop/order'), /^spiffe:\/\/shop\/order$/],
    [bank, issue(rival, ['a'], 'spiffe://shop/order'), /client's.*trust domain "shop"/],
    [bank, issue(rival, ['spiffe://shop/order']), /client's.*trust domain "shop"/],
    [bank, issue(forged!, ['spiffe://shop/order']), /client's.*trust domain "shop"/],
    [issue(rival, [serverName]), order, /server's.*trust domain "shop"/],
    [issue(rival, ['spiffe://rival/bank']), order, /not for "spiffe:/],
    [issue(shop, [`${serverName}/test`]), order, /not for "spiffe:/],
    [issue(shop, [serverName, 'spiffe://shop/other']), order, /not for "spiffe:/],
    [issue(shop, ['a'], serverName), order, /not for "spiffe:/],
  ]
  for (const [server, client, outcome] of cases)
    assert.match(await shakeHands(t, server, { ...client, ca }), outcome)
})

test('an intermediate authority alone is trusted on both sides, and its siblings are not', async (t) => {
  const root = createAuthority('root')
  const [ours, theirs] = [createAuthority('ours', root), createAuthority('theirs', root)]
  const [member, sibling] = [ours, theirs].map((issuer) => {
    const { cert, key } = issue(issuer, [serverName])
    return { cert: cert + root.cert, key, ca: ours.cert }
  })
  assert.equal(await shakeHands(t, member!, member!), serverName)
  assert.match(await shakeHands(t, member!, sibling!), /client's.*not from an authority in tls.ca/)
  assert.match(await shakeHands(t, sibling!, member!), /server's.*not from an authority in tls.ca/)
})
