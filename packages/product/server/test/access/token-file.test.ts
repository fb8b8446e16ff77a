import assert from 'node:assert/strict'
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TokenRow } from '@settee/access/internal/api'
import { ask } from '@settee/test-support/http-client'
import { currentCaller } from '@settee/kit'
import { producer, topic } from '@settee/mq'
import { client, defineContract, method, serve } from '@settee/rpc'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { transactions } from '@settee/tx'
import { createApp } from '../../src/application.ts'
import { AccessSite, sharedToken } from '../support/access-site.ts'

const bank = defineContract('shop.Bank', { who: method<string, string>({ timeoutMs: 60_000 }) })
const orders = topic<string>('orders')

/** Writes a file as Kubernetes updates a Secret: by swapping the link to its folder. */
function writeSecret(dir: string, name: string, text: string): string {
  const [version, link] = [join(dir, `${name}-${crypto.randomUUID()}`), join(dir, name)]
  mkdirSync(version)
  writeFileSync(join(version, 'token'), `${text}\n`)
  symlinkSync(version, `${link}.new`)
  renameSync(`${link}.new`, link)
  return join(link, 'token')
}

test('tokens are replaced in their files and then revoked, and no call fails', async (t) => {
  const dir = createTemporaryFolder(t)
  const site = await AccessSite.start({ argv: ['--mq.min-free=0'] })
  t.after(() => site.stop())
  const createTokens = async () => ({
    bank: await site.post<{ id: string; token: string }>('/access/tokens', { service: 'bank' }),
    order: await site.post<{ id: string; token: string }>('/access/tokens', { service: 'order' }),
  })
  const [first, second] = [await createTokens(), await createTokens()]
  const optionsOf = (name: 'bank' | 'order') => ({
    env: { SETTEE_TOKEN_FILE: writeSecret(dir, name, first[name].token) },
  })
  const provider = createApp({ name: 'bank' }).use(
    serve(bank, { who: () => currentCaller()!.credential }),
  )
  const bankApp = await site.startApp(provider, '', optionsOf('bank'))
  const { context } = await site.startApp(createApp({ name: 'order' }), '', optionsOf('order'))
  const [remote, tx, sender] = [client(context, bank), transactions(context), producer(context)]
  const work = () =>
    tx.run({ name: 'buy' }, async () => (await sender.send(orders, 'x'), remote.who('')))
  const workUntil = (check: () => unknown) =>
    until(async () => (await work(), check()), { timeoutMs: 60_000 })
  assert.equal(await work(), first.order.id)
  // This transaction and its connection outlast the first token.
  const finish = Promise.withResolvers<void>()
  const long = tx.run({ name: 'long', timeoutMs: 600_000 }, () => finish.promise)

  for (const name of ['bank', 'order'] as const) writeSecret(dir, name, second[name].token)
  await workUntil(async () => {
    const used = (await site.get<TokenRow[]>('/access/tokens')).filter(
      (one) => one.instanceCount > 0,
    )
    return used.map(({ id }) => id).join() === [second.bank.id, second.order.id].join()
  })
  const connections = ['tx', 'registry', 'mq']
  const countConnections = () =>
    site.controlPlane.context.modules
      .filter(({ module }) => connections.includes(module.name))
      .map(({ instance }) => instance.listeners?.[0]?.connectionCount)
  await work()
  const counts = countConnections()
  for (const { id } of Object.values(first)) await site.post(`/access/tokens/${id}/revoke`)
  assert.deepEqual(countConnections(), counts)
  await workUntil(() => bankApp.context.access.isRevoked(first.order.id))
  assert.equal(await work(), second.order.id)
  finish.resolve()
  await long
})

test('a server follows its shared token, and keeps it while the file has none', async (t) => {
  const dir = createTemporaryFolder(t)
  const path = writeSecret(dir, 'shared', sharedToken)
  const site = await AccessSite.start({ argv: ['--token=', `--token-file=${path}`] })
  t.after(() => site.stop())
  const collector = `http://${site.controlPlane.addressOf('observe').replace('http://', '')}`
  const statusesOf = async (token: string): Promise<string> => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
    const spans = await ask(collector, '/v1/traces', { method: 'POST', headers, body: '{}' })
    return `${(await ask(site.url, '/api/v1/system/overview', { headers })).status} ${spans.status}`
  }
  const hasIncident = () =>
    site.controlPlane.context.modules.some(({ instance }) =>
      instance.incidents?.().some(({ kind }) => kind === 'tokenFile'),
    )
  assert.equal(await statusesOf(sharedToken), '200 200')
  writeSecret(dir, 'shared', '')
  await until(hasIncident)
  assert.deepEqual([await statusesOf(sharedToken), await statusesOf('')], ['200 200', '401 401'])
  writeSecret(dir, 'shared', 'the-second-token')
  await until(async () => (await statusesOf('the-second-token')) === '200 200')
  assert.deepEqual([await statusesOf(sharedToken), hasIncident()], ['401 401', false])
})

test('a file without a token stops the start', async (t) => {
  const path = join(createTemporaryFolder(t), 'token')
  const assertRefused = (message: RegExp, ...argv: string[]) =>
    assert.rejects(createApp({ name: 'order' }).start({ argv }), {
      code: 'SETTEE_BOOT_BAD_OPTION',
      message,
    })
  for (const [text, message] of [
    [' \r\n', /is empty/],
    ['null\n', /in place of a token/],
    ['one\ntwo', /one line/],
    ['settee_svc1_cut', /wrong length/],
  ] as const) {
    writeFileSync(path, text)
    await assertRefused(message, `--token-file=${path}`)
    await assertRefused(message, `--metrics-token-file=${path}`)
  }
  await assertRefused(
    /\(SETTEE_TOKEN\).*\(SETTEE_TOKEN_FILE\) are both set/,
    `--token-file=${path}`,
    '--token=x',
  )
  rmSync(path)
  await assertRefused(/cannot be read/, `--token-file=${path}`)
})
