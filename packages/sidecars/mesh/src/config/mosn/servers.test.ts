import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compileMatch } from '../../core/match.ts'
import type { MeshRequest } from '../../core/request.ts'
import { checkMeshDocument } from '../document.ts'

interface Parts {
  readonly hosts?: object[]
  readonly listener?: object
  readonly chain?: object
  readonly cluster?: object
  readonly root?: object
}

const to = (name: string, match: object = {}, action: object = {}) => ({
  match,
  route: { cluster_name: name, ...action },
})
const anyHost = (...routers: object[]) => [{ name: 'v', domains: ['*'], routers }]
const proxy = (config: object = {}) => ({
  type: 'proxy',
  config: { downstream_protocol: 'Auto', router_config_name: 'r', ...config },
})

function translate({ hosts = anyHost(to('a')), listener, chain, cluster, root }: Parts) {
  const chains = [{ filters: [proxy()], ...chain }]
  const listeners = [
    { name: 'l', address: '127.0.0.1:9000', bind_port: true, filter_chains: chains, ...listener },
  ]
  const clusters = ['a', 'b', 'c', 'd'].map((name) => ({
    Name: name,
    hosts: [{ address: '127.0.0.1:9001', weight: 500 }],
    ...(name === 'a' && cluster),
  }))
  const { config, notices } = checkMeshDocument({
    servers: [{ listeners, routers: [{ router_config_name: 'r', virtual_hosts: hosts }] }],
    cluster_manager: { clusters },
    ...root,
  })
  const { routes } = config.listeners[0]!
  const upstreamOf = (fields: Partial<MeshRequest>, headers: Record<string, string> = {}) => {
    const request = {
      protocol: 'http1',
      service: '',
      method: '',
      host: '',
      path: '',
      ...fields,
      header: (name: string) => headers[name],
    } as MeshRequest
    return routes.find(({ match }) => compileMatch(match)(request))?.to[0]!.upstream
  }
  return {
    listener: config.listeners[0]!,
    routes,
    upstream: config.upstreams[0]!,
    notices,
    upstreamOf,
  }
}

test('a request uses only the best virtual host, whatever their order', () => {
  const { upstreamOf } = translate({
    hosts: [
      { domains: ['*'], routers: [to('a')] },
      { domains: ['*.shop.cn'], routers: [to('b')] },
      { domains: ['*.pay.shop.cn', 'other:*'], routers: [to('c', { prefix: '/c' })] },
      { domains: ['API.pay.shop.cn'], routers: [to('d', { prefix: '/d' })] },
    ],
  })
  const cases = [
    ['shop.cn', '/', 'a'],
    ['.shop.cn', '/', 'a'],
    ['x.shopxcn', '/', 'a'],
    ['pay.shop.cn', '/c', 'b'],
    ['x.pay.shop.cn', '/c', 'c'],
    ['other', '/c', 'c'],
    ['x.pay.shop.cn', '/', undefined],
    ['api.pay.shop.cn', '/d', 'd'],
    ['api.pay.shop.cn', '/c', undefined],
  ] as const
  for (const [host, path, expected] of cases)
    assert.equal(upstreamOf({ host, path }), expected, host + path)
})

test('conditions mean what they mean in MOSN', () => {
  const service = (value: string) => ({ headers: [{ name: 'service', value }] })
  const { upstreamOf } = translate({
    hosts: anyHost(
      to('a', { path: '/Pay', headers: [{ name: 'method', value: 'POST' }] }),
      to('b', { regex: 'v[0-9]$' }),
      to('c', service('Stock')),
      to('d', service('.*')),
    ),
  })
  assert.equal(upstreamOf({ path: '/pAY', method: 'POST' }), 'a')
  assert.equal(upstreamOf({ path: '/pay', method: 'GET' }), undefined)
  assert.equal(upstreamOf({ path: '/api/v2' }), 'b')
  assert.equal(upstreamOf({ path: '/v2/api' }), undefined)
  assert.equal(upstreamOf({ protocol: 'dubbo', service: 'Stock:1.0' }), 'c')
  assert.equal(upstreamOf({ protocol: 'dubbo', service: 'Order' }), 'd')
  assert.equal(
    upstreamOf({ protocol: 'bolt', service: 'Stock:1.0' }, { service: 'Stock:1.0' }),
    'd',
  )
  assert.equal(upstreamOf({ protocol: 'bolt' }), undefined)
})

