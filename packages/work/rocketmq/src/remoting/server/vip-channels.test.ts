import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test, type TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { listen } from '@settee/wire/internal'
import {
  RemotingConsumer,
  startConsumer,
  type ConsumerOptions,
} from '../../../test/support/remoting-consumer.ts'
import {
  connectRemoting,
  inMemory,
  startRemotingFixture,
  type ClientOptions,
} from '../../../test/support/remoting-fixture.ts'

const host = '127.0.0.1'

async function start(t: TestContext, ...options: (string | Record<string, string>)[]) {
  const port = await freePort(-2)
  const fixture = await startRemotingFixture(t, inMemory, `--remoting.port=${port}`, ...options)
  const connectVip = (keys?: ClientOptions) => connectRemoting(`${host}:${port - 2}`, keys)
  const join = async (id: string, terms?: ConsumerOptions) => ({
    main: await startConsumer(await fixture.connect(), id, terms),
    vip: new RemotingConsumer(await connectVip(), id, terms),
  })
  return { ...fixture, port, connectVip, join }
}

test('the VIP port needs the same keys, and its message ids name the main port', async (t) => {
  const { connectVip, port } = await start(t, { SETTEE_REMOTING_SECRET: 'night-shift' })
  assert.equal((await (await connectVip()).send('a')).code, 16)
  const producer = await connectVip({ accessKey: 'rocketmq', secretKey: 'night-shift' })
  const { fields } = await producer.send('a')
  assert.equal(Number.parseInt(fields.msgId!.slice(8, 16), 16), port)
})

test('consumers at one address share a group over their VIP channels', async (t) => {
  const { join, connectVip } = await start(t)
  const producer = await connectVip()
  assert.equal(await new RemotingConsumer(producer, 'early').members(), undefined)
  for (const [id, TAGS] of Object.entries({ a: 'paid', b: 'paid', c: 'other' }))
    await producer.send(id, { TAGS })
  const [one, two] = [await join('one', { tags: 'paid' }), await join('two', { tags: 'paid' })]
  assert.deepEqual(await two.vip.members(), ['one', 'two'])
  assert.equal(await two.vip.readOffset(0), 0)
  assert.equal((await two.main.pull(0, 0)).ids, 'ab')
  // Only the reader's own commit also covers the message that its filter has left out.
  assert.equal(await two.vip.commit(0, 2), 0)
  assert.equal(await one.vip.readOffset(0), 3)
  await producer.send('d', { TAGS: 'paid' })
  assert.equal((await one.main.pull(0, 3)).ids, 'd')
  await one.vip.commit(0, 4)
  // The late commit of the previous owner is no reset.
  await two.vip.commit(0, 2)
  assert.equal(await one.vip.readOffset(0), 4)
})

test('a new group that asks over the VIP channel chooses its start', async (t) => {
  const { join, connectVip } = await start(t)
  const producer = await connectVip()
  for (const id of 'abc') await producer.send(id)
  const { main, vip } = await join('one', { from: 'CONSUME_FROM_TIMESTAMP' })
  assert.equal(await vip.readOffset(0), 'code 22')
  assert.equal((await main.pull(0, 2)).ids, 'c')
  assert.equal(await vip.readOffset(0), 2)
})

test('a taken VIP port is only a warning', async (t) => {
  const port = await freePort(-2)
  await using other = createServer().listen(port - 2, host)
  await once(other, 'listening')
  const fixture = await startRemotingFixture(t, inMemory, `--remoting.port=${port}`)
  assert.equal((await (await fixture.connect()).send('a')).code, 0)
  assert.match(fixture.logLines.join(), /VIP channel is not open.*EADDRINUSE/)
})

test('the VIP port gives way to a later listener of the process', async (t) => {
  const { port, logLines } = await start(t)
  await using later = createServer()
  await listen(later, 'later', host, port - 2)
  assert.match(logLines.join(), /VIP channel is not open/)
})

test('the VIP port can be turned off', async (t) => {
  const { connectVip } = await start(t, '--remoting.vip-channel=false')
  await assert.rejects(connectVip(), { code: 'ECONNREFUSED' })
})
