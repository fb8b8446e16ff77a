import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { after, test } from 'node:test'
import { createApp, defineModule, http, type RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { sharePostgres } from '@settee/databases/shared'
import { defineContract, method } from '@settee/kit'
import { parseAddress } from '@settee/wire/internal'
import * as v from 'valibot'
import type { Nodes } from '../src/api.ts'
import { clusterError } from '../src/errors.ts'
import { cluster } from '../src/module.ts'
import { readMessage, writeMessage } from '../src/protocol/node-messages.ts'
import { TestCluster } from './support/test-cluster.ts'
import type { Node } from '../src/server/node.ts'

const database = await sharePostgres()
after(() => database.stop())

const shape = { summary: '', request: v.object({}), response: v.string() }
const api = defineContract('Probe', {
  who: method({ http: 'GET /who', ...shape }),
  hang: method({ http: 'POST /hang', ...shape }),
})

/** Nodes with a leader-only module whose start the test controls. */
function createFixture() {
  const probe = {
    start: async () => {},
    startCount: 0,
    runningCount: 0,
    hangCount: 0,
    isBehind: false,
  }
  const module = defineModule({
    name: 'probe',
    summary: '',
    api,
    create: (ctx) => ({
      leaderPorts: [],
      isBehind: () => probe.isBehind,
      async start() {
        probe.startCount++
        await probe.start()
        probe.runningCount++
      },
      stop: async () => {
        probe.runningCount--
      },
      handlers: {
        who: () => ctx.cluster!.self.id,
        hang: () =>
          new Promise<string>(() => {
            probe.hangCount++
          }),
      },
    }),
  })
  const app = createApp({ name: 'node' })
    .use(cluster)
    .use(module)
    .use(http({ port: 0 }))
  return Object.assign(new TestCluster(database.url, app), { probe })
}

const nodeOf = ({ context: ctx }: RunningApp) => ctx.cluster as Node
const get = ({ listeners }: RunningApp, path: string) => ask(listeners.at(-1)!.address, path)
const post = ({ listeners }: RunningApp, path: string, fields = {}) =>
  ask(listeners.at(-1)!.address, `/api/v1${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ by: 'ada', ...fields }),
  })
const rolesAt = async (app: RunningApp) =>
  (await get(app, '/api/v1/cluster/nodes'))
    .json<Nodes>()
    .nodes.map(({ role }) => role)
    .toSorted()
    .join()
const hasSpare = (app: RunningApp) =>
  nodeOf(app).peers.some((one) => one.isReachable && !one.problem)

test('a leader steps down on request if another node can lead, repeatedly', async () => {
  await using nodes = createFixture()
  let leader = await nodes.start(0)
  assert.match((await post(leader, '/cluster/step-down')).text, /no other node is fit/)
  let other = await nodes.start(1)
  assert.equal((await post(other, '/cluster/step-down', { address: 'x:1' })).status, 409)
  for (let round = 0; round < 4; round++) {
    await until(() => hasSpare(leader))
    const { id } = nodeOf(leader).self
    assert.equal((await post(other, '/cluster/step-down')).status, 200)
    await until(() => nodeOf(leader).self.id !== id)
    assert.equal(await nodes.leader(), other)
    ;[leader, other] = [other, leader]
  }
  assert.equal(leader.context.changes.list(1)[0]!.outcome, 'done')
  await until(() => hasSpare(leader))
  const repeated = await post(leader, '/cluster/step-down', { address: nodeOf(other).self.address })
  assert.deepEqual([repeated.status, repeated.text.includes('handing over')], [200, false])
  assert.deepEqual([nodes.probe.runningCount, nodes.failures], [1, []])
})

test('a module that is taking over gets no requests, and a stop meanwhile leaves nothing running', async () => {
  await using nodes = createFixture()
  const [first, second] = [await nodes.start(0), await nodes.start(1)]
  const held = Promise.withResolvers<void>()
  nodes.probe.start = () => held.promise
  await first.stop()
  await until(() => nodes.probe.startCount === 2)
  const refusal = await get(second, '/api/v1/probe/who')
  const stopped = second.stop()
  held.resolve()
  await stopped
  assert.deepEqual([refusal.status, nodes.probe.runningCount, nodes.failures], [503, 0, []])
})

test('a takeover that is deposed, or fails with a retryable error, starts over', async () => {
  await using nodes = createFixture()
  const app = await nodes.start(0, { 'cluster.lease': '500ms' })
  const mishaps = [
    () => clusterError('SETTEE_CLUSTER_NODE_AWAY', 'away'),
    () => {
      nodeOf(app).journals.end(clusterError('SETTEE_CLUSTER_OUTDATED', 'deposed'))
      return new Error('cut short')
    },
  ]
  nodes.probe.start = async () => {
    if (mishaps.length > 0) throw mishaps.shift()!()
  }
  nodeOf(app).stepDown()
  await until(() => mishaps.length === 0)
  await nodes.leader()
  assert.deepEqual([nodes.probe.runningCount, nodes.failures], [1, []])
})

test('a node that becomes outdated during its first start tries again, however often', async () => {
  let attemptCount = 0
  const slow = defineModule({
    name: 'slow',
    summary: '',
    create: () => ({
      async start() {
        if (++attemptCount <= 5) throw clusterError('SETTEE_CLUSTER_OUTDATED', 'too slow')
      },
    }),
  })
  await using nodes = new TestCluster(
    database.url,
    createApp({ name: 'node' }).use(cluster).use(slow),
  )
  assert.equal(await nodes.start(0), await nodes.leader())
})

test('a change whose leader dies without responding is not sent again', async () => {
  await using nodes = createFixture()
  const [first, second] = [await nodes.start(0), await nodes.start(1)]
  const answer = post(second, '/probe/hang')
  await until(() => nodes.probe.hangCount === 1)
  await first.stop()
  assert.deepEqual([(await answer).status, nodes.probe.hangCount], [502, 1])
})

test('neither unauthenticated connections nor a broken one depose a leader; its closed port does', async () => {
  await using nodes = createFixture()
  const patient = { 'cluster.lease': '10m' }
  const [first, second] = [await nodes.start(0, patient), await nodes.start(1, patient)]
  const { id, address } = nodeOf(first).self
  const call = { from: { id: 'x', address: 'x:1' }, to: id, channel: 'status', nonce: '' }
  for (const note of [null, [], [call, 7], [call, 'guess']]) {
    const socket = connect(parseAddress(address)!)
    await readMessage(socket)
    writeMessage(socket, note)
    await assert.rejects(readMessage(socket))
  }
  const peer = await until(() => nodeOf(second).peers.find(({ isReachable }) => isReachable))
  const broken = peer.socket!
  await once(broken.destroy(), 'close')
  await until(() => peer.isReachable && peer.socket !== broken)
  assert.equal((await get(second, '/api/v1/probe/who')).json(), id)

  // As a process that is killed.
  nodeOf(first).channels.port.stop()
  await until(async () => (await rolesAt(second)) === 'leader,lost')
  assert.equal((await post(second, '/cluster/forget', { address })).status, 200)
  assert.equal(await rolesAt(second), 'leader')
  assert.match((await post(second, '/cluster/forget', { address })).text, /nothing was changed/)
  const own = { address: nodeOf(second).self.address }
  assert.equal((await post(second, '/cluster/forget', own)).status, 409)
})

test('nodes with a wrong address report that, and still report their status', async () => {
  await using nodes = createFixture()
  const wrong = { 'cluster.advertise': '127.0.0.1:1', 'cluster.lease': '500ms' }
  const both = [await nodes.start(0, wrong), await nodes.start(1, wrong)]
  await until(async () => {
    // With so short a lease either may lead, or be starting over.
    const follower = both.find((one) => nodeOf(one).notReadyReason?.includes('--cluster.advertise'))
    const paths = ['/health', '/ready', '/api/v1/cluster/nodes', '/api/v1/probe/who']
    const answers =
      follower && (await Promise.all(paths.map((path) => get(follower, path))).catch(() => []))
    return answers?.map(({ status }) => status).join() === '200,503,200,503'
  })
})

test('the reason for an unreachable leader has a cause before any attempt has ended', async (t) => {
  await using nodes = createFixture()
  const both: RunningApp[] = []
  for (const index of [0, 1]) {
    const { address } = await startRelay(t, () => undefined)
    both.push(await nodes.start(index, { 'cluster.advertise': address, 'cluster.lease': '500ms' }))
  }
  const reason = await until(() => {
    // A peer has this state until the first attempt to connect to it has ended.
    for (const peer of both.flatMap((one) => nodeOf(one).peers)) peer.problem = ''
    const reasons = both.map((one) => nodeOf(one).notReadyReason)
    return reasons.find((one) => one?.includes('cannot be reached'))
  })
  assert.match(reason, /\(it has not answered yet\); check/)
})

test('a start is refused with a failing module, a folder in use, or an invalid address', async () => {
  await using nodes = createFixture()
  nodes.probe.start = () => Promise.reject(new Error('broken'))
  await assert.rejects(nodes.start(0), /broken/)
  nodes.probe.start = async () => {}
  const first = await nodes.start(0)
  await assert.rejects(nodes.start(1, { data: first.dataDir! }), { code: 'SETTEE_JOURNAL_LOCKED' })
  await assert.rejects(nodes.start(1, { 'cluster.advertise': 'http://a:1' }), /name or host:port/)
  await nodes.start(1, { 'cluster.advertise': '127.0.0.1:1' })
  await until(async () => (await rolesAt(first)) === 'leader,unreachable')
})

test('a follower is ready when it has caught up, and its cookie lets a browser in at the leader', async () => {
  await using nodes = createFixture()
  const token = 't'.repeat(32)
  await nodes.start(0, { token })
  nodes.probe.isBehind = true
  const second = await nodes.start(1, { token })
  await until(async () => (await get(second, '/ready')).status === 503)
  nodes.probe.isBehind = false
  assert.equal((await get(second, '/ready')).status, 200)
  const cookie = (await get(second, `/?token=${token}`)).headers['set-cookie']![0]!.split(';')[0]!
  const answer = await ask(second.listeners.at(-1)!.address, '/api/v1/probe/who', {
    headers: { cookie },
  })
  assert.deepEqual([answer.status, (await get(second, '/api/v1/probe/who')).status], [200, 401])
})
