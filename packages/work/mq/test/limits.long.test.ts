/**
 * Pushes a real queue on real files to its limits, while an unrelated client sends and receives.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, rmSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { FrameEncoder, hello, type RequestTemplate } from '@settee/bolt/internal'
import { processLogger, Secret, sleep, systemClock, systemRandom } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { forkNode, type TestProcess } from '@settee/test-support/process'
import { ByteWriter, parseAddress } from '@settee/wire/internal'
import { FrameEngine } from '../src/client/frame-engine.ts'
import { mq } from '../src/module.ts'
import { ack, type Delivery } from '../src/protocol/engine.ts'
import { exchanges } from '../src/protocol/frames.ts'
import { blankEnvelope, type Envelope } from '../src/protocol/message.ts'

const mebibyte = 2 ** 20
const dir = createTemporaryFolder(untilExit)
let queue: TestProcess
let address: string
let main: FrameEngine
let bystander: FrameEngine
let count = 0

async function startQueue(): Promise<void> {
  queue = forkNode(untilExit, [
    '--expose-gc',
    new URL('queue-process.ts', import.meta.url),
    '--data',
    dir,
  ])
  address = String(await queue.nextMessage())
}

/** Returns the queue's memory use in MiB. */
async function configure(settings: object = {}): Promise<number> {
  queue.child.send(settings)
  return Number(await queue.nextMessage())
}

async function assertHoldsLess(limit: number): Promise<void> {
  const held = await configure()
  assert.ok(held < limit, `it holds ${held} MiB, and not less than ${limit}`)
}

function engineOf(client: string): FrameEngine {
  const ports = { clock: systemClock, random: systemRandom, log: { ...processLogger, warn() {} } }
  return new FrameEngine({
    ...ports,
    address: async () => address,
    client,
    token: new Secret(''),
    timeoutMs: 120_000,
  })
}

function messageOf(topic: string, body: Uint8Array = Uint8Array.of(49)): Envelope {
  return { ...blankEnvelope, topic, id: String(count++), body }
}

function requestOf(topic: string, group = 'group') {
  return {
    topic,
    group,
    tags: [],
    maxAttempts: 0,
    startsAtEnd: false,
    maxCount: 1000,
    leaseMs: 600_000,
    waitMs: 10,
  }
}

async function take(engine: FrameEngine, topic: string, least: number): Promise<Delivery[]> {
  const taken: Delivery[] = []
  for (let round = 0; round === 0 || taken.length < least; round++) {
    assert.ok(round < 5000, `only ${taken.length} of ${topic} have come`)
    const some = await engine.receive(requestOf(topic), new AbortController().signal)
    await Promise.all(some.map((one) => engine.settle('group', one, ack)))
    taken.push(...some)
  }
  return taken
}

async function assertBystanderIsServed(): Promise<void> {
  const message = messageOf('quiet')
  await bystander.send(message)
  assert.deepEqual(
    (await take(bystander, 'quiet', 1)).map((one) => one.message.id),
    [message.id],
  )
}

async function sendWhenThereIsRoom(message: Envelope): Promise<void> {
  for (let round = 0; round < 600; round++) {
    if (await main.send(message).catch(() => sleep(100))) return
  }
  assert.fail('it has not healed')
}

function frameOf(template: RequestTemplate, content: unknown): Buffer {
  const writer = new ByteWriter(1024, 2 ** 28)
  const encoder = new FrameEncoder({ maxFrameBytes: 2 ** 28 })
  encoder.beginRequest(writer, template, ++count, 60_000)
  encoder.finish(content)
  return writer.bytes()
}

async function openBareSocket(client: string): Promise<Socket> {
  const socket = connect(parseAddress(address)!).unref()
  socket.write(frameOf(hello.request, { token: '', client }))
  await once(socket, 'data')
  return socket
}

before(async () => {
  await startQueue()
  main = engineOf('main')
  bystander = engineOf('bystander')
})

after(async () => {
  await Promise.all([main.close(), bystander.close(), queue.kill()])
})

