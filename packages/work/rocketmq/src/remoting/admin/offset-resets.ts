/**
 * Moves a group to a time or an offset. RocketMQ keeps failed messages in topics of their own, which
 * a reset does not touch. So unlike `settee mq skip`, a reset drops no retry.
 */
import { several, type Task } from '@settee/kit/internal'
import { checkRange, countAhead, firstOffsetOf, isSuspect } from '@settee/mq/internal/broker'
import { moveProgress, offsetAtTime } from '@settee/mq/internal/broker'
import type { Broker, Subscription } from '@settee/mq/internal/broker'
import { planRewind } from '../groups/commit-steps.ts'
import { isRetryTask, listQueuedTasks } from '../groups/tasks.ts'
import { frameFlags, readInteger, type Command, type Frame } from '../protocol/frame.ts'
import { groupOfRetryTopic } from '../queues.ts'
import type { Client } from '../server/client.ts'
import { requireOperator } from '../server/operator-access.ts'
import { refusal } from '../server/refusals.ts'
import { readGroup } from './group-changes.ts'
import { listOffsets } from './queue-figures.ts'
import { listGroups, readName, recordChange, requireTopic, success } from './requests.ts'
import { tableResponse, unsupportedOption, type AdminContext, type QueueRow } from './requests.ts'

type Counts = Record<'repeated' | 'skipped', number>

/** RocketMQ 5.1.0, which brought the reset of one queue. */
const firstVersionWithQueueReset = 433
/** The reset that each connection has begun with a commit, and its response. */
const begunResets = new WeakMap<Client, { readonly key: string; readonly response: Command }>()

/**
 * `mqadmin` commits the offset of one queue before it asks for the reset. As a plain commit, that
 * would move the group without an operator's right, and unlogged. The consumers of these releases
 * name the broker in every commit, and `mqadmin` does not.
 */
export function isStartOfReset(
  { groups }: AdminContext,
  { language, version, flag, fields }: Frame,
  client: Client,
): boolean {
  if (client.id !== '' || (flag & frameFlags.oneWay) !== 0) return false
  const namesBroker = (fields.bname ?? fields.brokerName) !== undefined
  if (language !== 'JAVA' || version < firstVersionWithQueueReset || namesBroker) return false
  return !groups.members.values().some((member) => member.client === client)
}

export async function beginReset(
  context: AdminContext,
  frame: Frame,
  client: Client,
): Promise<Command> {
  const { topic, queueId, consumerGroup: group, commitOffset: offset } = frame.fields
  const request = { ...frame, fields: { topic, queueId, group, offset } }
  begunResets.delete(client)
  const response = await resetOffsets(context, request, client)
  begunResets.set(client, { key: keyOf(request), response })
  return success
}

function keyOf({ fields: { topic, group, queueId, offset } }: Frame): string {
  return `${topic} ${group} ${queueId} ${offset}`
}

export async function resetOffsets(
  context: AdminContext,
  frame: Frame,
  client: Client,
): Promise<Command> {
  const by = requireOperator(client)
  const begun = begunResets.get(client)
  begunResets.delete(client)
  if (begun?.key === keyOf(frame)) return begun.response
  const { broker, groups } = context
  const request = await readReset(context, frame)
  const { topic, group, queue, offset, maySkip } = request
  const rows: QueueRow[] = []
  await recordChange(context, { by, method: 'resetOffsetByTime', request }, async () => {
    const subscription =
      broker.state.subscriptionOf(topic, group) ??
      broker.appendSubscription(topic, group, {}, false)
    await groups.committer.flush(subscription)
    const before = `@${subscription.finishedEndOf(queue)}`
    for (let one = 0; one < subscription.topic.queues.count; one++) {
      const position = maySkip ? offset : Math.min(offset, subscription.finishedEndOf(one))
      if (queue < 0 || one === queue) rows.push([topic, one, position])
    }
    const { repeated, skipped } = await (queue < 0
      ? moveGroup(broker, subscription, offset, maySkip)
      : moveQueue(broker, subscription, queue, offset))
    const place = `${queue < 0 ? '' : `queue ${queue} of `}topic "${topic}"`
    const effect = `repeats ${several(repeated, 'message')} and skips ${skipped}`
    return {
      message: `reset group "${group}" in ${place}, which ${effect}`,
      before,
      after: `@${offset}`,
    }
  })
  return tableResponse(rows)
}

