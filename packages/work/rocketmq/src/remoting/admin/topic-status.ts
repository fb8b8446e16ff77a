/** The requests that describe the broker and its topics. */
import { statfs } from 'node:fs/promises'
import { firstOffsetOf, topicOptionsOf } from '@settee/mq/internal/broker'
import { RetryQueue } from '../groups/retry-queue.ts'
import type { Command, Frame } from '../protocol/frame.ts'
import { groupOfRetryTopic, queueCountOf, retryTopicOf } from '../queues.ts'
import type { Client } from '../server/client.ts'
import { findEdges } from './queue-figures.ts'
import { jsonResponse, listGroups, readName, requireTopic, tableResponse } from './requests.ts'
import { Viewer, type AdminContext, type QueueRow } from './requests.ts'

/** Settee has no thread pools and no lock of the page cache, for which a request could wait. */
const waitNames = ['send', 'pull', 'ack']
  .flatMap((pool) => [`${pool}ThreadPoolQueueSize`, `${pool}ThreadPoolQueueHeadWaitTimeMills`])
  .concat('pageCacheLockTimeMills')

export async function describeBroker({ broker, ctx, traffic }: AdminContext): Promise<Command> {
  const { topics, subscriptions, delayed } = broker.state
  const disk = ctx.dataDir === null ? undefined : await statfs(ctx.dataDir)
  const now = Math.floor(ctx.clock.now())
  const times = topics.values().map((topic) => topic.pageFrom(0)?.newestAt ?? now)
  const deliveryRate = traffic.rateOf(subscriptions.values())
  const table: Record<string, string> = {
    brokerActive: 'true',
    brokerVersionDesc: 'Settee',
    putTps: `${traffic.rateOf(topics.values())}`,
    getTransferredTps: `${deliveryRate}`,
    // The spelling of RocketMQ 4.
    getTransferedTps: `${deliveryRate}`,
    earliestMessageTimeStamp: `${times.reduce((min, at) => Math.min(min, at), now)}`,
    commitLogDiskRatio: disk ? `${1 - disk.bavail / disk.blocks}` : '',
    timerReadBehind: `${Math.max(Math.floor((now - delayed.nextDueAt) / 1000), 0)}`,
    timerOffsetBehind: '0',
    timerCongestNum: `${delayed.size}`,
  }
  for (const name of waitNames) table[name] = '0'
  for (const [when, count] of Object.entries(traffic.stored))
    table[`msgPutTotal${when}`] = `${count}`
  for (const [when, count] of Object.entries(traffic.delivered))
    table[`msgGetTotal${when}`] = `${count}`
  return jsonResponse({ table })
}

/** `consumerProgress` finds the groups by their retry topics, so every group has one here. */
export function listTopics({ broker: { state } }: AdminContext, _: Frame, client: Client): Command {
  const viewer = new Viewer(client)
  const names = [...state.topics.keys(), ...listGroups(state).values().map(retryTopicOf)]
  return jsonResponse({ topicList: names.filter((name) => viewer.maySee(name)) })
}

export function describeTopic(context: AdminContext, request: Frame, client: Client): Command {
  const { state } = context.broker
  const topicName = readVisibleTopic(context, request, client)
  const { perm, isOrdered: order, messageType } = topicOptionsOf(state, topicName)
  const count = queueCountOf(state, topicName)
  const attributes = messageType === '' ? {} : { 'message.type': messageType }
  const queues = { readQueueNums: count, writeQueueNums: count }
  return jsonResponse({ topicName, ...queues, perm, order, attributes })
}

export async function describeQueues(
  context: AdminContext,
  request: Frame,
  client: Client,
): Promise<Command> {
  const { broker, traffic } = context
  const name = readVisibleTopic(context, request, client)
  const group = groupOfRetryTopic(name)
  if (group !== undefined) {
    const { start, end } = new RetryQueue(broker, group)
    return tableResponse([[name, 0, { minOffset: start, maxOffset: end }]])
  }
  const topic = broker.topicOf(name)
  const ends = Array.from({ length: topic.queues.count }, () => topic.end)
  await broker.store.durable()
  const firsts = await findEdges(broker.store, topic, 'first', ends)
  const rows = (await findEdges(broker.store, topic, 'last', ends)).map((last, queue): QueueRow => {
    const minOffset = firsts[queue]?.offset ?? firstOffsetOf(topic)
    const maxOffset = last ? last.offset + 1 : minOffset
    return [name, queue, { minOffset, maxOffset, lastUpdateTimestamp: last?.at ?? 0 }]
  })
  return tableResponse(rows, { topicPutTps: traffic.rateOf([topic]) })
}

function readVisibleTopic({ broker }: AdminContext, { fields }: Frame, client: Client): string {
  const name = readName(fields, 'topic')
  new Viewer(client).require(name)
  if (!listGroups(broker.state).has(groupOfRetryTopic(name) ?? '')) requireTopic(broker.state, name)
  return name
}