test('a frame of 50 MB is refused and costs no memory; one of 200 MB ends its connection alone', async () => {
  const atFirst = await configure()
  const socket = await openBareSocket('large')
  const frame = frameOf(exchanges.send.request, messageOf('large', Buffer.alloc(50e6)))
  const answer = once(socket, 'data')
  await new Promise((resolve) => socket.write(frame.subarray(0, -1), resolve))
  assert.match(String(await answer), /SETTEE_MQ_TOO_LARGE/)
  await assertHoldsLess(atFirst + 8)
  await assertBystanderIsServed()
  socket.write(
    Buffer.concat([frame.subarray(-1), frameOf(exchanges.send.request, messageOf('large'))]),
  )
  assert.equal((await take(main, 'large', 1)).length, 1)
  socket.write(frameOf(exchanges.send.request, messageOf('large', Buffer.alloc(200e6))))
  await new Promise((resolve) => socket.on('error', () => {}).once('close', resolve))
  await assertHoldsLess(atFirst + 8)
  await assertBystanderIsServed()
})

test('a consumer that requests everything and reads nothing holds few messages, and others get the rest', async () => {
  const body = Buffer.alloc(mebibyte, 1)
  await Promise.all(Array.from({ length: 100 }, () => main.send(messageOf('deaf', body))))
  const atFirst = await configure()
  const socket = (await openBareSocket('deaf')).pause()
  const greedy = { ...requestOf('deaf'), waitMs: 60_000 }
  for (let i = 0; i < 200; i++) socket.write(frameOf(exchanges.receive.request, greedy))
  await assertBystanderIsServed()
  const some = await take(main, 'deaf', 60)
  await assertHoldsLess(atFirst + 24)
  socket.destroy()
  const all = [...some, ...(await take(main, 'deaf', 100 - some.length))]
  assert.equal(new Set(all.map(({ offset }) => offset)).size, 100)
})

test('a stalled group blocks only the producers of its topic, until it resumes', async () => {
  await configure({ 'mq.retention-size': '256MiB' })
  await take(main, 'still', 0)
  const body = Buffer.alloc(4 * mebibyte, 2)
  for (let i = 0; i < 16; i++) await main.send(messageOf('still', body))
  await assert.rejects(main.send(messageOf('still')), {
    code: 'SETTEE_MQ_FULL',
    message: /in topic "still"/,
  })
  await assertBystanderIsServed()
  for (const { message } of await take(main, 'still', 16)) assert.ok(body.equals(message.body))
  await sendWhenThereIsRoom(messageOf('still'))
})

test('with low disk space the queue rejects producers, serves consumers, and recovers', async () => {
  await main.send(messageOf('short'))
  await configure({ 'mq.min-free': '1000000GiB' })
  await assert.rejects(main.send(messageOf('short')), {
    code: 'SETTEE_MQ_FULL',
    message: /free up disk space/,
  })
  await take(main, 'short', 1)
  await configure()
  await sendWhenThereIsRoom(messageOf('short'))
})

test('a million tiny messages wait in little memory, and each is stored once across a kill', async () => {
  const atFirst = await configure()
  await take(main, 'flood', 0)
  const firstId = count
  for (let round = 0; round < 50; round++) {
    const sends = Array.from({ length: 20_000 }, () => main.send(messageOf('flood')))
    if (round === 30) await sends[5000]!.then(() => queue.kill()).then(startQueue)
    await Promise.all([assertBystanderIsServed(), ...sends])
  }
  assert.equal((await main.send(messageOf('flood'))).offset, 1_000_000)
  await assertHoldsLess(atFirst + 48)
  assert.equal((await take(main, 'flood', 1))[0]!.message.id, String(firstId))
})

test('a data directory that has lost its messages is not mistaken for an empty queue', async (t) => {
  await queue.kill()
  rmSync(join(dir, 'mq'), { recursive: true })
  const started = startControlPlane(t, [mq], { settings: { data: dir } })
  await assert.rejects(started, /mq is missing, and with it all messages/)
  mkdirSync(join(dir, 'mq'))
  await startQueue()
})
