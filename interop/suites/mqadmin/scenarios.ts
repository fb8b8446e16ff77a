/** What the commands print and do, on Settee and on RocketMQ. */
import assert from 'node:assert/strict'
import { bodiesOf, numbered } from '../remoting/clients.ts'
import type { Fixture, Server } from '../remoting/fixture.ts'
import type { Tool } from './tool.ts'

export type Scenarios<Kind extends Server = Server> = Record<
  string,
  (fixture: Fixture<Kind>, tool: Tool) => Promise<void>
>

export const cluster = '-c DefaultCluster'
const brokerName = /^(?:settee|broker-a)$/

/** RocketMQ's name server learns of a change a moment later. */
async function waitForOutput(fixture: Fixture, tool: Tool, line: string, pattern: RegExp) {
  await fixture.until(`${pattern} from ${line}`, async () => pattern.test(await tool.attempt(line)))
}

export async function createTopic(fixture: Fixture, tool: Tool): Promise<void> {
  await tool.run(`updateTopic ${cluster} -t ${fixture.topic} -r 2 -w 2`)
  await waitForOutput(fixture, tool, `topicRoute -t ${fixture.topic}`, /"readQueueNums":2/)
}

export async function findBroker(tool: Tool): Promise<string> {
  return (await tool.rows('clusterList', 'DefaultCluster'))[0]![3]!
}

async function readDiffs({ topic, group }: Fixture, tool: Tool): Promise<number[]> {
  return (await tool.rows(`consumerProgress -g ${group}`, topic)).map((row) => Number(row[5]))
}

