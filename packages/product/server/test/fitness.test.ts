/** Tests which node leads when one of them could not serve the clients. */
import assert from 'node:assert/strict'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { createApp, http, incidentsOf, type RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { startControlPlane } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import type { Nodes } from '@settee/cluster/internal/api'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { mq } from '@settee/mq/internal/module'
import { listenerAddressOf } from './support/nodes.ts'

const database = await sharePostgres()
after(() => database.stop())

const plane = createApp({ name: 'settee' })
  .use(cluster)
  .use(mq)
  .use(http({ port: 0 }))
const usual = { token: 'the-old-token', 'mq.min-free': '0' }

async function rowOf(asked: RunningApp, { context: ctx }: RunningApp) {
  const headers = { authorization: `Bearer ${asked.context.token.reveal()}` }
  const { nodes } = (
    await ask(listenerAddressOf(asked), '/api/v1/cluster/nodes', { headers })
  ).json<Nodes>()
  return nodes.find(({ address }) => address === ctx.cluster!.self.address)
}

const untilShown = (asked: RunningApp, node: RunningApp, problem: RegExp) =>
  until(async () => problem.test((await rowOf(asked, node))?.problem ?? 'not listed'))

test('nodes with a full disk or another token are shown as unfit, and the fit node leads', async () => {
  await using nodes = new TestCluster(database.url, plane)
  const first = await nodes.start(0, usual)
  const short = await nodes.start(1, { ...usual, 'mq.min-free': '1000000GiB' })
  const stranger = await nodes.start(2, { ...usual, token: 'the-new-token' })
  const fit = await nodes.start(3, { ...usual, token: 'the-new-token,the-old-token' })
  await untilShown(first, short, /less than 1024000000 MiB free/)
  await untilShown(first, stranger, /token is not the leader's/)
  for (const node of [short, stranger]) await untilShown(node, fit, /^$/)
  const [own, other] = [(await rowOf(first, first))!, (await rowOf(first, fit))!]
  assert.ok(own.freeBytes! > 0)
  assert.equal(other.tokens!.split(', ')[1], own.tokens)
  await first.stop()
  assert.equal(await nodes.leader(), fit)
})

test('an unfit node leads while there is no other node, and then hands over', async () => {
  await using nodes = new TestCluster(database.url, plane)
  const quick = { ...usual, 'cluster.lease': '1s' }
  const first = await nodes.start(0, quick)
  // A folder at this path makes writing the file fail.
  const probe = join(first.dataDir!, 'disk-check')
  await until(() => mkdir(probe, { recursive: true }).catch(() => undefined))
  const incident = await until(() =>
    first.context.modules.flatMap(incidentsOf).find(({ kind }) => kind === 'unfitLeader'),
  )
  assert.match(incident.message, /data folder cannot be written/)
  assert.equal(await nodes.leader(), first)
  const second = await nodes.start(1, quick)
  await until(() => second.context.cluster!.isCurrent)
  await rm(probe, { recursive: true })
  await untilShown(second, first, /^$/)
  assert.deepEqual(nodes.failures, [])
})

test('a service without the right token gets an error that names the token', async (t) => {
  const node = await startControlPlane(t, [http({ port: 0 })], { argv: ['--token=the-old-token'] })
  for (const [token, message] of [
    ['', /refuses this process .* this process has none\); set SETTEE_TOKEN/],
    ['the-new-token,the-old-token', /does not accept the token of this process/],
  ] as const) {
    const argv = [`--url=${listenerAddressOf(node)}`, `--token=${token}`]
    const service = await createApp({ name: 'shop' }).start({ argv })
    t.after(() => service.stop())
    await assert.rejects(service.context.controlPlane.findUrl(), message)
  }
})

test('the console gets the token that it was opened with, and no other token of the list', async (t) => {
  const node = await startControlPlane(t, [http({ port: 0 })], {
    argv: ['--token=the-new-token,the-old-token'],
  })
  const { headers } = await ask(listenerAddressOf(node), '/?token=the-old-token')
  assert.match(String(headers['set-cookie']), /=the-old-token;/)
})
