/**
 * Tests the documented procedures for rotating the token and the certificate authority, under
 * traffic.
 */
import assert from 'node:assert/strict'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { RunningApp } from '@settee/boot'
import { until } from '@settee/test-support/until'
import type { Nodes } from '@settee/cluster/internal/api'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { messageOf, sleep } from '@settee/kit'
import { createControlPlane } from '@settee/server'
import {
  createCertificate,
  type Certificate,
  type StrictAdmission,
} from '@settee/wire/internal/secure'
import { createApp, producer, topic } from '../src/index.ts'
import { filesIn, flagsOf, portOf, TestAuthority } from './support/authority.ts'

const database = await sharePostgres()
const authority = new TestAuthority()
after(() => database.stop())
after(() => authority.remove())

const [oldToken, newToken] = ['a'.repeat(64), 'b'.repeat(64)]
const quiet = { 'log.level': 'off', 'tls.check-every': '1h', 'observe.traces': 'false' }
const httpOf = ({ listeners }: RunningApp) => listeners.find(({ name }) => name === 'http')!

/** A service that sends messages one after the other until it is stopped. */
async function startSender(settings: Record<string, string>) {
  const app = await createApp({ name: 'shop' }).start({
    argv: flagsOf({ ...quiet, 'mq.timeout': '1m', ...settings }),
  })
  const failures: string[] = []
  let [sentCount, isStopped] = [0, false]
  const sending = (async () => {
    for (const orders = topic('orders'); ; await sleep(20)) {
      if (isStopped) return
      await producer(app.context)
        .send(orders, { id: sentCount })
        .catch((error: unknown) => failures.push(messageOf(error)))
      sentCount++
    }
  })()
  return {
    app,
    failures,
    async sendSome() {
      const wanted = sentCount + 2
      await until(() => sentCount >= wanted)
    },
    async [Symbol.asyncDispose]() {
      isStopped = true
      await sending
      await app.stop()
    },
  }
}

async function listNodes(node: RunningApp): Promise<Nodes['nodes']> {
  const headers = { authorization: `Bearer ${node.context.token.reveal()}` }
  const url = `${httpOf(node).address}/api/v1/cluster/nodes`
  return ((await (await node.context.admission.fetch(url, { headers })).json()) as Nodes).nodes
}

const untilFit = (node: RunningApp) =>
  until(async () => (await listNodes(node)).filter(({ problem }) => problem === '').length === 2)

/** Replaces files of a running process, and makes it reload them. */
async function renew(app: RunningApp, dir: string, files: Record<string, string>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(dir, 'draft'), text)
    renameSync(join(dir, 'draft'), join(dir, name))
  }
  await (app.context.admission as StrictAdmission).renew()
}

test('the authority and then the token change, and no send fails', async () => {
  await using cluster = new TestCluster(database.url, createControlPlane())
  const dirs = ['a', 'b', 'shop'].map((name) => authority.write(authority.issue(name)))
  const start = (index: number, token: string, port = 0) =>
    cluster.start(index, {
      ...quiet,
      ...filesIn(dirs[index]!),
      token,
      'http.port': String(port),
      'mq.min-free': '0',
      'cluster.lease': '3s',
    })
  const nodes = [await start(0, oldToken), await start(1, oldToken)]
  await untilFit(nodes[0]!)
  const service = { ...filesIn(dirs[2]!), url: nodes.map((one) => httpOf(one).address).join() }
  await using before = await startSender({ ...service, token: oldToken })
  await before.sendSome()

  const root = createCertificate('authority', { isAuthority: true })
  const both = { ca: authority.root.cert + root.cert }
  const issue = (name: string): Record<string, string> => {
    const { cert, key }: Certificate = authority.issue(name, { issuer: root })
    return { cert, key }
  }
  // A certificate that is installed before its authority is trusted is reported, and connections
  // continue.
  await renew(nodes[1]!, dirs[1]!, { ...both, ...issue('b') })
  await until(async () => (await listNodes(nodes[0]!)).some((one) => /trust/.test(one.problem)))
  for (const filesOf of [() => both, issue, () => ({ ca: root.cert })]) {
    for (const [index, app] of [...nodes, before.app].entries()) {
      await renew(app, dirs[index]!, filesOf(`process-${index}`))
      await before.sendSome()
    }
    await untilFit(nodes[0]!)
  }

  /** The follower is changed first, as in an upgrade. */
  async function restartNodes(token: string): Promise<void> {
    const leader = nodes.indexOf(await cluster.leader())
    for (const index of [1 - leader, leader]) {
      nodes[index] = await start(index, token, portOf(httpOf(nodes[index]!)))
      await untilFit(nodes[index])
    }
  }
  await restartNodes(`${newToken},${oldToken}`)
  await before.sendSome()
  await using later = await startSender({ ...service, token: newToken })
  await later.sendSome()
  await before[Symbol.asyncDispose]()
  await restartNodes(newToken)
  await later.sendSome()

  assert.deepEqual([before.failures, later.failures, cluster.failures], [[], [], []])
  const headers = { authorization: `Bearer ${oldToken}` }
  const answer = await later.app.context.admission.fetch(`${httpOf(nodes[0]!).address}/metrics`, {
    headers,
  })
  assert.equal(answer.status, 401)
})
