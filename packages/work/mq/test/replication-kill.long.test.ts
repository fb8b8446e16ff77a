/** Three processes on PostgreSQL, killed and paused while messages flow. */
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { test } from 'node:test'
import { connectRemoting, requestCodes, responseCodes } from '@settee/test-support/remoting'
import type { RemotingClient } from '@settee/test-support/remoting'
import { until } from '@settee/test-support/until'
import { sharePostgres } from '@settee/databases/shared'
import { processLogger, sleep, systemClock } from '@settee/kit'
import { openBroadcast } from '../src/client/broadcast.ts'
import { planOf } from '../src/client/consume.ts'
import { ack, type Delivery, type Engine } from '../src/protocol/engine.ts'
import { blankEnvelope } from '../src/protocol/message.ts'
import { NodeProcesses, receiveSome } from './support/nodes.ts'
import { databaseUrl } from './support/queue-store.ts'

interface Broker {
  readonly brokerName: string
  readonly brokerAddrs: Readonly<Record<number, string>>
}

const topic = 'orders'
const flags = ['--remoting.enabled', '--remoting.port=0']
if (databaseUrl !== undefined) flags.push('--mq.store=database')
const bodyOf = (id: string): Buffer => Buffer.alloc(2000, id)

/** Sends and consumes until it is stopped, and records the queue's responses. */
class TrafficRecorder {
  /** The offsets of confirmed or delivered messages, by id. */
  readonly offsets = new Map<string, number>()
  readonly finished = new Set<string>()
  readonly repeated: string[] = []
  readonly routes = new Set<string>()
  isStopped = false
  #remotingCount = 0
  #timeoutCount = 0
  readonly #engine: Engine

  constructor(engine: Engine) {
    this.#engine = engine
  }

  async produce(name: string): Promise<void> {
    for (let i = 0; !this.isStopped; await sleep(10)) {
      const id = `${name}-${i++}`
      const sent = this.#engine.send({ ...blankEnvelope, topic, id, body: bodyOf(id) })
      const stored = await sent.catch(() => {})
      if (stored) this.#note(id, stored.offset)
    }
  }

  /** Sends through the route that one node gives, and turns to the next node after a failure. */
  async produceByRemoting(nodes: NodeProcesses): Promise<void> {
    for (let attempt = 0; !this.isStopped; attempt++, await sleep(10)) {
      const { remotingAddress = '' } = nodes.all[attempt % nodes.all.length]!.status
      const client = await connectRemoting(remotingAddress).catch(() => {})
      if (client === undefined) continue
      // A paused node neither answers nor closes the connection. The wait grows for a slow machine.
      const timer = setTimeout(
        () => {
          this.#timeoutCount++
          void client.close()
        },
        500 * (1 + this.#timeoutCount),
      )
      await this.#sendSome(client, remotingAddress, `r${attempt}`).catch(() => {})
      clearTimeout(timer)
      await client.close()
    }
  }

  async #sendSome(client: RemotingClient, address: string, name: string): Promise<void> {
    const { body } = await client.call(requestCodes.route, { topic })
    const { brokerDatas } = JSON.parse(body.toString()) as { brokerDatas: Broker[] }
    const [{ brokerName, brokerAddrs }] = brokerDatas as [Broker]
    this.routes.add(
      `${brokerName} at ${brokerAddrs[0] === address ? 'the asked node' : brokerAddrs[0]}`,
    )
    for (let queue = 0; queue < 4; queue++) {
      const id = `${name}-${queue}`
      const { code, fields } = await client.send(id, {}, { e: queue }, bodyOf(id))
      if (code !== responseCodes.SUCCESS) return
      this.#note(id, Number(fields.queueOffset))
      this.#remotingCount++
      this.#timeoutCount = 0
    }
  }

