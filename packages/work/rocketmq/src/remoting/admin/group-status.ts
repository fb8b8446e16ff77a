/** The requests that describe consumer groups, whichever protocol their consumers use. */
import { isPullerName, type Selection, type Subscription } from '@settee/mq/internal/broker'
import { RetryQueue } from '../groups/retry-queue.ts'
import { isRetryTask } from '../groups/tasks.ts'
import { responseCodes } from '../protocol/codes.ts'
import { readText, type Command, type Frame } from '../protocol/frame.ts'
import { retryTopicOf } from '../queues.ts'
import type { Client } from '../server/client.ts'
import { requireOperator } from '../server/operator-access.ts'
import { findEdges, measureBacklog } from './queue-figures.ts'
import { jsonResponse, readName, subscriptionsOf, tableResponse, Viewer } from './requests.ts'
import type { AdminContext, QueueRow } from './requests.ts'

/** How many pages are read for the time of the last finished messages. */
const maxPagesBack = 512
/** `mqadmin` prints it as HIGHER_VERSION. It has no name for an unknown version. */
const noVersion = 32_767
const statusTimeoutMs = 10_000

export function listGroupsOfTopic(context: AdminContext, request: Frame, client: Client): Command {
  const topic = readName(request.fields, 'topic')
  const viewer = new Viewer(client)
  viewer.require(topic)
  const names = new Set(context.broker.state.topics.get(topic)?.subscriptions.keys())
  for (const { group, announcement } of context.groups.members)
    if (announcement?.filters.has(topic)) names.add(group)
  return jsonResponse({ groupList: [...names].filter((one) => viewer.maySee(retryTopicOf(one))) })
}

/** The retries of remoting consumers are in the row of the retry topic, as in RocketMQ. */
export async function describeProgress(
  context: AdminContext,
  { fields }: Frame,
  client: Client,
): Promise<Command> {
  const { broker, groups, traffic } = context
  const group = readName(fields, 'group', 'consumerGroup')
  const retryTopic = retryTopicOf(group)
  const viewer = new Viewer(client)
  viewer.require(retryTopic)
  const names = (fields.topicList || fields.topic || undefined)?.split(';')
  const isAsked = (name: string): boolean => names?.includes(name) ?? true
  const all = subscriptionsOf(broker.state, group)
  const asked = all.filter(({ topic }) => isAsked(topic.name))
  // A total without some topics would look like a smaller backlog.
  for (const { topic } of asked) viewer.require(topic.name)
  const rows: QueueRow[] = []
  for (const subscription of asked) {
    await groups.committer.flush(subscription)
    rows.push(...(await listQueueRows(context, subscription)))
  }
  const retries = (isAsked(retryTopic) ? all : asked)
    .flatMap(({ leases }) => [...leases.open.values()])
    .filter(isRetryTask)
  if (retries.length > 0 || (isAsked(retryTopic) && all.some(({ progress }) => progress))) {
    const { start } = new RetryQueue(broker, group)
    const inflightCount = retries.filter(({ phase }) => phase === 'leased').length
    rows.push([retryTopic, 0, toOffsets(start, { count: retries.length, inflightCount })])
  }
  await broker.store.durable()
  return tableResponse(rows, { consumeTps: traffic.rateOf(asked) })
}

async function listQueueRows(
  context: AdminContext,
  subscription: Subscription,
): Promise<QueueRow[]> {
  const { store } = context.broker
  const { topic, moveCount } = subscription
  const { end } = topic
  const pulledEnds = Array.from({ length: topic.queues.count }, () => 0)
  for (const { readers } of context.groups.members) {
    const reader = readers.get(topic.name)
    for (const one of reader?.joined?.subscription === subscription ? reader.queues.values() : []) {
      if (one.moveCount === moveCount && one.next > pulledEnds[one.queue]!)
        pulledEnds[one.queue] = one.next
    }
  }
  const backlogs = await measureBacklog(store, subscription, pulledEnds)
  const ends = backlogs.map(({ first }) => Math.min(first, end))
  const lasts = await findEdges(store, topic, 'last', ends, maxPagesBack)
  return backlogs.map((backlog, queue) => {
    const last = lasts[queue]
    const position = backlog.count === 0 && last ? last.offset + 1 : ends[queue]!
    return [topic.name, queue, { ...toOffsets(position, backlog), lastTimestamp: last?.at ?? 0 }]
  })
}

