/** Translated configurations in a running sidecar. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { createFolder } from '../../../test/support/config-folder.ts'
import { startDocument } from '../../../test/support/document.ts'
import { causeOf, loadBolt, openClient, wires } from '../../../test/support/frames.ts'
import { ask, dial } from '../../../test/support/http1.ts'
import { createAuthority } from '../../../test/support/tls.ts'
import { compileClients } from '../../net/client-networks.ts'
import { checkMeshDocument } from '../document.ts'

const { assembleFilter, into } = await import('@settee/test-support/wasm-filter')

interface Parts {
  readonly routes?: object[]
  readonly filters?: [type: string, config: object][]
  readonly protocol?: string
  readonly host?: object
  readonly listener?: object
  readonly root?: object
}

const hello = { direct_response: { status: 200, body: 'hello' } }

function documentOf({
  routes = [hello],
  filters = [],
  protocol = 'Http1',
  host,
  listener,
  root,
}: Parts) {
  const config = { downstream_protocol: protocol, router_config_name: 'r' }
  const listeners = [
    {
      name: 'l',
      address: '127.0.0.1:0',
      bind_port: true,
      filter_chains: [{ filters: [{ type: 'proxy', config }] }],
      stream_filters: filters.map(([type, settings]) => ({ type, config: settings })),
      ...listener,
    },
  ]
  const virtual_hosts = [{ name: 'v', domains: ['*'], routers: routes, ...host }]
  return {
    servers: [{ listeners, routers: [{ router_config_name: 'r', virtual_hosts }] }],
    ...root,
  }
}

/** Returns the status and the body of each response. */
async function getAll(t: Parameters<typeof dial>[0], port: number, ...targets: string[]) {
  const responses: string[] = []
  for (const target of targets) {
    const text = await dial(t, port, ask(`GET ${target}`, 'Connection: close')).readAll()
    responses.push(`${text.slice(9, 12)} ${text.slice(text.indexOf('\r\n\r\n') + 4)}`)
  }
  return responses
}

test('direct_response and redirect answer, and headers change from the route outwards', async (t) => {
  const add = (key: string, value: string, append?: boolean) => ({ header: { key, value }, append })
  const route = {
    cluster_name: 'unused',
    response_headers_to_add: [add('A', '1'), add('b', '1'), add('c', '1')],
  }
  const redirect = { path_redirect: '/a b', host_redirect: 'new', scheme_redirect: 'HTTPS' }
  const host = {
    response_headers_to_add: [add('a', '2'), add('b', '2', false)],
    response_headers_to_remove: ['c', 'content-type'],
  }
  const routes = [
    { match: { prefix: '/old' }, redirect },
    { ...hello, route },
  ]
  const { port } = await startDocument(t, documentOf({ routes, host }))
  const client = dial(t, port, ask('GET /'))
  assert.equal(
    await client.read('hello'),
    'HTTP/1.1 200 OK\r\na: 1\r\na: 2\r\nb: 2\r\ncontent-length: 5\r\n\r\nhello',
  )
  assert.match(
    await client.send(ask('GET /old?q')).read(),
    /301.*location: https:\/\/new\/a%20b\?q\r/s,
  )
})

test('with healthcheck a heartbeat is answered, and the status 200 is a success in Bolt', async (t) => {
  const gone = {
    match: { headers: [{ name: 'old', value: 'yes' }] },
    direct_response: { status: 404 },
  }
  const filters: Parts['filters'] = [['healthcheck', { cache_time: '1m' }]]
  const { port } = await startDocument(
    t,
    documentOf({ protocol: 'bolt', routes: [gone, hello], filters }),
  )
  const { bolt } = wires
  const client = openClient(t, bolt, port)
  assert.ok(bolt.isHeartbeat(await client.send(bolt.heartbeat)))
  const { bytes, contentStart, contentEnd, status, requestId } = loadBolt(
    await client.send(bolt.request(9)),
  )
  assert.deepEqual(
    [requestId, status, bytes.toString('utf8', contentStart, contentEnd)],
    [9, 0, 'hello'],
  )
  assert.equal(
    causeOf(await client.send(bolt.request(1, { headers: { old: 'yes' } }))),
    'ROUTE_REFUSED',
  )
})

