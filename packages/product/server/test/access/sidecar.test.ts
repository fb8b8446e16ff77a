/** Real sidecars with worker threads, which get their rules from the control plane. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { ask } from '@settee/test-support/http-client'
import { createRpcClient, createRpcServer, defineContract, method } from '@settee/rpc'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { commandFile, startProcess } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { AccessSite } from '../support/access-site.ts'

const settee = ['--conditions=@settee/source', commandFile]
const patience = { timeoutMs: 60_000 }
const bank = defineContract('shop.Bank', { pay: method<string, string>(patience) })

test('threads add proofs and enforce rules, also after an upgrade and a revocation', async (t) => {
  const dir = createTemporaryFolder(t)
  const site = await AccessSite.start({ argv: ['--metrics-token=the-metrics-token'] })
  const server = createRpcServer({ application: 'bank', drainLimitMs: 0 })
  const rpc = createRpcClient({ application: 'java', connectWaitMs: patience.timeoutMs })
  t.after(() =>
    t.after(async () => {
      rpc.close()
      await Promise.all([server.stop(), site.stop()])
    }),
  )
  server.serve(bank, { pay: () => 'paid' })
  await server.start()
  await site.applyRules({ contracts: { 'shop.Bank': { call: ['order'] } } })
  const [own, order] = [await site.createToken('bank'), await site.createToken('order')]
  const envOf = (token: string) => ({ ...process.env, XDG_STATE_HOME: dir, SETTEE_TOKEN: token })

  async function startSidecar(name: string, token: string, to: string, application: object) {
    const listeners = { main: { address: '127.0.0.1:0', to: 'next' } }
    const upstreams = { next: { endpoints: [to], connectTimeoutMs: patience.timeoutMs } }
    writeFileSync(join(dir, `${name}.json`), JSON.stringify({ listeners, upstreams, application }))
    const flags = [`--name=${name}`, `--url=${site.url}`, '--workers=2', `--upgrade-socket=${name}`]
    flags.push(`--token-file=${name}.token`, '--metrics-address=127.0.0.1:0')
    writeFileSync(join(dir, `${name}.token`), token)
    const words = ['mesh', 'run', `${name}.json`, '--upgrade-timeout=60s', ...flags]
    const sidecar = startProcess(t, process.execPath, [...settee, ...words], {
      cwd: dir,
      env: envOf(''),
    })
    const ready = /main at ([\d.:]+).*metrics at (http:[^ ]+)\/metrics/
    const [, address, metricsUrl] = ready.exec(await sidecar.waitFor(ready, 'output'))!
    return { address: address!, metricsUrl: metricsUrl!, closed: once(sidecar.child, 'close') }
  }

  const application = { address: server.address, inbound: 'main', services: ['shop.Bank:1.0'] }
  const inbound = await startSidecar('bank', own.token, server.address, application)
  const callAs = (token: string) =>
    promisify(execFile)(
      process.execPath,
      [...settee, 'rpc', 'call', inbound.address, 'shop.Bank', 'pay', '""'],
      { env: envOf(token) },
    )
  const [outbound, { stdout }] = await Promise.all([
    startSidecar('order', order.token, inbound.address, { outbound: 'main' }),
    callAs(order.token),
  ])
  assert.equal(stdout, '"paid"\n')
  const [known, unknown] = [outbound, inbound].map(({ address }) =>
    rpc.client(bank, { addresses: [address] }),
  )
  const check = async (): Promise<void> => {
    assert.equal(await known!.pay(''), 'paid')
    await assert.rejects(unknown!.pay(''), { code: 'SETTEE_ACCESS_DENIED' })
  }
  await check()
  const statusOf = async (path: string, token: string) => {
    const headers = { authorization: `Bearer ${token}` }
    return (await ask(inbound.metricsUrl, path, { headers })).status
  }
  assert.equal(await statusOf('/metrics', 'the-metrics-token'), 200)
  assert.equal(await statusOf('/metrics', 'another-token'), 401)
  assert.equal(await statusOf('/status', 'the-metrics-token'), 401)
  await startSidecar('bank', own.token, server.address, application)
  await check()
  await inbound.closed

  await site.post(`/access/tokens/${order.id}/revoke`)
  await until(async () => {
    const outcome = await known!.pay('').catch((error: { code: string }) => error.code)
    return outcome === 'SETTEE_WIRE_BAD_PROOF'
  }, patience)
  writeFileSync(join(dir, 'order.token'), (await site.createToken('order')).token)
  await until(async () => (await known!.pay('').catch(() => '')) === 'paid', patience)
  const traffic = JSON.stringify(await site.get('/access/traffic'))
  assert.match(traffic, /"caller":"anonymous"[^}]*"shop.Bank"[^}]*"refused":[1-9]/)
})
