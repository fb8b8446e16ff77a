import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { parseDataFile } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { checkSavings, yamlAnchors } from '@settee/test-support/savings'
import { createCertificate } from '@settee/wire/internal/secure'
import { createFolder } from '../../test/support/config-folder.ts'
import { checkMeshDocument, readMeshFile } from './document.ts'
import { defaultLimits, defaultRetry, upstreamDefaults } from './model.ts'

const check = (yaml: string) => checkMeshDocument(parseDataFile(yaml, 'a.yaml').fields).config
const withoutUndefined = (value: unknown): unknown => JSON.parse(JSON.stringify(value))
/** A document with the listener `in`, from YAML's flow style. */
const documentOf = (listener: string, upstreams = 'a: 9001', rest = ''): string =>
  `listeners: {in: {address: 9000, ${listener}}}\nupstreams: {${upstreams}}\n${rest}`

test('a short document gets all defaults', () => {
  const route = { name: 'in/default', match: {}, timeoutMs: 0, retry: defaultRetry }
  const source = { kind: 'static', endpoints: ['127.0.0.1:9001'] }
  assert.deepEqual(withoutUndefined(check(documentOf('to: a'))), {
    listeners: [
      {
        name: 'in',
        host: '127.0.0.1',
        port: 9000,
        protocols: ['bolt', 'dubbo', 'http1', 'http2'],
        filters: [],
        routes: [{ ...route, to: [{ upstream: 'a', weight: 1 }] }],
      },
    ],
    upstreams: [{ ...upstreamDefaults, name: 'a', source }],
    limits: defaultLimits,
    tracing: 'sampled',
  })
})

test('the long forms reach the model, and numbers keep their spelling as text', () => {
  const config = check(`
listeners:
  in:
    address: '[::1]:80'
    protocols: [http, grpc]
    routes:
      - name: pay
        path: {prefix: /v1/}
        headers: {version: 1.10, id: 9007199254740993}
        to: {a: '90', b: 10}
        timeoutMs: 2s
        retry: {attempts: 2, idempotent: true, attemptTimeoutMs: 500}
        mirror: {to: c, percent: 0.5}
        hashHeader: user
        setHeaders: {x-a: 007, x-b: null}
        rewritePrefix: /
upstreams:
  a: {endpoints: [h:1?weight=5], balancing: consistentHash, tls: true, healthCheck: http}
  b: {from: registry, service: stock}
  c: registry
application: {address: 8080, inbound: in, services: [{name: s, protocol: tri, metadata: {weight: 50}}]}
limits: {maxFrameBytes: 1MiB, idleTimeoutMs: 0}
rules: {flow: [{resource: pay, count: 1.0}]}`)
  assert.deepEqual(config.listeners[0]!.routes[0], {
    name: 'pay',
    match: { path: { prefix: '/v1/' }, headers: { version: '1.10', id: '9007199254740993' } },
    to: [
      { upstream: 'a', weight: 90 },
      { upstream: 'b', weight: 10 },
    ],
    timeoutMs: 2000,
    retry: { attempts: 2, isIdempotent: true, attemptTimeoutMs: 500 },
    mirror: { upstream: 'c', percent: 0.5 },
    hashHeader: 'user',
    setHeaders: { 'x-a': '007', 'x-b': null },
    rewritePrefix: '/',
  })
  assert.deepEqual(
    config.upstreams.map(({ source }) => source),
    [
      { kind: 'static', endpoints: ['h:1?weight=5'] },
      { kind: 'registry', service: 'stock' },
      { kind: 'registry' },
    ],
  )
  assert.deepEqual([config.upstreams[0]!.tls, config.upstreams[0]!.healthCheck!.path], [{}, '/'])
  assert.deepEqual(config.application!.services, [
    { name: 's', protocol: 'tri', metadata: { weight: '50' } },
  ])
  assert.equal(config.application!.healthCheck!.check, 'tcp')
  assert.deepEqual(config.limits, { ...defaultLimits, maxFrameBytes: 2 ** 20, idleTimeoutMs: 0 })
  assert.deepEqual(config.rules, { flow: [{ resource: 'pay', count: 1 }] })
})

