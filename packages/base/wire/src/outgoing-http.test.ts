import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createSecureServer, get } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { proxyAgentFor } from './http-agents.ts'
import { fetchOutside, openProxyTunnel } from './outgoing-http.ts'
import { findProxy } from './proxy-rules.ts'
import { createCertificate } from './secure/index.ts'
import { startProxy } from '../test/support/forward-proxy.ts'

test('the scheme chooses the variable, and lower case wins', () => {
  const env = { HTTP_PROXY: 'a:1', https_proxy: 'https://b', HTTPS_PROXY: 'c' }
  assert.equal(findProxy(new URL('http://shop.test'), env)?.href, 'http://a:1/')
  assert.equal(findProxy(new URL('https://shop.test'), env)?.href, 'https://b/')
  assert.equal(findProxy(new URL('https://shop.test'), { HTTP_PROXY: 'a' }), undefined)
  assert.throws(
    () => findProxy(new URL('http://shop.test'), { HTTP_PROXY: 'socks5://me:s3cret@a' }),
    ({ message }: Error) => message.startsWith('HTTP_PROXY must') && !message.includes('s3cret'),
  )
})

test('loopback and what NO_PROXY lists are reached directly', () => {
  const rows: [host: string, noProxy: string, isDirect: boolean][] = [
    ['localhost', '', true],
    ['127.0.0.2:1', '', true],
    ['[::1]', '', true],
    ['shop.test', ',', false],
    ['shop.test', '*', true],
    ['a.shop.test', 'other, SHOP.test', true],
    ['shop.test', '.shop.test', true],
    ['a.shop.test', '*.shop.test', true],
    ['myshop.test', 'shop.test', false],
    ['shop.test', 'shop.test:80', true],
    ['shop.test:81', 'shop.test:80', false],
    ['192.0.2.7', '192.0.2.0/24', true],
    ['192.0.2.7', '192.0.2.0/30,2.7,192.0.2.0/99,192.0.2.0/', false],
    ['[2001:db8::7]', '2001:db8::/32', true],
    ['[2001:db8::7]:81', '[2001:db8:0::7]:81', true],
  ]
  for (const [host, NO_PROXY, isDirect] of rows) {
    const proxy = findProxy(new URL(`http://${host}`), { HTTP_PROXY: 'proxy', NO_PROXY })
    assert.equal(proxy === undefined, isDirect, `${host} with ${NO_PROXY}`)
  }
})

test('a request goes through the proxy with its account, follows no redirect, and can be aborted', async (t) => {
  const late = new AbortController()
  const server = createServer(async (request, response) => {
    if (request.url === '/hang') return late.abort(new Error('too late'))
    const summary = `${request.headers['content-type']} ${await text(request)}`
    response.writeHead(Number(request.url!.slice(1)), { location: '/200' }).end(summary)
  }).listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const { address, seen } = await startProxy(t, () => port)
  const env = { HTTP_PROXY: `http://me:p%40ss@${address}` }
  const init = { method: 'POST', body: new URLSearchParams({ a: '1' }) }
  const answer = await fetchOutside('http://shop.invalid/302', init, env)
  assert.deepEqual(
    [answer.status, answer.headers.get('location'), await answer.text()],
    [302, '/200', 'application/x-www-form-urlencoded;charset=UTF-8 a=1'],
  )
  const direct = await fetchOutside(`http://127.0.0.1:${port}/302`, init, env)
  await direct.body?.cancel()
  assert.equal(direct.status, 302)
  assert.deepEqual(seen, [`POST http://shop.invalid/302 Basic ${btoa('me:p@ss')}`])
  assert.equal((await fetchOutside('http://shop.invalid/204', {}, env)).body, null)
  await (await fetchOutside('http://shop.invalid/200', init, env)).body!.cancel()
  const hanging = fetchOutside('http://shop.invalid/hang', { signal: late.signal }, env)
  await assert.rejects(hanging, /too late/)
})

test('HTTPS is tunnelled and its certificate checked; a refused tunnel names the status', async (t) => {
  const tls = createCertificate('shop.invalid')
  const server = createSecureServer(tls, (_, response) => response.end('hello'))
  t.after(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const { address, seen } = await startProxy(t, (asked) => (asked === 443 ? port : 0))
  const [url, env] = [new URL('https://shop.invalid'), { HTTPS_PROXY: address }]
  const sent = get(url, { ca: tls.cert, agent: proxyAgentFor(url, env) })
  assert.equal(await text((await once(sent, 'response'))[0]), 'hello')
  assert.deepEqual(seen, ['CONNECT shop.invalid:443'])
  const causeOf = (target: URL) =>
    fetchOutside(target, {}, env).then(
      () => '',
      ({ cause }: Error) => String(cause),
    )
  assert.match(await causeOf(url), /self-signed/)
  url.port = '444'
  assert.match(await causeOf(url), /403/)
  await assert.rejects(openProxyTunnel(url, env, t.signal), /answered 403 .* NO_PROXY/)
})
