/**
 * Runs the scenarios against the embedded queue. The clock advances with the turns of the event
 * loop.
 */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { http } from '@settee/boot'
import { GrpcClient } from '@settee/grpc'
import { GrpcServer, type GrpcMethod } from '@settee/grpc/internal/server'
import { createManualClock } from '@settee/kit'
import { producer } from '@settee/mq'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createQueueStore, ScenarioFixture, scenarios } from '@settee/test-support/queue'
import { watchDatabase } from '@settee/test-support/queue'
import { tx } from '@settee/tx/internal/module'
import { mq, rocketmq } from '../src/module.ts'
// Load this before the clock starts.
import '../src/client/engine.ts'
import { calls, pathOf, type CallName } from '../src/grpc/protocol/messages.ts'

const clock = createManualClock(Date.UTC(2030, 0))
const servers = new AsyncDisposableStack()
const store = createQueueStore()
const server = await startControlPlane(
  servers,
  [...store.modules, tx, mq, rocketmq, http({ port: 0 })],
  {
    argv: ['--rocketmq.enabled', ...store.flags],
    clock,
  },
)
const { addressOf } = server
await (await fetch(`${addressOf('http')}/api/v1/system/overview`)).text()
const ways = { 'our frames': [], gRPC: [`--mq.rocketmq=${addressOf('rocketmq')}`] }

const isWaitingForDatabase = watchDatabase(server)
let turn = setImmediate(function pass() {
  if (!isWaitingForDatabase()) clock.advance(4)
  turn = setImmediate(pass)
})
after(() => servers.disposeAsync().finally(() => clearImmediate(turn)))

for (const [way, flags] of Object.entries(ways)) {
  const argv = [`--url=${addressOf('http')}`, ...flags]
  for (const scenario of scenarios) {
    test(`over ${way}: ${scenario.name}`, async () => {
      await using fixture = await ScenarioFixture.open(scenario, { argv, clock })
      await scenario.play(fixture)
    })
  }
}

const overGrpc = { argv: [`--url=${addressOf('http')}`, ...ways.gRPC], clock }

test('over gRPC: producer and consumer survive a restart of the server, and log the outage', async () => {
  await using runs = new AsyncDisposableStack()
  const start = (port = '0') =>
    startControlPlane(runs, [mq, rocketmq], {
      argv: ['--rocketmq.enabled', `--rocketmq.port=${port}`],
      clock,
    })
  let queue = await start()
  const address = queue.addressOf('rocketmq')
  await using fixture = await ScenarioFixture.open(
    {},
    { argv: [...overGrpc.argv, `--mq.rocketmq=${address}`], clock },
  )
  const inbox = await fixture.consume()
  await fixture.send('before')
  await inbox.gets(1)
  await queue.stop()
  await fixture.warning(/cannot receive from/)
  await assert.rejects(fixture.send('never'), {
    code: 'SETTEE_MQ_UNREACHABLE',
    message: /ECONNREFUSED/,
  })
  await fixture.tx.run({ name: 'pay' }, () => fixture.send('meanwhile'))
  queue = await start(address.split(':')[1])
  assert.deepEqual(await inbox.gets(2), ['before', 'meanwhile'])
})

test('over gRPC: sends beyond the concurrency limit are queued', async () => {
  await using fixture = await ScenarioFixture.open({}, overGrpc)
  await Promise.all(Array.from({ length: 600 }, (_, i) => fixture.send(i)))
})

test('over gRPC: settings that cannot work are refused, without quoting a password', async () => {
  await using fixture = await ScenarioFixture.open({}, overGrpc)
  const addresses = ['mq', 'mq:8081,', 'https://a:1,b:1', 'ada:s3cret@mq:8081', 'grpc://mq:8081']
  for (const flag of [
    ...addresses.map((one) => `--mq.rocketmq=${one}`),
    '--mq.access-secret=s3cret',
  ]) {
    const { context: ctx } = await fixture.start([flag])
    assert.throws(() => producer(ctx), { code: 'SETTEE_MQ_BAD_OPTION', message: /^(?!.*s3cret)/ })
  }
})

test('over gRPC: a message that the next process of an application sends again counts as the same message', async () => {
  await using fixture = await ScenarioFixture.open({}, overGrpc)
  await fixture.send('paid', { id: 'order-42' })
  await producer((await fixture.start()).context).send(fixture.topic, 'paid', { id: 'order-42' })
  await (await fixture.consume()).gets(1)
})

test('over gRPC: the namespace goes with every call, topic and group', async () => {
  const upstream = new GrpcClient(`http://${addressOf('rocketmq')}`)
  const seen = new Set<string>()
  const relay = (name: CallName): GrpcMethod => ({
    async stream(requests, { metadata }) {
      const answers = upstream.stream(pathOf(name), {
        'x-mq-client-id': metadata['x-mq-client-id'],
      })
      const forward = async () => {
        for await (const bytes of requests) {
          const json = JSON.stringify(calls[name].request.decode(bytes))
          for (const [, namespace] of json.matchAll(/"namespace":"([^"]*)","name":"[^"]/g))
            seen.add(`${name} ${String(metadata['x-mq-namespace'])} ${namespace}`)
          await answers.send(bytes)
        }
      }
      const end = () => answers.end()
      forward().then(end, end)
      for await (const bytes of answers) await requests.send(bytes)
    },
  })
  const names = Object.keys(calls) as CallName[]
  const methods = Object.fromEntries(names.map((name) => [pathOf(name), relay(name)]))
  const proxy = new GrpcServer({ name: 'relay', methods, onError: assert.ifError })
  await using stack = new AsyncDisposableStack()
  stack.defer(() => proxy.stop().finally(() => upstream.close()))
  const flags = [`--mq.rocketmq=127.0.0.1:${await proxy.start(0)}`, '--mq.rocketmq-namespace=shop']
  const fixture = await ScenarioFixture.open({}, { argv: [...overGrpc.argv, ...flags], clock })
  await fixture.send('paid')
  await (await fixture.consume()).gets(1)
  await fixture[Symbol.asyncDispose]()
  for (const one of seen) assert.match(one, / shop shop$/)
  for (const name of ['QueryRoute', 'Telemetry', 'SendMessage', 'ReceiveMessage', 'AckMessage'])
    assert.ok(seen.has(`${name} shop shop`), name)
})
