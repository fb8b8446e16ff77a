import assert from 'node:assert/strict'
import { hash, X509Certificate } from 'node:crypto'
import { test } from 'node:test'
import { connect } from 'node:tls'
import { createMetrics } from '@settee/observe/internal'
import { until } from '@settee/test-support/until'
import { answer, ask, Peer } from '../../test/support/http1.ts'
import { startSidecar } from '../../test/support/sidecar.ts'
import { createAuthority } from '../../test/support/tls.ts'

const { into, result } = await import('@settee/test-support/wasm-filter')
const { describe, hasToken, must, start } = await import('../../test/support/wasm.ts')

const grpcCall = `grpc_call${' #0'.repeat(12)}`
/** The lowest byte of `$count`, as a letter from "a". */
const countAsText = `(i32.store #16 (i32.add (global.get $count) #97))`
const markResponse = `${countAsText} ${must(`replace_header_map_value #2 'count' #16 #1`)} #0`
const increment = '(global.set $count (i32.add (global.get $count) #1))'

test('a trap fails only its own request, and a missing host call is logged once', async (t) => {
  const hoard = '(loop (br_if 0 (i32.ne (memory.grow #16) #-1))) unreachable'
  for (const [trap, logCount] of [
    [hoard, 0],
    [must(grpcCall), 1],
  ] as const) {
    const { send, accept, server, runtime } = await start(t, {
      request_headers: `${increment} (if ${hasToken} (then ${trap})) #0`,
      response_headers: markResponse,
    })
    const warn = t.mock.method(runtime.log, 'warn')
    const [running, upstream] = [send(ask('GET /')), await accept()]
    for (let count = 0; count < (trap === hoard ? 1 : 7); count++)
      assert.match(
        await send(ask('GET /', 'Token: a')).read('log'),
        /500 .*FILTER_FAILED.*trapped/s,
      )
    upstream.send(answer(200))
    assert.match(await running.read(), /^HTTP\/1.1 200 .*count: b/s)
    const next = send(ask('GET /next'))
    assert.match(await upstream.read(), /^GET \/next /)
    upstream.send(answer(200))
    // One trap leaves the instance in use. After several in a row, a new one counts from zero.
    assert.match(await next.read(), trap === hoard ? /count: c/ : /count: b/)
    const logs = warn.mock.calls.filter((call) => /proxy_grpc_call/.test(String(call.arguments[0])))
    assert.deepEqual([logs.length, server.peers.length, runtime.pendingCount], [logCount, 1, 0])
    warn.mock.restore()
  }
})

test('a tick that traps fails the request that it has selected last, and releases no other', async (t) => {
  const resume = (id: number) =>
    `(if (i32.eqz (call $set_effective_context #${id})) (then ${must('continue_stream #0')}
      ${must(`add_header_map_value #0 'ticks' '+'`)} (if ${hasToken} (then unreachable))))`
  const { send, accept, clock, runtime } = await start(t, {
    configure: `${must('set_tick_period_milliseconds #10')} #1`,
    request_headers: '#1',
    tick: `${resume(2)} ${resume(3)} #0`,
  })
  send(ask('GET /'))
  await until(() => runtime.pendingCount === 1)
  const culprit = send(ask('GET /', 'Token: a'))
  await until(() => runtime.pendingCount === 2)
  clock.advance(10)
  await culprit.read('trapped')
  assert.ok(runtime.endpoints.values().every(({ pools }) => pools.http1 === undefined))
  clock.advance(10)
  assert.match((await accept()).head, /ticks: \+\r\n/)
})

