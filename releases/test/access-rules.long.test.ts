/** Access rules with denials and new sections, beside providers, sidecars and nodes of release 0.2.0. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { createProver } from '@settee/access/internal'
import { openAccess } from '@settee/kit'
import { createRpcClient, createRpcServer, defineContract, method } from '@settee/rpc'
import { startProcess } from '@settee/test-support/process'
import { checkOut } from '../src/checkout.ts'
import { anyPorts, binOf, createApi, environmentWith, eventually } from '../src/processes.ts'
import { startControlPlane, type Api } from '../src/processes.ts'
import { readReleaseCommits } from '../src/published.ts'
import { createTemporaryFolder, rootDirectory, type TemporaryFolder } from '../src/releases.ts'
import { createRaftUrl, Nodes } from '../src/rolling/nodes.ts'

const by = 'test'
const bank = defineContract('shop.Bank', { pay: method<string, string>({ timeoutMs: 60_000 }) })
const contracts = { 'shop.Bank': { call: ['*', '!reports'] } }
const providerSource = `
  import { createApp, defineContract, method, serve } from 'settee'
  const bank = defineContract('shop.Bank', { pay: method() })
  const app = createApp({ name: 'bank' }).use(serve(bank, { pay: () => 'paid' }))
  const { listeners } = await app.start({ argv: ['--rpc.port=0'], env: process.env })
  console.log('rpc at ' + listeners.find(({ name }) => name === 'rpc').address + '.')`

let old: TemporaryFolder
before(async () => void (old = await checkOut(readReleaseCommits().get('0.2.0')!)))
after(() => old.remove())

async function listIncidents(api: Api): Promise<string[]> {
  const incidents = await api<{ kind: string }[]>('GET /system/incidents')
  return incidents.map(({ kind }) => kind).filter((kind) => /^access(?!Refused|Unused)/.test(kind))
}

test('a file that release 0.2.0 has stored denies after the upgrade, and is reported', async () => {
  using folder = createTemporaryFolder()
  const args = ['server', `--data=${folder.path}`, '--mq.min-free=0', ...anyPorts]
  const values = { contracts, topics: { audit: { send: ['!reports'] } } }
  await using previous = await startControlPlane(args, { root: old.path })
  await createApi(previous.url)('POST /access/rules/shop', { by, values })
  await previous.stop('SIGTERM')

  await using current = await startControlPlane(args)
  const api = createApi(current.url)
  const check = async (query: string) =>
    (await api<{ outcome: string }>(`GET /access/check?${query}`)).outcome
  assert.equal(await check('caller=reports&action=call&resource=shop.Bank'), 'refused')
  assert.equal(await check('caller=order&action=send&resource=audit'), 'refused')
  assert.deepEqual(await listIncidents(api), ['accessOldFile'])
  const { warnings } = await api<{ warnings: string[] }>('POST /access/rules/shop', { by, values })
  assert.match(warnings.join(), /topics.audit.send has only denials/)
  assert.equal(await check('caller=order&action=send&resource=audit'), 'allowed')
  assert.deepEqual(await listIncidents(api), [])
})

test('a provider and a sidecar of release 0.2.0 refuse a denied caller, and admit the others', async (t) => {
  using folder = createTemporaryFolder()
  const args = ['server', `--data=${folder.path}/data`, '--mq.min-free=0', ...anyPorts]
  await using controlPlane = await startControlPlane(args)
  const api = createApi(controlPlane.url)
  const createToken = async (service: string) =>
    (await api<{ token: string }>('POST /access/tokens', { by, service })).token
  const [own, order, reports] = await Promise.all(['bank', 'order', 'reports'].map(createToken))
  const server = createRpcServer({ application: 'bank', drainLimitMs: 0 })
  server.serve(bank, { pay: () => 'paid' })
  await server.start()
  t.after(() => t.after(() => server.stop()))

  const sidecarFile = join(folder.path, 'sidecar.json')
  const config = {
    listeners: { main: { address: '127.0.0.1:0', to: 'next' } },
    upstreams: { next: { endpoints: [server.address] } },
    application: { address: server.address, inbound: 'main', services: ['shop.Bank:1.0'] },
  }
  writeFileSync(sidecarFile, JSON.stringify(config))
  const variables = {
    SETTEE_URL: controlPlane.url,
    SETTEE_TOKEN: own!,
    XDG_STATE_HOME: folder.path,
  }
  const options = { cwd: join(old.path, 'releases'), env: environmentWith(variables) }
  const addresses = await Promise.all(
    [
      ['--input-type=module', '--eval', providerSource],
      [binOf(old.path), 'mesh', 'run', sidecarFile, '--name=sidecar', '--workers=1'],
    ].map(async (words) => {
      const ready = /(?:rpc|main) at ([\d.]+:\d+)\D/
      const output = await startProcess(t, process.execPath, words, options).waitFor(
        ready,
        'output',
      )
      return ready.exec(output)![1]!
    }),
  )
  async function callAll(token: string): Promise<string[]> {
    const access = { ...openAccess, proofFor: createProver(token) }
    const rpc = createRpcClient({ application: 'test', access })
    const calls = addresses.map((address) => rpc.client(bank, { addresses: [address] }).pay(''))
    return Promise.all(calls.map((call) => call.catch(({ code }) => code))).finally(() =>
      rpc.close(),
    )
  }

  const values = { contracts, locks: { '*': { acquire: ['order'] } } }
  await api('POST /access/rules/shop', { by, values })
  const denied = ['SETTEE_ACCESS_DENIED', 'SETTEE_ACCESS_DENIED']
  await eventually(async () => assert.deepEqual(await callAll(reports!), denied))
  assert.deepEqual(await callAll(order!), ['paid', 'paid'])
  const later = await createToken('mail')
  await eventually(async () => assert.deepEqual(await callAll(later), ['paid', 'paid']))
  assert.deepEqual(await listIncidents(api), ['accessStricter'])
})

test('while a node of release 0.2.0 runs, a file that it would misread is refused', async () => {
  using folder = createTemporaryFolder()
  await using nodes = new Nodes()
  await nodes.start(old.path, folder.path, await createRaftUrl())
  const { leader } = await nodes.waitUntilHealthy()
  const successor = nodes.all.find((node) => node !== leader)!
  await nodes.replace(successor, rootDirectory)
  await nodes.moveLeadTo(successor, rootDirectory)
  await nodes.waitUntilHealthy()
  const api = createApi(successor.server.url)
  const apply = (values: object) => api('POST /access/rules/shop', { by, values })
  await assert.rejects(apply({ contracts }), /release 0.2.0.*the denial/)
  await assert.rejects(apply({ locks: { a: { acquire: [] } } }), /the section locks/)
  // The old node passes over the record of accepted names.
  await apply({ topics: { rare: { send: [] } } })
  await api('POST /access/rules/shop/accept-unused', { by })
  await nodes.moveLeadTo(leader, rootDirectory)
  await nodes.waitUntilHealthy()
  const files = await createApi(leader.server.url)<object[]>('GET /access/rules')
  assert.partialDeepStrictEqual(files, [{ name: 'shop', version: 1 }])
  await nodes.replace(leader, rootDirectory)
  await nodes.waitUntilHealthy()
  await apply({ contracts })
})