test('flowControlFilter limits each path over all routes, with the response of its action', async (t) => {
  const rules = [
    { resource: '/pay/李', threshold: 2, grade: 0, limitApp: '' },
    { resource: '/b?c', threshold: 0 },
  ]
  const routes = [{ match: { prefix: '/', headers: [{ name: 'v', value: '2' }] }, ...hello }, hello]
  const start = async (config: object) => {
    const clock = createManualClock()
    const filters: Parts['filters'] = [['flowControlFilter', { rules, ...config }]]
    return { clock, ...(await startDocument(t, documentOf({ routes, filters }), { clock })) }
  }
  const [path, ok] = ['/pay/%E6%9D%8E', '200 hello']
  const { port, clock } = await start({ global_switch: true, action: { status: 500, body: 'no' } })
  await dial(t, port, ask(`GET ${path}`, 'v: 2')).read('hello')
  const targets = [`${path}?a`, path.toLowerCase(), '/pay', '/b?c']
  assert.deepEqual(await getAll(t, port, ...targets), [ok, '500 no', ok, ok])
  clock.advance(2000)
  assert.deepEqual(await getAll(t, port, path), [ok])
  const byUri = await start({ global_switch: true, limit_key_type: 'URI' })
  assert.deepEqual(await getAll(t, byUri.port, '/b?c', '/b'), [
    '509 current request is limited',
    ok,
  ])
  assert.deepEqual(await getAll(t, (await start({ limit_key_type: 'URI' })).port, '/b?c'), [ok])
})

test("a proxywasm filter gets its settings as MOSN's map, and sees the route's own response", async (t) => {
  const bytes = assembleFilter({
    request_headers: '#0',
    response_headers: `(drop (call $replace_header_map_value #2 'seen' 'yes')) #0`,
    configure: `(drop (call $get_buffer_bytes #7 #0 #999 ${into}))
      (i32.eq (i32.load (i32.add (i32.load #0) #8)) #200)`,
  })
  const path = join(createFolder(t).dir, 'f.wasm')
  writeFileSync(path, bytes)
  const documentWith = (md5: string, value: string) =>
    documentOf({
      filters: [['proxywasm', { from_wasm_plugin: 'p', Key: value }]],
      root: {
        wasm_global_plugins: [
          { plugin_name: 'p', instance_num: 2, vm_config: { engine: 'wazero', path, md5 } },
        ],
      },
    })
  const { port } = await startDocument(t, documentWith(hash('md5', bytes), 'v'.repeat(200)))
  assert.match(await dial(t, port, ask('GET /')).read('hello'), /^HTTP\/1.1 200.*seen: yes/s)
  await assert.rejects(startDocument(t, documentWith('', 'v')), /rejected its configuration/)
  await assert.rejects(startDocument(t, documentWith('00', 'v')), /MD5 checksum/)
  const { wasm } = checkMeshDocument(documentWith('', 'é')).config.listeners[0]!.filters[0]!
  assert.equal(
    Buffer.from(wasm!.configuration, 'base64').toString(),
    '\x01\0\0\0\x03\0\0\0\x02\0\0\0Key0é0',
  )
})

test("access_logs have MOSN's columns and notation", async (t) => {
  const log_format = String.raw`%protocol% %response_code% %request_header_user% 5\% %future%`
  const listener = { access_logs: [{ log_path: 'a.log', log_format }, { log_path: 'logs/b.log' }] }
  const { port, readLines, notices } = await startDocument(t, documentOf({ listener }))
  await dial(t, port, ask('GET /', 'User: a b')).read('hello')
  assert.deepEqual(await readLines('a.log', 1), [String.raw`Http1 200 a\x20b 5\% -`])
  assert.match(
    (await readLines('logs/b.log', 1))[0]!,
    /^\d{4}\/\d\d\/\d\d [\d:]{8}\.\d{3} - {2}- - 0s \S+s 5 0 Http1 200 \S+s false 200 - 127.0.0.1:\d+ 127.0.0.1:\d+ -$/,
  )
  assert.ok(notices.includes('an access log has "-" in place of %future%'))
})

