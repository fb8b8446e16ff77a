import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { openAdmission } from '@settee/boot'
import { systemClock } from '@settee/kit'
import { createRpcServer } from '@settee/rpc'
import { createCertificate } from '@settee/wire/internal/secure'
import { loadProto } from '../src/proto/load.ts'
import { fixtureJar, Project, type Outcome } from './support/project.ts'
import { startProvider } from './support/provider.ts'

const priceTypes = ['price', '[9223372036854775807, 19.90]', '--types', 'long,BigDecimal']
const price = '"9223372036854775807 costs 19.90"\n'

function createCaller(project: Project, address: string) {
  return (words: readonly string[], input?: string): Promise<Outcome> =>
    project.settee(['rpc', 'call', address, 'test.Shop', ...words], input)
}

async function assertPrints(outcome: Promise<Outcome>, stdout: string): Promise<void> {
  assert.deepEqual(await outcome, { status: 0, stdout, stderr: '' })
}

async function assertFails(outcome: Promise<Outcome>, status: number, text: RegExp): Promise<void> {
  assert.match((await outcome).stderr, text)
  assert.equal((await outcome).status, status)
}

test('every protocol carries the xid, the attachments, longs and decimals', async (t) => {
  using project = new Project()
  const { address } = await startProvider(t)
  const context = ['context', '--xid', '127.0.0.1:1:7', '--attachments', 'a=b,tenant=a b']
  for (const scheme of ['', 'bolt://', 'dubbo://', 'tri://', 'grpc://']) {
    const call = createCaller(project, scheme + address)
    await assertPrints(call(context), '[\n  "127.0.0.1:1:7",\n  "a b"\n]\n')
    await assertPrints(call(priceTypes), price)
  }
})

test('streams are JSON lines in both directions', async (t) => {
  using project = new Project()
  const call = createCaller(project, (await startProvider(t)).address)
  await assertPrints(call(['echo', '-'], '\ufeff"a"\r\n'), '"a"\n')
  await assertPrints(call(['count', '3', '--streams', 'response']), '0\n1\n2\n')
  await assertPrints(call(['each', '--streams', 'both'], '{"a": 1}\r\n\n2'), '{"a":1}\n2\n')
  await assertPrints(call(['collect', '--streams', 'request'], '1\n'), '[\n  1\n]\n')
  await assertFails(call(['collect', '--streams', 'request'], '1\n{\n'), 2, /^settee: line 2: /)
  await assertFails(call(['count', '3']), 1, /--streams/)
})

test('a .proto file, or the contract imported from it, gives the types of a call', async (t) => {
  using project = new Project()
  const proto = project.write(
    'ids.proto',
    'syntax = "proto3"; package test; message Id { uint64 id = 1; }\n' +
      'service Shop { rpc Echo(Id) returns (Id); rpc Each(stream Id) returns (stream Id); }',
  )
  const server = createRpcServer({ application: 'shop', drainLimitMs: 0 })
  t.after(() => server.stop())
  const echo = (request: unknown): unknown => request
  server.serve(loadProto(proto)[0]!, { echo, each: echo })
  await server.start()
  const call = createCaller(project, `grpc://${server.address}`)
  const id = '18446744073709551615'
  await assertPrints(call(['Echo', `{"id":${id}}`, '--proto', proto]), `{\n  "id": "${id}"\n}\n`)
  await assertPrints(project.settee(['contract', 'import', proto]), 'Wrote ids.ts\n')
  await assertPrints(call(['each', '--contract', 'ids.ts'], `{"id":${id}}`), `{"id":"${id}"}\n`)
  await assertFails(call(['Missing', '{}']), 1, /--proto/)
  await assertFails(project.settee(['contract', 'export', 'ids.ts']), 1, /protoc/)
})

test('a call uses TLS with a client certificate', async (t) => {
  using project = new Project()
  const issuer = createCertificate('authority', { isAuthority: true })
  const { cert, key } = createCertificate('shop', { issuer, hosts: ['127.0.0.1'] })
  const files = {
    'tls.ca': project.write('ca.pem', issuer.cert),
    'tls.cert': project.write('cert.pem', cert),
    'tls.key': project.write('key.pem', key),
  }
  const { admission } = await openAdmission(files, systemClock)
  const { address } = await startProvider(t, { admission })
  const flags = Object.entries(files).map(([name, path]) => `--${name}=${path}`)
  for (const scheme of ['', 'dubbo://', 'tri://']) {
    await assertPrints(createCaller(project, scheme + address)([...priceTypes, ...flags]), price)
  }
  await assertFails(createCaller(project, address)([...priceTypes, '--tls']), 1, /certificate/)
})

test('a failed call exits with 1, and wrong arguments with 2', async (t) => {
  using project = new Project()
  const server = await startProvider(t)
  const call = createCaller(project, `bolt://${server.address}`)
  await assertFails(call(['hang', '--timeout', '2s']), 1, /SETTEE_RPC_TIMEOUT/)
  await assertFails(call(['price', '[1, 2]']), 1, /price\(int,int\) was inferred .*--types/s)
  await assertFails(call(['cycle']), 0, /the call succeeded, but .* contains itself/)
  await assertFails(call(['price', '[1.5, 2]', '--types', 'long,BigDecimal']), 2, /is 1\.5/)
  await assertFails(call(['echo', '{a: 1}']), 2, /not valid JSON/)
  await assertFails(call(['echo', '--attachments', 'service=a']), 2, /is set by Settee/)
  await assertFails(createCaller(project, `http://${server.address}`)(['echo']), 2, /HOST:PORT/)
  await server.stop()
  await assertFails(call(['echo']), 1, /SETTEE_RPC_UNREACHABLE/)
})

test('import and export replace only generated files, and keep the keys of methods', async () => {
  using project = new Project()
  const words = [
    'contract',
    'import',
    fixtureJar,
    'com.acme.OrderService',
    '--out',
    'src/orders.ts',
  ]
  const path = project.write('src/orders.ts', 'export const mine = 1\n')
  await assertFails(project.settee(words), 1, /Settee did not generate it/)
  project.write('src/orders.ts', '')
  assert.equal((await project.settee(words)).stdout, 'Wrote src/orders.ts\n')
  project.write('src/orders.ts', readFileSync(path, 'utf8').replace('count_void:', 'countAll:'))
  const options = ['--service-version', '2.0', '--unique-id', 'blue', '--idempotent', 'count']
  assert.equal((await project.settee([...words, ...options])).stdout, 'Wrote src/orders.ts\n')
  const pattern =
    /countAll: javaMethod\({[^}]*isIdempotent: true.*version: '2\.0', uniqueId: 'blue'/s
  assert.match(readFileSync(path, 'utf8'), pattern)
  const exportWords = ['contract', 'export', join('src', 'orders.ts')]
  await assertFails(project.settee([...exportWords, '--check']), 1, /Order\.java is missing/)
  assert.equal((await project.settee(exportWords)).status, 0)
  await assertPrints(project.settee([...exportWords, '--check']), 'Each file is up to date.\n')
})
