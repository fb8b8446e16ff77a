/** Tests the `OTEL_*` variables and their effect on what a collector receives. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { createApp } from '@settee/boot'
import { grpcError } from '@settee/grpc'
import { GrpcServer } from '@settee/grpc/internal/server'
import { parseConfig, Span, systemClock } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import type { Environment } from '@settee/wire/internal'
import { createCertificate } from '@settee/wire/internal/secure'
import { startProxy } from '@settee/test-support/forward-proxy'
import { observe } from '../module.ts'
import { SpanRecorder, untracedSpan } from '../trace/recorder.ts'
import { readRetryInfo } from './answers.ts'
import { urlOf } from './collectors.ts'
import { exportSettings, loadCollectorTls, planExport } from './export-plan.ts'
import { GrpcTransport } from './grpc-transport.ts'

const identity = { name: 'shop', namespace: 'default', version: '', zone: '', labels: {} }
const plan = (env: Environment, ...argv: string[]) =>
  planExport(parseConfig(exportSettings, { argv }).config, env, identity)
const endpoint = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://all.test/base/' }

test('a variable for one signal wins over the general one, and a setting over both', () => {
  const env = {
    ...endpoint,
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: 'http://traces.test/in/?a=1',
    OTEL_EXPORTER_OTLP_LOGS_ENDPOINT: ' ',
    OTEL_METRICS_EXPORTER: 'none',
    OTEL_EXPORTER_OTLP_TIMEOUT: '500',
    OTEL_EXPORTER_OTLP_LOGS_TIMEOUT: '700',
    OTEL_EXPORTER_OTLP_COMPRESSION: 'GZIP',
    OTEL_EXPORTER_OTLP_HEADERS: 'A=b%20c==, d=e',
  }
  const describe = (...argv: string[]) =>
    Object.entries(plan(env, ...argv).collectors).map(([name, one]) => {
      const url = one && urlOf(one, one.lastKnownUrl()!, `v1/${name}`).href
      return one && [url, one.timeoutMs, one.isGzip, one.headers]
    })
  assert.deepEqual(describe(), [
    ['http://traces.test/in/?a=1', 500, true, { a: 'b c==', d: 'e' }],
    ['http://all.test/base/v1/logs', 700, true, { a: 'b c==', d: 'e' }],
    undefined,
  ])
  assert.deepEqual(
    describe('--otlp=http://own.test', '--timeout=1s', '--compression=none', '--headers=D=f')[0],
    ['http://own.test/v1/traces', 1000, false, { a: 'b c==', d: 'f' }],
  )
  const disabled = { ...env, OTEL_SDK_DISABLED: 'True' }
  assert.equal(plan(disabled).isDisabled, true)
  assert.equal(plan(disabled, '--otlp=http://own.test').isDisabled, false)
})

test('a value that cannot be used is reported by the name of its variable, without secrets', async () => {
  const bad = {
    OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
    OTEL_EXPORTER_OTLP_LOGS_ENDPOINT: 'me:s3cret@collector',
    OTEL_EXPORTER_OTLP_HEADERS: 'Bearer s3cret',
    OTEL_EXPORTER_OTLP_METRICS_HEADERS: 'a=s3cret%0Ab',
    OTEL_EXPORTER_OTLP_TIMEOUT: '10s',
    OTEL_EXPORTER_OTLP_COMPRESSION: 'snappy',
    OTEL_EXPORTER_OTLP_CERTIFICATE: join(import.meta.dirname, 'missing.pem'),
    OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE: 'delta',
    OTEL_TRACES_SAMPLER: 'xray',
    OTEL_SDK_DISABLED: '1',
  }
  const planned = plan({ ...endpoint, ...bad, OTEL_PROPAGATORS: 'b3' })
  await loadCollectorTls(planned)
  const { problems, unusedNames } = planned.variables
  const names = Array.from(problems, (problem) => problem.split(' ')[0]!)
  assert.deepEqual(names.toSorted(), Object.keys(bad).toSorted())
  assert.doesNotMatch([...problems].join(), /s3cret/)
  assert.deepEqual(unusedNames, ['OTEL_PROPAGATORS'])
  assert.throws(() => plan({}, '--headers=a b=c'), /observe.headers/)
})

test('a sampler decides on new traces, and also on the traces of callers unless it is parent-based', () => {
  const decide = (OTEL_TRACES_SAMPLER: string): string => {
    const { sampler } = plan({ OTEL_TRACES_SAMPLER, OTEL_TRACES_SAMPLER_ARG: '0.25' })
    const recorder = new SpanRecorder(systemClock, () => {}, sampler)
    const high = new Span('c1'.padEnd(14, '0'), '0', { isSampled: false })
    const low = new Span('bf'.padEnd(14, '0'), '0')
    const root = OTEL_TRACES_SAMPLER === 'traceidratio' ? [] : [undefined]
    return [high, low, untracedSpan, ...root]
      .map((above) => recorder.open('internal', 'b', recorder.open('server', 'a', above)))
      .map(({ isSampled }) => Number(isSampled))
      .join('')
  }
  const samplers = ['always_on', 'always_off', 'parentbased_always_off', 'traceidratio']
  assert.deepEqual(samplers.map(decide), ['1101', '0000', '0100', '100'])
})

test('spans reach a collector through the proxy, with certificates, headers, gzip and resource', async (t) => {
  const tls = createCertificate('collector.invalid')
  const dir = createTemporaryFolder(t)
  const pem = join(dir, 'all.pem')
  writeFileSync(pem, `${tls.cert}\n${tls.key}`)
  const got: string[] = []
  const server = createServer(
    { ...tls, ca: tls.cert, requestCert: true },
    async (request, response) => {
      const body = gunzipSync(await buffer(request)).toString('latin1')
      got.push(`${request.url} ${String(request.headers['x-key'])} ${body}`)
      response.end()
    },
  ).listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const { address } = await startProxy(t, () => (server.address() as AddressInfo).port)
  const env = {
    HTTPS_PROXY: address,
    OTEL_EXPORTER_OTLP_ENDPOINT: 'https://collector.invalid',
    OTEL_EXPORTER_OTLP_CERTIFICATE: pem,
    OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: pem,
    OTEL_EXPORTER_OTLP_CLIENT_KEY: pem,
    OTEL_EXPORTER_OTLP_HEADERS: 'x-key=k',
    OTEL_EXPORTER_OTLP_COMPRESSION: 'gzip',
    OTEL_SERVICE_NAME: 'renamed',
    OTEL_RESOURCE_ATTRIBUTES: 'team=a%2Cb,service.name=loses,service.version=loses',
  }
  const app = await createApp({ name: 'shop', version: '1.2.3' })
    .use(observe)
    .start({ env, argv: ['--observe.metrics-every=0'] })
  app.context.tracer.open('internal', 'pay', undefined)!.end()
  await app.stop()
  assert.match(got.join(), /^\/v1\/traces k .*team.*a,b.*renamed.*1\.2\.3.*pay/s)
  assert.doesNotMatch(got.join(), /loses/)
})

test('over gRPC the status decides on a retry, and partial success is read', async (t) => {
  const statuses = ['UNAVAILABLE', 'RESOURCE_EXHAUSTED', 'INTERNAL', 'UNIMPLEMENTED'] as const
  const unary = (request: Buffer): Buffer => {
    const status = statuses[request[0]!]
    if (status !== undefined) throw grpcError(status, 'no')
    return Buffer.from('0a020803', 'hex')
  }
  const methods = { '/opentelemetry.proto.collector.trace.v1.TraceService/Export': { unary } }
  const server = new GrpcServer({ name: 'collector', methods, onError: assert.ifError })
  t.after(() => server.stop())
  const { traces } = plan({
    OTEL_EXPORTER_OTLP_ENDPOINT: `127.0.0.1:${await server.start(0)}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc',
    OTEL_EXPORTER_OTLP_INSECURE: 'true',
  }).collectors
  assert.equal(traces?.isGrpc, true)
  const transport = new GrpcTransport(traces, 'traces')
  t.after(transport.close)
  const attempt = { url: new URL(traces.lastKnownUrl()!), contentType: '', signal: t.signal }
  const outcomes: unknown[] = []
  for (const index of [0, 1, 2, 3, 4]) {
    const { kind, rejectedCount } = await transport.send({ ...attempt, body: [Buffer.of(index)] })
    outcomes.push(rejectedCount ?? kind)
  }
  assert.deepEqual(outcomes, ['retry', 'badBatch', 'refused', 'unknownSignal', 3])
  const retryInfo = '\x1A\x1D\x0A\x15/google.rpc.RetryInfo\x12\x04\x0A\x02\x08\x07'
  assert.equal(readRetryInfo(Buffer.from(retryInfo)), 7000)
})