test('an instance whose ticks keep trapping is replaced', async (t) => {
  const { send, accept, clock, runtime } = await start(t, {
    configure: `${must('set_tick_period_milliseconds #10')} #1`,
    request_headers:
      '(if (i32.eqz (global.get $count)) (then (global.set $count (local.get 0)))) #1',
    tick: `(if (global.get $count) (then ${must('set_effective_context (global.get $count)')}
      ${must('continue_stream #0')} (global.set $count #0))) #0`,
  })
  const gone = send(ask('GET /'))
  await until(() => runtime.pendingCount === 1)
  gone.socket.resetAndDestroy()
  await until(() => runtime.pendingCount === 0)
  for (let count = 0; count < 3; count++) clock.advance(10)
  send(ask('GET /next'))
  await until(() => runtime.pendingCount === 1)
  clock.advance(10)
  assert.match((await accept()).head, /^GET \/next /)
})

test('a trap after the end of a request fails none', async (t) => {
  const { send, accept } = await start(t, {
    request_headers: `${increment} #0`,
    response_headers: markResponse,
    log: '(global.set $count #20) unreachable',
  })
  const client = send(ask('GET /').repeat(5))
  const upstream = await accept()
  for (const letter of 'bcdef') {
    upstream.send(answer(200))
    assert.match(await client.read(), new RegExp(`count: ${letter}`))
    if (letter !== 'f') await upstream.read()
  }
})

test("properties have Envoy's names and encodings, and later filters read what earlier ones set", async (t) => {
  const integer = (value: number | bigint) => Buffer.from(BigInt64Array.of(BigInt(value)).buffer)
  const expect = (): Record<string, string | Buffer | undefined> => ({
    'request.path': '/a%2Fb?c=d',
    'request.url_path': '/a%2Fb',
    'request.query': 'c=d',
    'request.protocol': 'HTTP/1.1',
    'request.useragent': 'curl',
    'request.referer': undefined,
    'request.headers.x.y': 'z',
    'request.size': integer(2),
    'request.time': integer(BigInt(setup?.clock.now() ?? 0) * 1_000_000n),
    'response.code': integer(201),
    'response.code_details': 'via_upstream',
    'response.size': integer(3),
    'response.headers.content-length': '3',
    'source.address': `127.0.0.1:${clientPort}`,
    'source.port': integer(clientPort),
    'destination.port': integer(setup?.port ?? 0),
    'connection.mtls': Buffer.of(0),
    'upstream.address': `127.0.0.1:${setup?.server.port}`,
    'upstream.request_attempt_count': integer(1),
    'xds.cluster_name': 'shop',
    cluster_name: 'shop',
    'xds.node.id': 'test',
    node: '\n\x04test',
    plugin_name: 'main/f.wasm#2',
    'settee.path': '/a/b',
    tenant: 'east',
    'filter_state.wasm.tenant': 'east',
  })
  let setup: Awaited<ReturnType<typeof start>> | undefined
  let clientPort = 0
  // A log line is text, so the module spells each byte as two letters from A to P.
  const names = Object.keys(expect())
  const show = (name: string) =>
    `(if (call $get_property '${name}' ${into}) (then (drop (call $log #2 'none')))
      (else (i32.store #8 #0) (loop (if (i32.lt_u (i32.load #8) (i32.load #4)) (then
        (i32.store16 (i32.add #8192 (i32.shl (i32.load #8) #1)) (i32.add #16705 (i32.or
          (i32.shr_u (i32.load8_u (i32.add #4096 (i32.load #8))) #4)
          (i32.shl (i32.and (i32.load8_u (i32.add #4096 (i32.load #8))) #15) #8))))
        (i32.store #8 (i32.add (i32.load #8) #1)) (br 1))))
      (drop (call $log #2 #8192 (i32.shl (i32.load #4) #1)))))`
  setup = await start(
    t,
    [
      { request_headers: `${must(`set_property 'tenant' 'east'`)} #0` },
      { request_headers: '#0', log: `${names.map(show).join('\n')} #0` },
    ],
    {},
    { pathAsSent: true },
  )
  const info = t.mock.method(setup.runtime.log, 'info')
  const headers = ['User-Agent: curl', 'X.y: z', 'Content-Length: 2']
  const client = setup.send(`${ask('POST /a%2Fb?c=d', ...headers)}ab`)
  ;(await setup.accept()).send(answer(201, 'abc'))
  await client.read('abc')
  clientPort = client.socket.localPort!
  const logged = info.mock.calls
    .slice(-names.length)
    .map((call) => String(call.arguments[0]).split(': ')[1])
  const spell = (value: string | Buffer) =>
    Buffer.from(value)
      .toString('hex')
      .replaceAll(/./g, (digit) => 'ABCDEFGHIJKLMNOP'[parseInt(digit, 16)]!)
  assert.deepEqual(
    names.map((name, at) => [name, logged[at]]),
    Object.entries(expect()).map(([name, value]) => [
      name,
      value === undefined ? 'none' : spell(value),
    ]),
  )
})