test('the name of a route survives a new order and new weights, and holds no header value', () => {
  const namesOf = (routes: string[]) =>
    check(documentOf(`routes: [${routes.join()}]`, 'a: 1, b: 2')).listeners[0]!.routes.map(
      ({ name }) => name,
    )
  const byHeader = '{headers: {token: secret}, to: b}'
  assert.deepEqual(namesOf(['{service: Stock, method: get, to: a}', byHeader]), [
    'in/Stock/get',
    'in/token',
  ])
  assert.deepEqual(namesOf([byHeader, '{method: get, service: Stock, to: {a: 9, b: 1}}']), [
    'in/token',
    'in/Stock/get',
  ])
})

test('the settings for HTTP/1.1 connections are read', () => {
  const listener = 'to: a, protocols: http, ignoreHalfClose: true'
  const { listeners, upstreams } = check(
    documentOf(listener, 'a: {endpoints: 1, bindConnections: true}'),
  )
  assert.deepEqual([listeners[0]!.ignoresHalfClose, upstreams[0]!.bindsConnections], [true, true])
})

const route = (text: string): string => `routes: [{to: a, ${text}}]`
const refusals: [document: string, message: RegExp][] = [
  ['{}', /^listeners must contain at least one/],
  [documentOf('to: a, timeout: 5'), /^listeners.in.timeout .* did you mean "timeoutMs"/],
  [documentOf('to: a, __proto__: {}'), /__proto__ is not a known key/],
  [documentOf('to: stok', 'stock: 1'), /^listeners.in.to .* did you mean "stock"/],
  [documentOf('to: {a: 0}'), /needs a weight above 0/],
  [documentOf('to: a, tls: null'), /tls must be a mapping.* but it is empty/],
  [documentOf('to: a, timeoutMs: 30d'), /timeoutMs must be from 0/],
  [documentOf('to: a, protocols: htp'), /did you mean "http"/],
  [documentOf('to: a', 'a: 1, b: 2'), /^upstreams.b would have no effect/],
  [documentOf('to: a', 'a: 9000'), /cycle/],
  [documentOf('to: a', 'a: [1, 127.0.0.1:1]'), /^upstreams.a\[1\] repeats/],
  [documentOf('to: a', 'a: "http://h:1"'), /must be host:port/],
  [documentOf('to: a', 'a: "h:1?wieght=1"'), /did you mean "weight"/],
  [documentOf('to: a', 'a: original'), /needs a listener with "intercept"/],
  [documentOf('to: a', 'a: {endpoints: 1, service: s}'), /service would have no effect/],
  [documentOf('to: a', 'a: {endpoints: 1, tls: {cert: c}}'), /both "cert" and "key"/],
  [documentOf('to: a', 'a: {endpoints: 1, balancing: consistentHash}'), /needs "hashHeader"/],
  [documentOf('to: a, hashHeader: u'), /hashHeader would have no effect/],
  [
    documentOf('to: a', 'a: {endpoints: 1, bindConnections: true}'),
    /also serves bolt, dubbo, grpc/,
  ],
  [documentOf('to: a, protocols: tcp, ignoreHalfClose: true'), /does not serve http/],
  [documentOf('to: a, mirror: a'), /execute requests twice/],
  [documentOf('to: a, retry: {attemptTimeoutMs: 5}'), /not idempotent/],
  [documentOf('to: a, setHeaders: {Content-Length: 1}'), /frames the message/],
  [documentOf('to: a, setHeaders: {x: "a\\r\\nb"}'), /control character/],
  [documentOf(`timeoutMs: 5, ${route('method: m')}`), /the listener has no "to"/],
  [documentOf(`protocols: tcp, ${route('service: s')}`), /service would have no effect/],
  [documentOf(`protocols: bolt, ${route('protocols: http')}`), /among those of the listener/],
  [documentOf(route('service: "com.*"')), /no wildcard/],
  [documentOf(route('path: /a, method: get')), /write it in upper case/],
  [documentOf(route('host: "shop:80"')), /would never match/],
  [documentOf(route('path: {regex: "a)|(b"}')), /regex is invalid/],
  [documentOf(route('path: /a, rewritePrefix: /b')), /rewritePrefix would have no effect/],
  [
    documentOf('routes: [{service: S, to: a}, {service: "S:1.0", to: a}]'),
    /routes\[1\] .* "in\/S" takes all/,
  ],
  [documentOf('routes: [{to: a}], to: a'), /^listeners.in.to would have no effect/],
  [documentOf('routes: [{headers: {t: 1}, to: a}, {headers: {t: 2}, to: a}]'), /which is taken/],
  [
    documentOf('to: a', 'a: 1', 'rules: {flow: [{resource: in/defalt, count: 1}]}'),
    /did you mean "in\/default"/,
  ],
  [
    documentOf('to: a', 'a: 1', 'rules: {flow: [{resource: in/default}]}'),
    /^rules.flow\[0\] is invalid.*count/,
  ],
  [documentOf('to: a', 'a: 1', 'application: {services: s}'), /no "inbound"/],
  [documentOf('to: a', 'a: 1', 'application: {api: 0.0.0.0:1, inbound: in}'), /on loopback/],
  [
    documentOf('to: a', 'a: 1', 'application: {services: s, inbound: in}'),
    /set application.address/,
  ],
  [documentOf('to: a', 'a: 1', 'limits: {maxHeldBytes: 1MiB}'), /at least maxFrameBytes/],
]