test('weights, durations and health checks are translated, and retries become safe', () => {
  const weighted_clusters = [
    { cluster: { name: 'b', weight: 9 } },
    { cluster: { name: 'c', weight: 1 } },
  ]
  const action = {
    weighted_clusters,
    timeout: '1m1.5s',
    retry_policy: { retry_on: true, num_retries: 1 },
  }
  const health_check = {
    protocol: 'Http1',
    service_name: 's',
    interval: '500us',
    check_config: { path: 'up' },
  }
  const { routes, upstream, notices } = translate({
    hosts: anyHost(to('a', {}, action)),
    cluster: {
      lb_type: 'LB_WEIGHTED_ROUNDROBIN',
      health_check,
      slow_start: { mode: '' },
      spec: null,
    },
    root: { pid: 'mosn.pid', admin: { address: { socket_address: { port_value: 1 } } } },
  })
  assert.deepEqual(routes[0]!.to, [
    { upstream: 'b', weight: 9 },
    { upstream: 'c', weight: 1 },
  ])
  assert.equal(routes[0]!.timeoutMs, 61_500)
  assert.deepEqual(routes[0]!.retry, { attempts: 2, isIdempotent: false, attemptTimeoutMs: 0 })
  assert.deepEqual(upstream.source, { kind: 'static', endpoints: ['127.0.0.1:9001?weight=128'] })
  const { check, path, intervalMs } = upstream.healthCheck!
  assert.deepEqual([check, path, intervalMs], ['http', '/up', 1])
  assert.match(notices.join('\n'), /^.*ignored: admin, pid\nretry_on.* not applied.*$/)
  assert.deepEqual(translate({}).upstream.source, { kind: 'static', endpoints: ['127.0.0.1:9001'] })
})

test('a policy mirrors only on a listener that has the stream filter', () => {
  const hosts = anyHost({ ...to('a'), request_mirror_policies: { cluster: 'b', percent: 5 } })
  assert.equal(translate({ hosts }).routes[0]!.mirror, undefined)
  const listener = { stream_filters: [{ type: 'mirror', config: { amplification: 1 } }] }
  assert.deepEqual(translate({ hosts, listener }).routes[0]!.mirror, { upstream: 'b', percent: 5 })
})

test('TLS, interception and the fallback to tcp_proxy are translated', () => {
  const files = { ca_cert: 'ca', cert_chain: 'cert', private_key: 'key' }
  const { listener, upstream, upstreamOf } = translate({
    hosts: anyHost(to('b')),
    listener: { inspector: true, use_original_dst: 'tproxy' },
    chain: {
      tls_context: { status: true, verify_client: true, require_client_cert: true, ...files },
      filters: [
        proxy({
          downstream_protocol: 'X',
          extend_config: { sub_protocol: 'bolt' },
          fallback_for_unknown_protocol: true,
        }),
        { type: 'tcp_proxy', config: { cluster: 'a' } },
      ],
    },
    cluster: {
      type: 'ORIGINAL_DST',
      original_dst_lb_config: { replace_local: true },
      tls_context: { status: false, ...files },
    },
  })
  assert.deepEqual(listener.tls, { ca: 'ca', cert: 'cert', key: 'key', allowsPlaintext: true })
  assert.deepEqual([listener.protocols, listener.intercept], [['bolt', 'tcp'], 'tproxy'])
  assert.deepEqual(
    [upstream.source, upstream.tls],
    [{ kind: 'original', isLocal: true }, undefined],
  )
  assert.deepEqual([upstreamOf({ protocol: 'bolt' }), upstreamOf({ protocol: 'tcp' })], ['b', 'a'])
})

test('one message names everything that is not supported', () => {
  const parts = {
    hosts: anyHost(
      { redirect: { response_code: 200 } },
      to('a', { regex: '(?i)a' }, { host_rewrite: 'h' }),
    ),
    listener: { stream_filters: [{ type: 'jwt_authn', config: { ips: ['a'] } }] },
    cluster: { lb_type: 'LB_PEAK_EWMA', tls_context: { status: true, insecure_skip: true } },
    root: { a_future_key: 1 },
  }
  const names = [
    'response_code',
    'match.regex',
    'host_rewrite',
    'jwt_authn',
    'LB_PEAK_EWMA',
    'insecure_skip',
    'a_future_key',
  ]
  assert.throws(
    () => translate(parts),
    ({ message }: Error) => {
      for (const name of names) assert.ok(message.includes(name), `${name} in ${message}`)
      assert.equal(message.split('\n').length, names.length + 1, message)
      return true
    },
  )
})
