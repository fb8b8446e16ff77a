/** Ends the half message `h` that a writer has left in queue 3 of a topic. */
import assert from 'node:assert/strict'
import {
  decodeMessages,
  type RemotingClient,
} from '../../../packages/work/rocketmq/test/support/remoting-fixture.ts'
import { eventually } from '../processes.ts'

const requestCodes = { heartbeat: 34, endTransaction: 37, checkTransaction: 39 }

/** Joins the producer group of the half message, and answers the server's check with a commit. */
export async function commitHalfMessage(client: RemotingClient, topic: string): Promise<void> {
  const producerGroup = `shop-${topic}`
  const heartbeat = { clientID: 'grace', producerDataSet: [{ groupName: producerGroup }] }
  assert.equal((await client.call(requestCodes.heartbeat, {}, heartbeat)).code, 0)
  await eventually(() => assert.equal(client.requests[0]?.code, requestCodes.checkTransaction))
  const { fields, body } = client.requests[0]!
  assert.partialDeepStrictEqual(decodeMessages(body), [{ topic, queueId: 3, body: 'h' }])
  const end = { ...fields, producerGroup, commitOrRollback: 8 }
  assert.equal((await client.call(requestCodes.endTransaction, end)).code, 0)
}