test('mistakes, contradictions and settings without effect are refused', () => {
  for (const [document, message] of refusals)
    assert.throws(() => check(document), { code: 'SETTEE_MESH_BAD_CONFIG', message }, document)
})

test('paths are relative to the file, and an error names the line', (t) => {
  const { dir, write } = createFolder(t)
  const { cert, key } = createCertificate('a')
  const text = `upstreams: {a: 1}
listeners:
  in:
    address: 0
    to: a
    filters: ../f.ts
    tls:
      cert: c.pem
      key: ${JSON.stringify(key)}`
  assert.equal(check(text).listeners[0]!.tls!.cert, 'c.pem')
  const path = write('etc/a.yaml', text)
  const paths: string[] = []
  assert.throws(
    () => readMeshFile(path, (one) => paths.push(one)),
    /a.yaml:8:7: listeners.in.tls.cert is unusable/,
  )
  assert.deepEqual(paths, [join(dir, 'etc/c.pem')])
  write('etc/c.pem', cert + cert.slice(0, 100))
  assert.throws(() => readMeshFile(path), /not a complete PEM file/)
  write('etc/c.pem', cert)
  assert.throws(() => readMeshFile(path), /a.yaml:6:5: listeners.in.filters names .*f.ts/)
  const module = write('f.ts', '')
  const { tls, filters } = readMeshFile(path).config.listeners[0]!
  assert.deepEqual([tls!.cert, tls!.key, filters], [cert, key, [{ module }]])
})

test('a file is read however it was saved, with anchors and empty sections', async (t) => {
  await checkSavings(join(createTemporaryFolder(t), 'a.yaml'), {
    text: `${yamlAnchors}listeners:
  in:
    address: :12220
    to: *shared
    timeoutMs: 0.5s
    filters:
    routes:
    retry:
    mirror:
upstreams:
  支付:
    endpoints: :8080
    healthCheck:
application:
rules:
  flow:
limits:
  # maxFrameBytes: 16MB
`,
    read(path) {
      const { listeners, upstreams } = readMeshFile(path).config
      const [{ host, port, routes }] = listeners as [(typeof listeners)[0]]
      return [host, port, routes[0]!.timeoutMs, upstreams[0]!.name, upstreams[0]!.source]
    },
    meant: '["0.0.0.0",12220,500,"支付",{"kind":"static","endpoints":["127.0.0.1:8080"]}]',
  })
})
