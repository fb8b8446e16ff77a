/** A raw remoting consumer, which makes the requests of the Java client one at a time. */
import assert from 'node:assert/strict'
import { requestCodes } from '../../src/remoting/protocol/codes.ts'
import { decodeJsonBody } from '../../src/remoting/protocol/frame.ts'
import { decodeMessages, type RemotingClient } from './remoting-fixture.ts'

export interface ConsumerOptions {
  readonly group?: string
  readonly topic?: string
  readonly kind?: 'push' | 'lite' | 'broadcast'
  readonly tags?: string
  readonly sql?: string
  readonly from?: string
}

type Pulled = Awaited<ReturnType<RemotingConsumer['pull']>>

/** Sends the first heartbeat. The topic is `orders` and the group `billing` by default. */
export async function startConsumer(client: RemotingClient, id: string, options?: ConsumerOptions) {
  const consumer = new RemotingConsumer(client, id, options)
  assert.equal((await consumer.announce()).code, 0)
  return consumer
}

export class RemotingConsumer {
  readonly client: RemotingClient
  readonly id: string
  readonly group: string
  readonly topic: string
  readonly retryTopic: string
  readonly #options: ConsumerOptions

  constructor(client: RemotingClient, id: string, options: ConsumerOptions = {}) {
    this.client = client
    this.id = id
    this.group = options.group ?? 'billing'
    this.topic = options.topic ?? 'orders'
    this.retryTopic = `%RETRY%${this.group}`
    this.#options = options
  }

  announce() {
    const { kind = 'push', tags = '*', sql, from = 'CONSUME_FROM_LAST_OFFSET' } = this.#options
    const own = { topic: this.topic, subString: sql ?? tags, expressionType: sql ? 'SQL92' : 'TAG' }
    const consumer = {
      groupName: this.group,
      consumeType: kind === 'lite' ? 'CONSUME_ACTIVELY' : 'CONSUME_PASSIVELY',
      messageModel: kind === 'broadcast' ? 'BROADCASTING' : 'CLUSTERING',
      consumeFromWhere: from,
      subscriptionDataSet: kind === 'push' ? [own, { topic: this.retryTopic }] : [own],
    }
    const heartbeat = { clientID: this.id, consumerDataSet: [consumer] }
    return this.client.call(requestCodes.heartbeat, {}, heartbeat)
  }

  leave() {
    return this.client.call(requestCodes.leave, { clientID: this.id, consumerGroup: this.group })
  }

  /** Returns the response code if there is no offset. */
  async readOffset(queueId: number, topic = this.topic): Promise<number | `code ${number}`> {
    const request = { consumerGroup: this.group, topic, queueId }
    const { code, fields } = await this.client.call(requestCodes.readOffset, request)
    return code === 0 ? Number(fields.offset) : `code ${code}`
  }

  async commit(queueId: number, commitOffset: number, topic = this.topic): Promise<number> {
    const request = { consumerGroup: this.group, topic, queueId, commitOffset }
    return (await this.client.call(requestCodes.writeOffset, request)).code
  }

  async pull(
    queueId: number,
    queueOffset: number,
    options: { topic?: string; waitMs?: number; commit?: number; maxCount?: number } = {},
  ) {
    const { topic = this.topic, waitMs = 0, commit, maxCount = 32 } = options
    const { kind, tags = '*', sql } = this.#options
    const isLite = kind === 'lite'
    const { code, fields, body, remark } = await this.client.call(
      isLite ? requestCodes.litePull : requestCodes.pull,
      {
        consumerGroup: this.group,
        topic,
        queueId,
        queueOffset,
        maxMsgNums: maxCount,
        sysFlag: Number(commit !== undefined) + 2 * Number(waitMs > 0) + 4 * Number(isLite),
        commitOffset: commit ?? 0,
        suspendTimeoutMillis: waitMs,
        ...(isLite && { subscription: sql ?? tags, expressionType: sql ? 'SQL92' : 'TAG' }),
      },
    )
    const messages = decodeMessages(body)
    const ids = messages.map(({ properties }) => properties.UNIQ_KEY).join('')
    return { code, remark, ids, messages, next: Number(fields.nextBeginOffset), fields }
  }

  /** Asks for the queue's offset and pulls there, as a new owner does. */
  async take(queueId: number, topic = this.topic) {
    const offset = await this.readOffset(queueId, topic)
    assert.equal(typeof offset, 'number')
    return this.pull(queueId, offset as number, { topic })
  }

  async sendBack(
    { physicalOffset }: Pulled['messages'][number],
    delayLevel = 0,
    maxReconsumeTimes = 16,
  ): Promise<number> {
    const request = { group: this.group, offset: physicalOffset, delayLevel, maxReconsumeTimes }
    return (await this.client.call(requestCodes.sendBack, request)).code
  }

  /** Returns the queues that it has got. */
  async lock(...queueIds: number[]): Promise<number[]> {
    const response = await this.client.call(requestCodes.lock, {}, this.#lockBody(queueIds))
    const { lockOKMQSet } = decodeJsonBody(response) as { lockOKMQSet: { queueId: number }[] }
    return lockOKMQSet.map(({ queueId }) => queueId)
  }

  async unlock(...queueIds: number[]): Promise<void> {
    await this.client.call(requestCodes.unlock, {}, this.#lockBody(queueIds))
  }

  /** Returns undefined for an error. */
  async members(): Promise<unknown> {
    const response = await this.client.call(requestCodes.members, { consumerGroup: this.group })
    return response.code === 0 ? decodeJsonBody(response).consumerIdList : undefined
  }

  #lockBody(queueIds: readonly number[]): object {
    const mqSet = queueIds.map((queueId) => ({ topic: this.topic, brokerName: 'settee', queueId }))
    return { consumerGroup: this.group, clientId: this.id, mqSet }
  }
}