  async consume(): Promise<void> {
    const finish = async (delivery: Delivery): Promise<void> => {
      const { id } = delivery.message
      if (this.finished.has(id)) this.repeated.push(id)
      this.#note(id, delivery.offset)
      await this.#engine.settle('shipping', delivery, ack)
      this.finished.add(id)
    }
    while (!this.isStopped)
      await Promise.allSettled((await receiveSome(this.#engine, topic, 'shipping')).map(finish))
  }

  /** False if `shouldGiveUp` became true first. */
  async makesProgress(shouldGiveUp = () => false): Promise<boolean> {
    const count = this.offsets.size + 50
    const finishedCount = this.finished.size + 20
    const remotingCount = this.#remotingCount + 12
    const hasProgressed = () =>
      this.offsets.size >= count &&
      this.#remotingCount >= remotingCount &&
      this.finished.size >= finishedCount
    await until(() => hasProgressed() || shouldGiveUp())
    return hasProgressed()
  }

  #note(id: string, offset: number): void {
    if (!this.offsets.has(id)) this.offsets.set(id, offset)
  }
}

/** One instance of a broadcast consumer. */
async function startBroadcast(engine: Engine) {
  const plan = { ...planOf({ broadcast: true }), group: 'cache' }
  const source = await openBroadcast(
    { clock: systemClock, log: processLogger },
    engine,
    topic,
    plan,
  )
  const request = { ...plan, topic, maxCount: 500, leaseMs: 0, waitMs: 200 }
  const stopping = new AbortController()
  const ids: string[] = []
  const loop = (async () => {
    while (!stopping.signal.aborted) {
      for (const one of await source
        .receive(request, stopping.signal)
        .catch(() => sleep(10).then(() => []))) {
        ids.push(one.message.id)
        await source.settle(plan.group, one, ack)
      }
    }
  })()
  return {
    ids,
    [Symbol.asyncDispose]: () => {
      stopping.abort()
      return loop
    },
  }
}

test('no confirmed message is lost, and no acknowledged message is delivered again', async (t) => {
  const database = databaseUrl ? { url: databaseUrl, stop() {} } : await sharePostgres()
  t.after(() => database.stop())
  await using nodes = new NodeProcesses(database.url)
  await nodes.start(0, flags)
  await Promise.all([nodes.start(1, flags), nodes.start(2, flags)])
  await nodes.leader(3)
  const engine = nodes.connect()
  await using broadcast = await startBroadcast(nodes.connect())
  const recorder = new TrafficRecorder(engine)
  t.after(() => void (recorder.isStopped = true))
  const traffic = [recorder.consume(), ...['a', 'b', 'c'].map((name) => recorder.produce(name))]
  traffic.push(recorder.produceByRemoting(nodes))
  await recorder.makesProgress()

  const waits: string[] = []
  for (const fate of ['leader paused', 'follower paused', 'leader killed', 'two killed']) {
    const leader = await nodes.leader(3)
    const follower = nodes.all[(leader.index + 1) % 3]!
    const victim = fate === 'follower paused' ? follower : leader
    const dead = { 'leader killed': [leader], 'two killed': [leader, follower] }[fate] ?? []
    if (dead.length === 0) victim.child.kill('SIGSTOP')
    await Promise.all(dead.map((node) => nodes.kill(node)))
    // On a machine that stalls, the survivors may have been dropped a moment before.
    const hasProgressed = await recorder.makesProgress(() =>
      nodes.all.some(({ status }) => status.isWaiting),
    )
    if (!hasProgressed) waits.push(fate)
    if (dead.length === 0) victim.child.kill('SIGCONT')
    if (dead.length === 1 && hasProgressed) await rm(victim.dir, { recursive: true })
    await Promise.all(dead.map(({ index }) => nodes.start(index, flags)))
  }

  recorder.isStopped = true
  await Promise.all(traffic)
  const missing = new Map(recorder.offsets)
  await until(async () => {
    const deliveries = await receiveSome(engine, topic, 'audit')
    for (const { offset, message } of deliveries) {
      assert.equal(offset, missing.get(message.id) ?? offset)
      assert.ok(bodyOf(message.id).equals(message.body))
      missing.delete(message.id)
    }
    await Promise.allSettled(deliveries.map((one) => engine.settle('audit', one, ack)))
    return missing.size === 0
  })
  await until(() => new Set(broadcast.ids).isSupersetOf(recorder.offsets))
  assert.equal(new Set(broadcast.ids).size, broadcast.ids.length)
  assert.ok(waits.length < 3, `the queue has waited after: ${waits.join(', ')}`)
  assert.deepEqual(recorder.repeated, [])
  assert.deepEqual([...recorder.routes], ['settee at the asked node'])
})
