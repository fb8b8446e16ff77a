import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RouteMatch } from '../config/model.ts'
import { compileMatch } from './match.ts'
import type { MeshRequest } from './request.ts'

const request: MeshRequest = {
  protocol: 'bolt',
  service: 'shop.Bank:1.0:eu',
  method: 'pay',
  host: '',
  path: '',
  tag: 'canary',
  xid: '',
  destination: '',
  remoteAddress: '',
  subject: '',
  header: (name) => ({ user: 'a\nb', empty: '' })[name],
}

const cases: [RouteMatch, boolean][] = [
  [{}, true],
  [{ service: 'shop.Bank' }, true],
  [{ service: 'shop.Ban' }, false],
  [{ service: 'shop.Bank:1.0' }, false],
  [{ service: 'shop.Bank:1.0:eu' }, true],
  [{ service: { prefix: 'shop.' }, method: 'pay', tag: 'canary' }, true],
  [{ service: { prefix: 'shop.' }, method: 'pay', tag: '' }, false],
  [{ method: { regex: 'pa|ay' } }, false],
  [{ method: { regex: 'audit|p.y' } }, true],
  [{ protocols: ['dubbo', 'http1'] }, false],
  [{ headers: { user: { regex: 'a.b' }, empty: '' } }, true],
  [{ headers: { absent: { regex: '.*' } } }, false],
]

test('a request matches if all conditions hold', () => {
  for (const [match, expected] of cases) {
    assert.equal(compileMatch(match)(request), expected, JSON.stringify(match))
  }
})

test('a condition matches the text in the encoding in which HTTP clients send it', () => {
  const httpCases: [RouteMatch, Partial<MeshRequest>, boolean][] = [
    [{ path: '/price list' }, { path: '/price%20list' }, true],
    [{ path: '/price list' }, { path: '/price+list' }, false],
    [{ path: { prefix: '/café/' } }, { path: '/caf%C3%A9/1' }, true],
    [{ path: { prefix: '/caf%c3%a9/' } }, { path: '/caf%C3%A9/1' }, true],
    [{ path: { prefix: '/%7Eada' } }, { path: '/~ada' }, true],
    [{ path: '/users/@me' }, { path: '/users/%40me' }, true],
    [{ path: '/100%' }, { path: '/100%25' }, true],
    [{ path: '/a b' }, { path: '/a%2520b' }, false],
    [{ path: { regex: '/订单/\\d+' } }, { path: '/%E8%AE%A2%E5%8D%95/7' }, true],
    [{ path: { regex: '/caf%C3%A9' } }, { path: '/caf%C3%A9' }, true],
    [{ host: 'bücher.example' }, { host: 'xn--bcher-kva.example' }, true],
    [{ headers: { city: 'Köln' } }, { header: () => 'K\xc3\xb6ln' }, true],
    [{ headers: { city: 'Köln' } }, { header: () => 'K\xf6ln' }, true],
  ]
  for (const [match, fields, expected] of httpCases) {
    const actual = compileMatch(match)({ ...request, protocol: 'http1', ...fields })
    assert.equal(actual, expected, JSON.stringify(match))
  }
})
