/** Three nodes on PostgreSQL, whose leader is killed under a producer and an orderly consumer. */
import assert from 'node:assert/strict'
import { freePort } from '@settee/databases/free-port'
import { startPostgres } from '@settee/databases/postgres'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { sleep } from '@settee/kit'
import { until } from '@settee/test-support/until'
import type { ReplicaView } from '../../../packages/work/mq/src/api.ts'
import { secret } from '../mq/queue.ts'
import { createNodeProcess, type NodeProcess } from '../registry/node-process.ts'
import { bodiesOf, numbered, scenarioLimitMs, type Producer } from './clients.ts'
import { Fixture } from './fixture.ts'
import { startPeer } from './peers.ts'
import { choosePeers } from './play.ts'
import { SetteeServer } from './settee.ts'

const laneCount = 4
/** The leader is killed when a third of these has arrived. */
const messagesPerLane = 150
const retryPauseMs = 200

export function build(options: TestSetOptions): void {
  for (const peer of choosePeers(options)) peer.build()
}

export async function runTestSet(report: Report, options: TestSetOptions): Promise<void> {
  for (const peer of choosePeers(options)) {
    await report.group(`Settee, ${peer.name}`).check(
      'after the leader is killed, nothing confirmed is lost or out of order',
      async () => {
        await using stack = new AsyncDisposableStack()
        const { server, leader } = await startCluster(stack)
        const program = await startPeer(stack, peer, 'cluster')
        await useFollower(stack.use(new Fixture(program, server)))
        return await killLeader(stack.use(new Fixture(program, server)), leader)
      },
      2 * scenarioLimitMs,
    )
  }
}

/** Clients choose any node from a list, so these get only a follower. The body is compressed. */
async function useFollower(fixture: Fixture<SetteeServer>): Promise<void> {
  const address = fixture.server.address.split(';').at(-1)!
  const body = 'forwarded'.repeat(1000)
  const producer = await fixture.startProducer({ address })
  await producer.send({ body })
  const consumer = await fixture.startPushConsumer({ address })
  await consumer.waitForBodies([body])
  await fixture.waitForLag(0)
  await Promise.all([producer.close(), consumer.close()])
}

export async function startCluster(stack: AsyncDisposableStack, ...flags: string[]) {
  const database = stack.adopt(await startPostgres(), (one) => one.stop())
  const nodes: NodeProcess[] = []
  const addresses: string[] = []
  while (nodes.length < 3) {
    const port = await freePort(-2)
    const node = await createNodeProcess(stack, [
      `--journal=${database.url}`,
      '--cluster.accept-risks=unflushed,asynchronous',
      // A busy machine must not cause a takeover. The death of a process is detected without it.
      '--cluster.lease=30s',
      '--mq.replica-timeout=20s',
      '--tx.port=0',
      '--observe.port=0',
      '--remoting.enabled',
      `--remoting.port=${port}`,
      `--remoting.secret=${secret}`,
      ...flags,
    ])
    await node.start()
    nodes.push(node)
    addresses.push(`127.0.0.1:${port}`)
  }
  const server = new SetteeServer(addresses.join(';'), `http://${nodes[2]!.http}`)
  const isInSync = async (): Promise<boolean> => {
    const replicas = await server.call<ReplicaView[]>('replicas').catch(() => [])
    return replicas.filter(({ state }) => state === 'complete').length === nodes.length
  }
  await until(isInSync, { what: 'three replicas', timeoutMs: scenarioLimitMs, intervalMs: 200 })
  return { server, leader: nodes[0]! }
}

async function killLeader(fixture: Fixture<SetteeServer>, leader: NodeProcess): Promise<string> {
  const producer = await fixture.startProducer()
  const consumer = await fixture.startPushConsumer({ isOrderly: true })
  const lanes = Array.from({ length: laneCount }, (_, lane) =>
    bodiesOf(numbered(messagesPerLane, `${lane}:`)),
  )
  const killed = consumer.waitFor((laneCount * messagesPerLane) / 3).then(() => leader.kill())
  const sendLane = async (bodies: string[], lane: number): Promise<number> => {
    let failureCount = 0
    for (const [i, body] of bodies.entries()) {
      // However fast the producer is, some messages follow the kill.
      if (i === messagesPerLane - 20) await killed
      failureCount += await sendUntilConfirmed(producer, lane, body)
    }
    return failureCount
  }
  const failureCounts = await Promise.all(lanes.map(sendLane))
  const received = bodiesOf(await consumer.waitForBodies(lanes.flat()))
  // A message may come again, but none may come before all earlier ones of its lane have.
  const byLane = Map.groupBy(new Set(received), (body) => Number.parseInt(body))
  assert.deepEqual(byLane, new Map(lanes.entries()))
  await fixture.until('no lag', async () => {
    return (await fixture.server.lagOf(fixture.topic, fixture.group).catch(() => NaN)) === 0
  })
  const repeatCount = received.length - lanes.flat().length
  return `${failureCounts.reduce((a, b) => a + b)} sends failed, ${repeatCount} messages came again`
}

/** Returns the number of failed attempts. */
async function sendUntilConfirmed(producer: Producer, lane: number, body: string): Promise<number> {
  for (let failureCount = 0; ; failureCount++) {
    try {
      const [receipt] = await producer.sendToQueue(lane, [{ body }])
      if (receipt!.status === 'SEND_OK') return failureCount
    } catch (error) {
      if (producer.isClosed || failureCount * retryPauseMs > scenarioLimitMs) throw error
    }
    await sleep(retryPauseMs)
  }
}
