/** Consumes the stored messages, and tests that the stored rights and settings still hold. */
import assert from 'node:assert/strict'
import { eventually } from '../../processes.ts'
import { commitHalfMessage } from '../../protocols/half-message.ts'
import { rounds, type Round, type RunningNode } from '../fixture.ts'
import { createClients, unusualProperties, type Clients } from './clients.ts'

const noPermission = 16

export async function checkQueue(node: RunningNode): Promise<void> {
  for (const round of rounds) {
    await using clients = createClients(node, round)
    await checkSettings(node, clients, round)
    await consumeMessages(clients, round)
  }
}

async function checkSettings({ api }: RunningNode, { connect, subscribe }: Clients, round: Round) {
  assert.partialDeepStrictEqual(await api(`GET /mq/topics/${round}`), { queueCount: 16 })
  await eventually(async () =>
    assert.match(
      JSON.stringify(await api('GET /system/incidents')),
      new RegExp(`idle-${round}[^}]*expire-unfinished`),
    ),
  )
  assert.equal((await (await connect('reader')).send('x', {}, { b: round })).code, noPermission)

  const admin = await connect()
  const sendToClosed = async () => (await admin.send('x', {}, { b: `closed-${round}` })).code
  assert.equal(await sendToClosed(), noPermission)
  await api(`POST /mq/topics/closed-${round}/open`, {})
  assert.equal(await sendToClosed(), 0)

  const paused = await subscribe('paused')
  assert.equal((await paused.pull(12, 0)).code, noPermission)
  await api(`POST /mq/groups/${paused.group}/resume`, {})
  assert.equal((await paused.pull(12, 0)).ids, 'abcd')
  assert.equal((await (await subscribe('deleted')).take(12)).ids, 'cd')
}

async function consumeMessages({ connect, subscribe }: Clients, round: Round): Promise<void> {
  const billing = await subscribe('billing')
  // This commit of `a` counts only if its offset in the retry queue was stored.
  assert.equal(await billing.commit(0, 1, billing.retryTopic), 0)
  await eventually(async () => assert.equal((await billing.take(0, billing.retryTopic)).ids, 'b'))
  const { ids, next } = await billing.take(12)
  assert.equal(ids, 'd')
  assert.equal(await billing.commit(12, next), 0)
  assert.equal((await billing.take(12)).ids, '')
  assert.partialDeepStrictEqual((await billing.take(15)).messages, [
    { body: 'u', properties: unusualProperties },
  ])
  assert.equal((await billing.take(3)).ids, '')
  await commitHalfMessage(await connect(), round)
  assert.equal((await billing.take(3)).ids, 'h')
}
