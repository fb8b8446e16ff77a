/** Both sites of an exported topic go back to an earlier release, and return. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { startLinkedSites, type TestGateway } from '@settee/gateway/testing'
import { checkOut } from '../src/checkout.ts'
import { eventually, runSettee, startControlPlane } from '../src/processes.ts'
import { createTemporaryFolder, rootDirectory } from '../src/releases.ts'

test('a topic stops with an incident under 6ed8e4b, and then continues without a duplicate', async () => {
  await using stack = new AsyncDisposableStack()
  const previous = stack.use(await checkOut('6ed8e4b')).path
  const startSite = async () => {
    const port = await freePort()
    const data = join(stack.use(createTemporaryFolder()).path, 'data')
    const ports = ['tx', 'registry', 'observe'].map((name) => `--${name}.port=0`)
    const args = [
      'server',
      `--data=${data}`,
      `--http.port=${port}`,
      `--mq.port=${await freePort()}`,
      ...ports,
    ]
    let plane = stack.use(await startControlPlane(args))
    const switchTo = async (root: string): Promise<void> => {
      await plane.stop('SIGTERM')
      plane = stack.use(await startControlPlane(args, { root }))
    }
    return { url: `http://127.0.0.1:${port}`, switchTo }
  }
  const [from, to] = await Promise.all([startSite(), startSite()])
  const { shop, bank } = await startLinkedSites(stack, {
    shop: { url: from.url, file: { exports: { topics: { orders: 'bank' } } } },
    bank: { url: to.url, file: { imports: { shop: { topics: ['orders'] } } } },
  })
  const send = (root = rootDirectory) =>
    runSettee(['mq', 'send', 'orders', '{}', '--url', from.url], { root })
  const expectCount = (count: number) =>
    eventually(async () => {
      const rows = bank.gateway.audit.traffic().filter(({ kind }) => kind === 'messages')
      assert.equal(rows[0]?.ok, count)
      assert.equal(shop.gateway.report().topics[0]!.backlog, 0)
    })
  const expectIncident = ({ gateway }: TestGateway) =>
    eventually(() => assert.match(JSON.stringify(gateway.incidents()), /upgrade the control plane/))
  await send()
  await expectCount(1)
  await to.switchTo(previous)
  await send()
  await expectIncident(bank)
  await from.switchTo(previous)
  await send(previous)
  await expectIncident(shop)
  await Promise.all([from.switchTo(rootDirectory), to.switchTo(rootDirectory)])
  await expectCount(3)
})