/** The queue -1 stands for all. */
async function readReset(
  { broker: { state, store } }: AdminContext,
  { fields }: Frame,
): Promise<{ topic: string; group: string; queue: number; offset: number; maySkip: boolean }> {
  const [name, group] = [readName(fields, 'topic'), readGroup(fields.group)]
  if (groupOfRetryTopic(name) !== undefined)
    throw unsupportedOption('the reset of a retry topic', 'drop retries with `settee mq skip`')
  const topic = requireTopic(state, name)
  if (!listGroups(state).has(group))
    throw refusal('SUBSCRIPTION_GROUP_NOT_EXIST', `group "${group}" does not exist`)
  const queue = readInteger(fields, 'queueId', -1)
  checkRange('queueId', queue, -1, topic.queues.count - 1)
  let offset = queue < 0 ? -1 : readInteger(fields, 'offset', -1)
  if (offset === -1) {
    const at = readInteger(fields, 'timestamp')
    offset = at < 0 ? topic.end : await offsetAtTime(store, topic, at)
  }
  checkRange('offset', offset, firstOffsetOf(topic), topic.end)
  return { topic: name, group, queue, offset, maySkip: queue >= 0 || fields.isForce !== 'false' }
}

/** All records are appended in one turn, so no consumer sees a position in between. */
async function moveGroup(
  broker: Broker,
  subscription: Subscription,
  offset: number,
  maySkip: boolean,
): Promise<Counts> {
  const { store, admin } = broker
  const { id, topic, group, leases, cursor, lag } = subscription
  const tasksBefore = (): Task[] => [...leases.open.values()].filter((one) => one.offset < offset)
  const [taskCount, countFrom] = [tasksBefore().length, topic.end - offset]
  const unread = Math.max(offset - cursor, 0) - (await countAhead(store, subscription, 0, offset))
  requireCurrent(broker, subscription)
  const moves = [admin.seek(topic.name, group, 'replayed', offset)]
  if (maySkip) {
    const failed = tasksBefore().filter(
      (one) => isRetryTask(one) || (one.reason && !isSuspect(one)),
    )
    const firstKept = failed.reduce((min, one) => Math.min(min, one.offset), offset)
    moves.push(admin.seek(topic.name, group, 'skipped', firstKept))
    const passKept = async () => void store.append('admitted', { id, cursor: offset, work: [] })
    if (firstKept < offset && subscription.cursor < offset) moves.push(passKept())
  }
  const skipped = maySkip ? Math.max(unread + taskCount - tasksBefore().length, 0) : 0
  await Promise.all(moves)
  return { repeated: Math.max(countFrom - (lag - unread - taskCount), 0), skipped }
}

async function moveQueue(
  broker: Broker,
  subscription: Subscription,
  queue: number,
  offset: number,
): Promise<Counts> {
  const { store, admin } = broker
  const { id, topic, group } = subscription
  const from = subscription.finishedEndOf(queue)
  const isBack = offset < from
  const dead: number[] = []
  let count = 0
  for await (const one of listOffsets(
    store,
    topic,
    queue,
    isBack ? [offset, from] : [from, offset],
  )) {
    const task = subscription.taskAt(one)
    if (task === undefined) count++
    else if (isBack && task.phase === 'dead') dead.push(one)
  }
  const [firstTask] = await listQueuedTasks(store, subscription, queue)
  if (!isBack && firstTask !== undefined && firstTask.offset < offset)
    throw unsupportedOption(
      'skipping redriven or returned messages of one queue',
      'reset all queues',
    )
  requireCurrent(broker, subscription)
  broker.pullers.refuseIfLeased(subscription)
  const { cursor, commit } = planRewind(subscription, queue, offset)
  const progress = moveProgress(commit.progress, Infinity)
  store.append('admitted', { id, cursor, work: [], commit: { ...commit, progress } })
  await Promise.all([
    // A replay from the end moves nothing, but makes running consumers follow the new offset.
    admin.seek(topic.name, group, 'replayed', topic.end),
    admin.endDead(topic.name, group, 'revived', dead),
  ])
  return isBack ? { repeated: count + dead.length, skipped: 0 } : { repeated: 0, skipped: count }
}

function requireCurrent({ state }: Broker, { id, group }: Subscription): void {
  if (!state.subscriptions.has(id))
    throw refusal('SUBSCRIPTION_GROUP_NOT_EXIST', `group "${group}" has been deleted`)
}