test('an access log that cannot be written does not stop the sidecar, and is named', async (t) => {
  const access_logs = [
    { log_path: 'syslog://a' },
    { log_format: '%duration' },
    { log_path: `${import.meta.filename}/a.log` },
  ]
  const { port, notices } = await startDocument(t, documentOf({ listener: { access_logs } }))
  assert.deepEqual(await getAll(t, port, '/'), ['200 hello'])
  assert.match(notices.join('\n'), /not written: .*syslog[^]*not written: .*closing "%"/)
})

test('ip_access refuses a client by the first list that has it', async (t) => {
  const ips = [
    { action: 'deny', addrs: ['10.1.0.7'] },
    { action: 'allow', addrs: ['10.1.0.0/16', 'fd00::/8'] },
  ]
  const document = documentOf({ filters: [['ip_access', { default_action: 'deny', ips }]] })
  const [route] = checkMeshDocument(document).config.listeners[0]!.routes
  const clients = ['10.1.0.7', '::ffff:10.1.0.7', '10.1.0.8', '::ffff:10.1.0.8', 'fd00::1', '::1']
  assert.deepEqual(clients.map(compileClients(route!.clients!)), [
    true,
    true,
    false,
    false,
    false,
    true,
  ])
  assert.deepEqual(await getAll(t, (await startDocument(t, document)).port, '/'), ['403 '])
  const open = documentOf({ filters: [['ip_access', { ips }]] })
  assert.deepEqual(await getAll(t, (await startDocument(t, open)).port, '/'), ['200 hello'])
})

test('a setting of these filters that the sidecar could not follow is refused by name', () => {
  const flow = (config: object): Parts => ({ filters: [['flowControlFilter', config]] })
  const cases: [Parts, RegExp][] = [
    [{ filters: [['healthcheck', { passthrough: true }]] }, /passthrough is not supported/],
    [{ filters: [['ip_access', { header: 'x-real-ip' }]] }, /header is not supported/],
    [{ filters: [['proxywasm', { from_wasm_plugin: 'p' }]] }, /names no plugin/],
    [flow({ callback_name: 'own' }), /callback_name is not supported/],
    [flow({ limit_key_type: 'ARG' }), /must be PATH or URI/],
    [flow({ rules: [{ resource: '/', statIntervalInMs: 5000 }] }), /statIntervalInMs must be 1000/],
    [{ routes: [{ redirect: { scheme_redirect: 'https' } }] }, /any host that a request names/],
    [{ protocol: 'Auto', host: { response_headers_to_remove: ['a'] } }, /Bolt or Dubbo responses/],
  ]
  for (const [parts, message] of cases)
    assert.throws(() => checkMeshDocument(documentOf(parts)), message)
})

test('ecdh_curves limits the key exchange of a listener and of a cluster', async (t) => {
  const { ca, cert, key } = createAuthority('ca').issue('shop', { hosts: ['127.0.0.1'] })
  const files = { status: true, ca_cert: ca, cert_chain: cert, private_key: key }
  const document = documentOf({})
  const [chain] = document.servers[0]!.listeners[0]!.filter_chains
  Object.assign(chain!, { tls_context: { ...files, ecdh_curves: 'P384' } })
  const hosts = [{ address: `127.0.0.1:${(await startDocument(t, document)).port}` }]
  const getWith = async (ecdh_curves: string) => {
    const clusters = [{ name: 'c', hosts, tls_context: { ...files, ecdh_curves } }]
    const routes = [{ route: { cluster_name: 'c' } }]
    const { port } = await startDocument(
      t,
      documentOf({ routes, root: { cluster_manager: { clusters } } }),
    )
    return (await getAll(t, port, '/'))[0]!
  }
  assert.equal(await getWith('x25519,P384'), '200 hello')
  assert.match(await getWith('P256'), /^503 /)
})
