import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import { ask } from '@settee/test-support/http-client'
import { topicIdRange } from '@settee/mq/internal/broker'
import { until } from '@settee/test-support/until'
import { parseAddress } from '@settee/wire/internal'
import {
  endOf,
  inMemory,
  RemotingClient,
  startRemotingFixture,
} from '../../../test/support/remoting-fixture.ts'
import { requestCodes } from '../protocol/codes.ts'
import { parsePhysicalOffset, physicalOffsetHigh } from '../queues.ts'

const half = { TRAN_MSG: true, PGROUP: 'shop' }

test('only its own producer group can end a half message', async (t) => {
  const fixture = await startRemotingFixture(t, inMemory)
  const client = await fixture.connect()
  const end = endOf(await client.send('a', { ...half, CHECK_IMMUNITY_TIME_IN_SECONDS: '1m' }), 8)
  const refused = await client.call(requestCodes.endTransaction, { ...end, producerGroup: 'other' })
  assert.notEqual(refused.code, 0)
  assert.equal(fixture.broker().state.halves.size, 1)
  assert.equal((await client.call(requestCodes.endTransaction, end)).code, 0)
})

test('an operator lists half messages, and ends those of one group and age', async (t) => {
  const fixture = await startRemotingFixture(t, inMemory)
  const client = await fixture.connect()
  for (const id of 'ab') await client.send(id, half)
  await client.send('c', { ...half, PGROUP: 'other' })
  await client.send('d', half, { b: 'refunds' })
  fixture.clock.advance(3000)
  await client.send('e', half)
  const { url } = fixture.app()
  const list = async (query = '') => {
    const answer = await ask(url, `/api/v1/mq/halves${query}`)
    return answer
      .json<{ items: { id: string }[] }>()
      .items.map(({ id }) => id)
      .join('')
  }
  const end = async (fields: object) => {
    const body = JSON.stringify({ by: 'ada', outcome: 'commit', ...fields })
    const options = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    const answer = await ask(url, '/api/v1/mq/topics/orders/end-halves', options)
    return answer.status === 200 ? answer.json<{ count: number }>().count : 'refused'
  }
  assert.deepEqual([await end({}), await end({ before: 'soon' })], ['refused', 'refused'])
  assert.equal(await end({ before: '2s', dryRun: true }), 3)
  assert.deepEqual([await list(), await list('?topic=orders&group=shop')], ['abcde', 'abe'])
  assert.deepEqual([await end({ before: '2s', group: 'shop' }), await list()], [2, 'cde'])
  assert.deepEqual([await end({ before: '0s', outcome: 'rollback' }), await list()], [2, 'd'])
  assert.equal(fixture.broker().topicOf('orders').end, 2)
})

test('physical offsets find their message after topic ids and offsets have wrapped', async (t) => {
  const fixture = await startRemotingFixture(t, inMemory)
  const client = await fixture.connect()
  const { state } = fixture.broker()
  for (const [i, topic] of ['first', 'second', 'third'].entries()) {
    state.lastId = i * topicIdRange
    const end = endOf(await client.send('a', half, { b: topic }), 8)
    assert.equal((await client.call(requestCodes.endTransaction, end)).code, 0)
  }
  assert.deepEqual(
    Array.from(state.topics.values(), ({ end }) => end),
    [1, 1, 1],
  )
  const topic = state.topics.get('third')!
  topic.end = 2 ** 40 + 10
  for (const offset of [2 ** 40 - 5, 2 ** 40 + 9]) {
    const packed = (BigInt(physicalOffsetHigh(topic.id, offset)) << 32n) + BigInt(offset >>> 0)
    assert.deepEqual(parsePhysicalOffset(`${packed}`, state), { topicId: topic.id, offset })
  }
  topic.end = 1
})

// Other systems have only one loopback address.
test(
  "one machine's connections do not keep another out",
  { skip: process.platform !== 'linux' },
  async (t) => {
    const fixture = await startRemotingFixture(t, inMemory, '--remoting.max-clients=2')
    const send = async () => (await (await fixture.connect()).send('a').catch(() => {}))?.code
    const first = await fixture.connect()
    assert.deepEqual([(await first.send('a')).code, await send(), await send()], [0, 0, undefined])
    const socket = connect({
      ...parseAddress(fixture.addressOf('remoting'))!,
      localAddress: '127.0.0.2',
    })
    await once(socket, 'connect')
    const other = new RemotingClient(socket)
    assert.equal((await other.send('b')).code, 0)
    await Promise.all([first.close(), other.close()])
    await until(async () => (await send()) === 0)
  },
)
