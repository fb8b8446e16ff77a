/** Creates, changes and deletes topics. */
import { describeEarlierNode } from '@settee/boot/internal/earlier-nodes'
import { several } from '@settee/kit/internal'
import {
  defaultTopicOptions,
  topicOptionsName,
  topicOptionsOf,
} from '../../core/operator-options.ts'
import type { TopicOptions } from '../../core/operator-options.ts'
import { maxQueueCount } from '../../core/queue-id.ts'
import { checkRange } from '../../core/subscription.ts'
import type { Topic } from '../../core/topic.ts'
import { deadLetterTopicOf } from '../../protocol/message.ts'
import type { Store } from '../../server/store.ts'
import { setQueueCount } from '../../server/topic-queues.ts'
import { isRetryTask } from '../groups/tasks.ts'
import { adminCodes, brokerName, responseCodes, templateTopic } from '../protocol/codes.ts'
import { readInteger, type Command, type Fields, type Frame } from '../protocol/frame.ts'
import { groupOfRetryTopic, queueCountOf } from '../queues.ts'
import type { Client } from '../server/client.ts'
import { requireOperator } from '../server/operator-access.ts'
import { refusal } from '../server/refusals.ts'
import { removeSubscriptions } from './group-changes.ts'
import { readName, recordChange, subscriptionsOf, success } from './requests.ts'
import { unsupportedOption, type AdminContext } from './requests.ts'

/** The attributes that describe what every topic does anyway. */
const impliedAttributes = new Set(['', '+queue.type=SimpleCQ', '+cleanup.policy=DELETE'])
const recordsPerFlush = 4096
/** How many entries of the change log may lie between the two requests of `deleteTopic`. */
const maxChangesBetween = 100

export async function updateTopic(
  context: AdminContext,
  { fields }: Frame,
  client: Client,
): Promise<Command> {
  const { broker, ctx } = context
  const { state, store } = broker
  const topic = readName(fields, 'topic')
  const describeNow = (): string =>
    describe(queueCountOf(state, topic), topicOptionsOf(state, topic))
  const count = readInteger(fields, 'writeQueueNums', queueCountOf(state, topic))
  const options = readOptions(fields, count, topicOptionsOf(state, topic))
  const after = describe(count, options)
  const isVirtual = topic === templateTopic || groupOfRetryTopic(topic) !== undefined
  const isNew = !isVirtual && !state.topics.has(topic)
  const isSame = !isNew && after === describeNow()
  const isForSender = (isNew || isSame) && mayCreate(client, topic)
  const sender = `${client.access.caller?.name ?? 'a remoting client'} at ${client.address}`
  const by = isForSender ? sender : requireOperator(client)
  if (isSame) return store.durable().then(() => success)
  if (isVirtual) throw unsupportedOption(`changes of "${topic}"`, `it always has ${describeNow()}`)
  const isDefault = after === describe(count, defaultTopicOptions)
  const problem = isDefault ? undefined : describeEarlierNode(ctx.cluster?.peers, 4)
  if (problem !== undefined) throw unsupportedOption('these options yet', problem)
  const request = { topic, count, ...options }
  return recordChange(context, { by, method: 'updateTopic', request }, async () => {
    const before = state.topics.has(topic) ? describeNow() : ''
    await setQueueCount(broker, ctx.cluster?.peers, topic, count)
    const value = isDefault ? '' : JSON.stringify(options)
    store.setAttribute(broker.topicOf(topic).id, topicOptionsName, value)
    broker.admin.wake(broker.topicOf(topic).subscriptions.values())
    return { message: `${before ? 'changed' : 'created'} topic "${topic}"`, before, after }
  })
}

/** An imported account must be an admin, as in RocketMQ. Other clients need the right to send. */
function mayCreate({ access }: Client, topic: string): boolean {
  const isAccount = access.grant !== undefined && 'caller' in access.grant
  return !isAccount && access.check('send', topic) === undefined
}

function describe(count: number, { perm, isOrdered, messageType }: TopicOptions): string {
  const terms = [several(count, 'queue'), `perm ${perm}`, isOrdered && 'ordered', messageType]
  return terms.filter(Boolean).join(', ')
}

