/** Leaves accounts, a topic with 16 queues, unfinished messages, and the settings of `mqadmin`. */
import assert from 'node:assert/strict'
import {
  adminCodes,
  requestCodes,
} from '../../../../packages/work/rocketmq/test/support/internals.ts'
import { waitForResponses } from '../../data/responses.ts'
import { eventually } from '../../processes.ts'
import type { Round, RunningNode } from '../fixture.ts'
import { createClients, secretKey, unusualProperties, type Clients } from './clients.ts'

/**
 * With these times, the queue marks idle groups and expired messages within seconds. It deletes
 * nothing, because its first segment never becomes full.
 */
export const queueFlags: readonly string[] = [
  '--mq.store=database',
  '--mq.retention=10s',
  '--mq.expire-unfinished=3s',
]

export async function fillQueue(node: RunningNode, round: Round): Promise<void> {
  const { api } = node
  const rights = { secretKey, defaultGroup: 'SUB', topics: [], groups: [], address: '' }
  const accounts = [
    { ...rights, accessKey: `admin-${round}`, isAdmin: true, defaultTopic: 'PUB|SUB' },
    { ...rights, accessKey: `reader-${round}`, isAdmin: false, defaultTopic: 'SUB' },
  ]
  await api('POST /mq/accounts/import', { accounts })
  await api(`POST /mq/topics/${round}/queues`, { count: 16 })
  await api(`POST /mq/topics/${round}/groups/idle-${round}/subscribe`, {})
  await using clients = createClients(node, round)
  await leaveMessages(clients, round)
  await waitForResponses(api, {
    '/system/incidents': new RegExp(`idle-${round}[^}]*expire-unfinished`),
  })
  // Each response follows a flush of the records before it.
  await configure(clients, round)
}

async function leaveMessages({ connect, subscribe }: Clients, round: Round): Promise<void> {
  const client = await connect()
  for (const id of 'abcd') await succeed(client.send(id, {}, { b: round, e: 12 }))
  await succeed(client.send('u', unusualProperties, { b: round, e: 15 }))
  const producerGroup = `shop-${round}`
  const half = { TRAN_MSG: true, PGROUP: producerGroup, CHECK_IMMUNITY_TIME_IN_SECONDS: 1 }
  await succeed(client.send('h', half, { a: producerGroup, b: round, e: 3, f: 4 }))

  // `a` and `b` are in the retry queue without a commit, `c` is done, and `d` is unread.
  const billing = await subscribe('billing')
  const { messages } = await billing.take(12)
  for (const [offset, id] of ['a', 'b'].entries()) {
    assert.equal(await billing.sendBack(messages[offset]!, 1), 0)
    await eventually(async () =>
      assert.equal((await billing.pull(0, offset, { topic: billing.retryTopic })).ids, id),
    )
  }
  assert.equal(await billing.commit(12, messages[3]!.queueOffset), 0)
}

async function configure({ connect, subscribe }: Clients, round: Round): Promise<void> {
  const client = await connect()
  const deleted = await subscribe('deleted')
  assert.equal(await deleted.commit(12, (await deleted.take(12)).messages[2]!.queueOffset), 0)
  await deleted.leave()
  await succeed(client.call(adminCodes.deleteGroup, { groupName: deleted.group }))
  await succeed(
    client.call(adminCodes.updateGroup, {}, { groupName: `paused-${round}`, consumeEnable: false }),
  )
  const readOnly = { topic: `closed-${round}`, readQueueNums: 4, writeQueueNums: 4, perm: 4 }
  await succeed(client.call(requestCodes.createTopic, readOnly))
}

async function succeed(response: Promise<object>): Promise<void> {
  assert.partialDeepStrictEqual(await response, { code: 0 })
}