export const sharedScenarios: Scenarios = {
  async 'topics are created, grown, closed, listed and deleted'(fixture, tool) {
    const { topic } = fixture
    await createTopic(fixture, tool)
    const update = `updateTopic -b ${await findBroker(tool)} -t ${topic} -r 3 -w 3`
    const producer = await fixture.startProducer()
    await producer.sendToQueue(1, numbered(3))
    await tool.run(`${update} -p 4${tool.isRelease5 ? ' -a +message.type=NORMAL' : ''}`)
    await waitForOutput(fixture, tool, `topicRoute -t ${topic} -l`, /\s3\s+3\s+4\s/)
    const status = await tool.rows(`topicStatus -t ${topic}`, brokerName)
    assert.deepEqual(
      status.map((row) => row.slice(1, 4).join()),
      ['0,0,0', '1,0,3', '2,0,0'],
    )
    assert.deepEqual(
      status.map((row) => row.length),
      [4, 6, 4],
    )
    await tool.run(`updateTopicPerm ${cluster} -t ${topic} -p 6`)
    assert.match(
      await tool.run(`updateTopic ${cluster} -t ${topic} -r 3 -w 3 -o true`),
      /orderConf/,
    )
    await producer.close()
    assert.equal((await tool.rows('topicList', topic)).length, 1)
    assert.equal((await tool.rows('clusterList -m', 'DefaultCluster'))[0]!.length, 6)
    assert.match(await tool.run(`deleteTopic ${cluster} -t ${topic}`), /from NameServer success/)
    assert.match(await tool.attempt(`topicStatus -t ${topic}`), /CODE: 17/)
  },

  async 'a group is shown, reset while stopped, and deleted'(fixture, tool) {
    const { topic, group } = fixture
    await createTopic(fixture, tool)
    const reset = `resetOffsetByTime -g ${group} -t ${topic}`
    assert.match(await tool.attempt(`${reset} -s now`), /CODE: 26/)
    await tool.run(`updateSubGroup ${cluster} -g ${group}`)
    const producer = await fixture.startProducer()
    for (const queue of [0, 1]) await producer.sendToQueue(queue, numbered(1))
    const consumer = await fixture.startPushConsumer({ tags: '*' })
    await consumer.waitFor(2)
    await fixture.waitForLag(0)
    const connections = await tool.run(`consumerConnection -g ${group}`)
    assert.match(
      connections,
      /@client\d+ +127\.0\.0\.1:\d+ +JAVA +V5_5_0[^]*CONSUME_PASSIVELY[^]*CLUSTERING/,
    )
    const owners = await tool.rows(`consumerProgress -g ${group} -s true`, topic)
    assert.deepEqual(
      owners.map((row) => connections.includes(`${row[5]}@`)),
      [true, true],
    )
    assert.match(await tool.run('topicList -c'), new RegExp(`DefaultCluster +${topic} +${group}`))
    await consumer.close()
    assert.match(await tool.attempt(`consumerConnection -g ${group}`), /CODE: 206/)
    for (const queue of [0, 1, 0, 1, 0]) await producer.sendToQueue(queue, numbered(1, 'late'))
    assert.deepEqual(await readDiffs(fixture, tool), [3, 2])
    assert.match((await tool.rows('consumerProgress', group))[0]!.join(' '), / 0 OFFLINE \d+ 5$/)
    await tool.run(`${reset} -s 2001-01-01#00:00:00:000`)
    assert.deepEqual(await readDiffs(fixture, tool), [4, 3])
    assert.equal((await tool.rows(`${reset} -s now`, brokerName)).length, 2)
    assert.deepEqual(await readDiffs(fixture, tool), [0, 0])
    await tool.run(`deleteSubGroup ${cluster} -g ${group}`)
    await producer.sendToQueue(0, [{ body: 'new' }])
    const returned = await fixture.startPushConsumer()
    assert.deepEqual(bodiesOf(await returned.waitForBodies(['new'])), ['new'])
  },

  async 'a running group is paused, and reset forward and back'(fixture, tool) {
    const { topic, group } = fixture
    await createTopic(fixture, tool)
    const broker = await findBroker(tool)
    const reset = `resetOffsetByTime -g ${group} -t ${topic}`
    const producer = await fixture.startProducer()
    const [, second] = await producer.sendToQueue(0, numbered(2, 'a'))
    await producer.sendToQueue(1, numbered(1, 'b'))
    const consumer = await fixture.startPushConsumer()
    const expect = async (...bodies: string[]): Promise<void> => {
      await consumer.waitForBodies(bodies)
      await fixture.waitForLag(0)
      assert.deepEqual(new Set(bodiesOf(consumer.messages.splice(0))), new Set(bodies))
    }
    await expect('a0', 'a1', 'b0')
    if (tool.isRelease5) {
      await tool.run(`${reset} -s now -b ${broker} -q 0 -o ${second!.offset}`)
      await expect('a1')
    }
    await tool.run(`updateSubGroup -b ${broker} -g ${group} -s false`)
    await producer.sendToQueue(0, [{ body: 'skipped' }])
    await tool.run(`${reset} -s now`)
    await producer.sendToQueue(0, [{ body: 'next' }])
    await tool.run(`updateSubGroup -b ${broker} -g ${group} -s true`)
    await expect('next')
    await tool.run(`${reset} -s 1`)
    await expect('a0', 'a1', 'b0', 'skipped', 'next')
  },

  async 'messages are found by key and id, with their tracks'(fixture, tool) {
    const { topic, group } = fixture
    await createTopic(fixture, tool)
    const producer = await fixture.startProducer()
    const [, , held] = await producer.sendToQueue(1, [
      { body: 'paid', tag: 'a', keys: ['order-7', 'other'] },
      { body: 'filtered', tag: 'b', keys: ['order-7'] },
      { body: 'held', tag: 'a', keys: ['order-8'], properties: { holds: 'true' } },
    ])
    const consumer = await fixture.startPushConsumer({ tags: 'a' })
    fixture.defer(() => consumer.ask('release'))
    await consumer.waitFor(1)
    await fixture.waitForLag(1)
    const found = await tool.rows(`queryMsgByKey -t ${topic} -k order-7`, /^[\dA-F]{32,}$/)
    assert.deepEqual(
      found.map((row) => row.slice(1, 3).join()),
      ['1,0', '1,1'],
    )
    assert.match(await tool.attempt(`queryMsgByKey -t ${topic} -k order-9`), /CODE: 208/)
    const show = (id: string) => tool.run(`queryMsgByUniqueKey -t ${topic} -i ${id}`)
    assert.match(await show(found[1]![0]!), /trackType=CONSUMED_BUT_FILTERED/)
    assert.match(await show(held!.id), /trackType=NOT_CONSUME_YET/)
    const offsetId = offsetIdIn(await show(found[0]![0]!))
    const shown = await tool.run(
      `queryMsgById -i ${offsetId}${tool.isRelease5 ? ` -t ${topic} -f UTF-8` : ''}`,
    )
    assert.match(shown, /Keys: +\[order-7 other\]/)
    if (tool.isRelease5) assert.match(shown, /Message Body: +paid/)
    assert.ok(shown.includes(`consumerGroup=${group}, trackType=CONSUMED,`), shown)
    assert.deepEqual(await tool.ask('lookUp', { topic, key: 'order-7', offsetId }), {
      byKey: ['filtered', 'paid'],
      byId: 'paid',
    })
  },
}

function offsetIdIn(output: string): string {
  const [, offset, port] = /CommitLog Offset: +(\d+)[^]*Store Host: +127\.0\.0\.1:(\d+)/.exec(
    output,
  )!
  return ((0x7f00_0001n << 96n) | (BigInt(port!) << 64n) | BigInt(offset!))
    .toString(16)
    .toUpperCase()
}