function readOptions(fields: Fields, count: number, current: TopicOptions): TopicOptions {
  checkRange('queues', count, 1, maxQueueCount)
  if (readInteger(fields, 'readQueueNums', count) !== count)
    throw unsupportedOption(
      'different numbers of read and write queues',
      'give -r and -w one value',
    )
  if (readInteger(fields, 'topicSysFlag', 0) !== 0)
    throw unsupportedOption('unit topics', 'leave out -u and -s')
  if ((fields.topicFilterType ?? 'SINGLE_TAG') !== 'SINGLE_TAG')
    throw unsupportedOption('this topicFilterType', 'a message has one tag')
  const perm = readInteger(fields, 'perm', current.perm)
  if (![0, 2, 4, 6].includes(perm)) throw unsupportedOption(`perm ${perm}`, 'use 0, 2, 4 or 6')
  let { messageType } = current
  for (const item of fields.attributes?.split(',') ?? []) {
    const match =
      /^-message\.type$|^\+message\.type=(?:MIXED|(NORMAL|FIFO|DELAY|TRANSACTION))$/.exec(item)
    if (match !== null) messageType = match[1] ?? ''
    else if (!impliedAttributes.has(item)) {
      const reason = 'a topic has only message.type, with NORMAL, FIFO, DELAY, TRANSACTION or MIXED'
      throw unsupportedOption(`the attribute ${JSON.stringify(item.slice(0, 80))}`, reason)
    }
  }
  return { perm, isOrdered: fields.order === 'true', messageType }
}

/** The name server's note on an ordered topic. It follows from the topic, so it cannot differ. */
export function handleOrderSetting({ broker }: AdminContext, { code, fields }: Frame): Command {
  const { state } = broker
  const { namespace, key = '' } = fields
  const { isOrdered } = topicOptionsOf(state, key)
  const value = isOrdered ? `${brokerName}:${queueCountOf(state, key)}` : undefined
  if (
    namespace !== 'ORDER_TOPIC_CONFIG' ||
    (code !== adminCodes.getSetting && fields.value !== value)
  )
    throw unsupportedOption('settings in the name server', 'order a topic with updateTopic -o')
  if (code !== adminCodes.getSetting) return success
  return { code: value ? responseCodes.SUCCESS : responseCodes.QUERY_NOT_FOUND, fields: { value } }
}

/** As in RocketMQ, a topic that does not exist counts as deleted. */
export async function deleteTopic(
  context: AdminContext,
  { fields }: Frame,
  client: Client,
): Promise<Command> {
  const by = requireOperator(client)
  const { broker } = context
  const name = readName(fields, 'topic')
  const retrying = subscriptionsOf(broker.state, groupOfRetryTopic(name) ?? '')
  if (name === templateTopic) throw unsupportedOption(`deleting ${name}`, 'it is a system topic')
  if (retrying.some(({ leases }) => leases.open.values().some(isRetryTask)))
    throw unsupportedOption('deleting a retry topic', 'drop its messages with `settee mq skip`')
  const withDead = [...broker.state.subscriptions.values()].filter(
    ({ group, leases }) => deadLetterTopicOf(group) === name && leases.dead.size > 0,
  )
  if (!broker.state.topics.has(name) && withDead.length === 0)
    return broker.store.durable().then(() => success)
  return recordChange(
    context,
    { by, method: 'deleteTopic', request: { topic: name } },
    async () => {
      const losses: string[] = []
      for (const { topic, group } of withDead) {
        const count = await broker.admin.endDead(topic.name, group, 'discarded')
        losses.push(`${several(count, 'dead letter')} of topic "${topic.name}"`)
      }
      const topic = broker.state.topics.get(name)
      if (topic !== undefined) {
        const dropped = { delayed: 0, half: 0 }
        for (const one of topic.subscriptions.values()) await context.groups.committer.flush(one)
        while (!dropUnpublished(broker.store, topic, dropped)) await broker.store.durable()
        losses.push(
          `${topic.end} published, ${dropped.delayed} delayed and ${dropped.half} half messages`,
        )
        losses.push(...removeSubscriptions(broker, [...topic.subscriptions.values()]))
        await broker.admin.removeTopic(name)
      }
      return { message: `deleted topic "${name}"`, before: losses.join('; ') }
    },
  )
}

/** Returns false if it has stopped for a flush. */
function dropUnpublished(
  store: Store,
  topic: Topic,
  counts: Record<'delayed' | 'half', number>,
): boolean {
  const { delayed, halves } = store.state
  for (let row = 0; topic.delayedCount > 0 && row < delayed.rowCount; row++) {
    if (delayed.topicIdAt(row) !== topic.id || delayed.entryAt(row) === undefined) continue
    store.append('recalled', { row, id: '' })
    if (++counts.delayed % recordsPerFlush === 0) return false
  }
  for (const [name, half] of halves) {
    if (half.topic !== topic) continue
    store.append('halfEnded', { name, isCommit: false })
    if (++counts.half % recordsPerFlush === 0) return false
  }
  return true
}

/** It follows {@link deleteTopic}. A running client may have created the topic again meanwhile. */
export function deleteRoute(
  { broker, ctx }: AdminContext,
  { fields }: Frame,
  client: Client,
): Command {
  requireOperator(client)
  const topic = readName(fields, 'topic')
  const wasDeleted = ctx.changes
    .list(maxChangesBetween)
    .some(({ method, request }) => method === 'deleteTopic' && request.topic === topic)
  if (wasDeleted || !broker.state.topics.has(topic)) return success
  throw refusal('SYSTEM_ERROR', `delete topic "${topic}" from the broker first`)
}