test('the properties of a TLS connection describe both certificates', async (t) => {
  const authority = createAuthority('shop')
  const [own, peer] = [authority.issue('sidecar'), authority.issue('ann')]
  const request_headers = `${must(`get_header_map_value #0 'name' ${into}`)}
    ${must(`get_property ${result} ${into}`)}
    ${must(`send_local_response #200 #0 #0 ${result} #0 #0 #-1`)} #1`
  const config = describe(t, { request_headers }, 1)
  const listener = { ...config.listener, tls: { ...own, allowsPlaintext: false } }
  const { port } = await startSidecar(t, { ...config, listener })
  const client = new Peer(connect({ ...peer, port, host: '127.0.0.1', servername: 'member' }))
  t.after(() => client.socket.destroy())
  for (const [name, value] of Object.entries({
    mtls: '\x01',
    tls_version: 'TLSv1.3',
    requested_server_name: 'member',
    subject_local_certificate: 'CN=sidecar',
    subject_peer_certificate: 'CN=ann',
    dns_san_local_certificate: 'member',
    sha256_peer_certificate_digest: hash('sha256', new X509Certificate(peer.cert).raw),
  })) {
    const head = await client.send(ask('GET /', `Name: connection.${name}`)).read()
    assert.ok(head.includes(`content-length: ${value.length}\r`), `${name}: ${head}`)
    assert.equal(await client.read(value), value)
  }
})

test('a histogram is exported, and metrics beyond the limit fail no request', async (t) => {
  const meter = createMetrics()
  const name = `(i32.store #16 (i32.add #16705 (i32.or (i32.and (global.get $count) #15)
    (i32.shl (i32.shr_u (global.get $count) #4) #8))))`
  const record = `${must('define_metric #2 #16 #2 #20')} ${must('record_metric (i32.load #20) (i64.const 70)')}`
  const { send, accept } = await start(
    t,
    {
      request_headers: `(loop ${name} ${record} ${increment}
        (br_if 0 (i32.lt_u (global.get $count) #250))) #0`,
    },
    { meter },
  )
  send(ask('GET /'))
  await accept()
  const { points } = meter.read().find((one) => one.name === 'settee_mesh_filter_histogram')!
  assert.deepEqual(
    [points.length, points[0]!.labels, points[0]!.value],
    [200, { filter: 'main/f.wasm', name: 'AA' }, 70],
  )
})

test('a shared queue delivers to the root context', async (t) => {
  const { send, runtime } = await start(t, {
    configure: `${must(`register_shared_queue 'events' #16`)} #1`,
    request_headers: `${must(`enqueue_shared_queue (i32.load #16) 'item'`)} #1`,
    queue_ready: `${must(`dequeue_shared_queue (local.get 1) ${into}`)}
      (if (i32.eq (call $dequeue_shared_queue (local.get 1) #8 #12) #7)
        (then ${must(`log #2 ${result}`)})) #0`,
  })
  const info = t.mock.method(runtime.log, 'info')
  send(ask('GET /'))
  await until(() => info.mock.calls.some((call) => String(call.arguments[0]).endsWith(': item')))
})