/**
 * Tools subtract these offsets to get counts, and compare the consumer's with that of a message to see
 * whether it is finished. With gaps, both results are right only if the other two are derived.
 */
function toOffsets(position: number, counts: { count: number; inflightCount: number }): object {
  return {
    consumerOffset: position,
    brokerOffset: position + counts.count,
    pullOffset: position + counts.inflightCount,
  }
}

export function listConnections(context: AdminContext, { fields }: Frame, client: Client): Command {
  const { broker, clients, groups } = context
  const group = readName(fields, 'group', 'consumerGroup')
  const viewer = new Viewer(client)
  viewer.require(retryTopicOf(group))
  const remote = [...clients.consumersOf(group)]
  const selections = new Map<string, Selection>()
  for (const { announcement } of groups.members.values().filter((one) => one.group === group))
    for (const [topic, { selection }] of announcement?.filters ?? [])
      selections.set(topic, selection)
  const others = subscriptionsOf(broker.state, group).flatMap((subscription) => {
    const names = [...broker.runningOf(subscription)].filter((name) => !isPullerName(name))
    if (names.length > 0) selections.set(subscription.topic.name, subscription.policy)
    return names
  })
  const connectionSet = [
    ...remote,
    ...new Set(others)
      .values()
      .map((id) => ({ id, address: '-', language: 'OTHER', version: noVersion })),
  ].map(({ id, address, language, version }) => ({
    clientId: id,
    clientAddr: address,
    language,
    version,
  }))
  if (connectionSet.length === 0)
    return { code: responseCodes.CONSUMER_NOT_ONLINE, remark: `group "${group}" is not online` }
  const consumer = remote.at(-1)?.consumers.get(group)
  const visible = [...selections].filter(([topic]) => viewer.maySee(topic))
  return jsonResponse({
    connectionSet,
    subscriptionTable: Object.fromEntries(
      visible.map((one) => [one[0], toSubscriptionData(...one)]),
    ),
    consumeType: consumer?.consumeType || 'CONSUME_PASSIVELY',
    messageModel: consumer?.isBroadcast ? 'BROADCASTING' : 'CLUSTERING',
    consumeFromWhere: consumer?.consumeFromWhere || undefined,
  })
}

function toSubscriptionData(topic: string, { tags, filters }: Selection): object {
  const subString = filters?.join(' OR ') ?? (tags.join(' || ') || '*')
  return { topic, subString, tagsSet: tags, expressionType: filters ? 'SQL92' : 'TAG' }
}

/** Only a consumer knows which queues it has taken, so the request is passed on to it. */
export async function askConsumer(
  { clients, ctx }: AdminContext,
  { code, fields }: Frame,
  client: Client,
): Promise<Command> {
  const consumerGroup = readName(fields, 'group', 'consumerGroup')
  const clientId = readText(fields, 'clientId')
  const needsStacks = fields.jstackEnable === 'true'
  if (needsStacks) requireOperator(client)
  const viewer = new Viewer(client)
  viewer.require(retryTopicOf(consumerGroup))
  const consumer = [...clients.consumersOf(consumerGroup)].findLast(({ id }) => id === clientId)
  for (const { topic } of consumer?.consumers.get(consumerGroup)?.subscriptions ?? [])
    viewer.require(topic)
  const question = { code, fields: { consumerGroup, clientId, jstackEnable: `${needsStacks}` } }
  const response = await consumer?.ask(question, ctx.clock, statusTimeoutMs)
  const remark = 'no remoting consumer with this id has responded'
  return response ?? { code: responseCodes.SYSTEM_ERROR, remark }
}
