/** Handlers of the admin API and the timeline. Loaded on the first admin request. */
import { randomBytes } from 'node:crypto'
import type { AdminHandlers } from '@settee/boot/internal'
import { several } from '@settee/kit/internal'
import type { mqApi, TopicView } from '../api.ts'
import type { ReplicatedQueue } from '../replication/replicated-queue.ts'
import { closureOf } from '../core/operator-options.ts'
import { checkRange } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { mqError } from '../errors.ts'
import { identifyMessage, toContentHeader } from '../core/id-use.ts'
import { blankEnvelope } from '../protocol/message.ts'
import { nameTopic } from '../protocol/topic-name.ts'
import type { Broker } from '../server/broker.ts'
import type { DamageMonitor } from '../server/damage-monitor.ts'
import { countAhead } from '../server/recount-ahead.ts'
import { deadLetterHandlers } from './dead-letters.ts'
import { leftoverHandlers } from './leftover-handlers.ts'
import { detailOf, listMessages, offsetOf } from './messages.ts'
import { pauseHandlers } from './pause-handlers.ts'
import { queueHandlers } from './queue-handlers.ts'
import { Search } from './search.ts'
import { timelineOf } from './timeline.ts'
import { subscriptionHandlers } from './subscriptions.ts'
import type { QueueMonitor } from './queue-monitor.ts'
import { halfHandlers } from './half-handlers.ts'

type Handlers = Omit<AdminHandlers<typeof mqApi.methods>, 'store' | 'move'>

const maxListedHalves = 100

export function createHandlers(
  broker: Broker,
  monitor: QueueMonitor,
  replicated?: ReplicatedQueue,
  damage?: DamageMonitor,
): Handlers {
  const handlers = {
    ...topicHandlers(broker, monitor),
    ...messageHandlers(broker),
    ...deadLetterHandlers(broker),
    ...halfHandlers(broker),
    ...topicActions(broker),
    ...queueHandlers(broker),
    ...groupActions(broker),
    ...subscriptionHandlers(broker, monitor),
    ...pauseHandlers(broker),
    ...leftoverHandlers(broker),
    ...quarantineHandler(damage),
  }
  const replicas: Handlers['replicas'] = () => replicated?.views() ?? []
  const acceptLoss: Handlers['acceptLoss'] = async (_request, { describe }) => {
    if (replicated === undefined) throw mqError('SETTEE_MQ_REFUSED', 'this queue is not replicated')
    const previousMembers = replicated.replication.inSyncSet.members
      .map(({ address }) => address)
      .join(', ')
    await replicated.acceptLoss()
    describe({
      message: 'accepted the loss of the replicas that the queue was waiting for',
      before: previousMembers,
    })
    return replicated.views()
  }
  return {
    ...(replicated === undefined ? handlers : whenRunning(handlers, replicated)),
    timeline: (key) =>
      replicated && replicated.replication.phase !== 'serving' ? [] : handlers.timeline(key),
    replicas,
    acceptLoss,
  }
}

/**
 * Makes each handler wait or fail until the queue is running, so that a queue that has not started
 * yet never appears to be empty.
 */
function whenRunning<HandlerSet extends object>(
  handlers: HandlerSet,
  replicated: ReplicatedQueue,
): HandlerSet {
  const entries = Object.entries(handlers) as [string, (...args: unknown[]) => unknown][]
  const guardedEntries = entries.map(([name, handle]) => [
    name,
    (...args: unknown[]) => replicated.whenRunning().then(() => handle(...args)),
  ])
  return Object.fromEntries(guardedEntries) as HandlerSet
}

/** @param damage undefined for an in-memory queue. */
function quarantineHandler(damage?: DamageMonitor): Pick<Handlers, 'quarantine' | 'lost'> {
  return {
    lost({ name }) {
      if (damage !== undefined) return damage.findReport(name)
      throw mqError('SETTEE_MQ_NOT_FOUND', 'a queue in memory has no quarantine')
    },
    async quarantine({ dryRun }, { describe }) {
      const noDamage = { files: [], lost: [], lostCount: 0, keptIn: '' }
      const report = (await damage?.quarantine(dryRun)) ?? noDamage
      const [files, lost] = [
        several(report.files.length, 'file'),
        several(report.lostCount, 'message'),
      ]
      describe({
        message: `quarantined damage in ${files} and lost ${lost}`,
        after: report.keptIn,
      })
      return report
    },
  }
}

function topicHandlers(
  broker: Broker,
  monitor: QueueMonitor,
): Pick<Handlers, 'topics' | 'topic' | 'lag'> {
  const { state, retention } = broker
  const halvesByTopic = () => Map.groupBy(state.halves.values(), ({ topic }) => topic)
  const sortedByName = <Value>(valuesByName: ReadonlyMap<string, Value>): Value[] =>
    [...valuesByName.keys()].toSorted().map((name) => valuesByName.get(name)!)
  const groupsOf = (topic: Topic) =>
    sortedByName(topic.subscriptions).map((one) => monitor.groupOf(one))
  const viewOf = (topic: Topic, halfCount = 0): TopicView => ({
    topic: topic.name,
    messageTotal: topic.end,
    queueCount: topic.queues.count,
    closedTo: closureOf(state, topic.name),
    groupCount: topic.subscriptions.size,
    delayedCount: topic.delayedCount,
    halfCount,
    backlogBytes: retention.backlogBytesOf(topic),
    lastAt: topic.pageOf(topic.end - 1)?.newestAt ?? null,
  })
  return {
    lag: () => sortedByName(state.topics).flatMap(groupsOf),
    topics() {
      const halves = halvesByTopic()
      return sortedByName(state.topics).map((topic) => viewOf(topic, halves.get(topic)?.length))
    },
    topic(request) {
      const topic = broker.topicOf(request.topic)
      const halves = halvesByTopic().get(topic) ?? []
      return {
        ...viewOf(topic, halves.length),
        version: topic.version,
        shortage: retention.shortage ?? retention.shortageOf(topic) ?? '',
        groups: groupsOf(topic),
        halves: halves.slice(0, maxListedHalves).map(({ id, entry }) => ({ id, at: entry.at })),
      }
    },
  }
}

function messageHandlers(broker: Broker): Pick<Handlers, 'messages' | 'message' | 'timeline'> {
  const { store } = broker
  const search = new Search(store)
  return {
    timeline: (key) => timelineOf(broker, search, key),
    message: async ({ topic, id, bodyBytes, skip }) =>
      detailOf(broker, await search.one(broker.topicOf(topic), id, bodyBytes), skip),
    async messages({ from, ...request }) {
      const topic = broker.topicOf(request.topic)
      const offset = from === undefined ? undefined : await offsetOf(store, topic, from)
      return listMessages(store, topic, offset, request)
    },
  }
}

/** The value that an application would have passed to `send` for this body. */
function parseBody(body: string): unknown {
  try {
    return JSON.parse(body)
  } catch {
    return Buffer.from(body)
  }
}

function topicActions(broker: Broker): Pick<Handlers, 'send' | 'remove'> {
  return {
    async send({ body, keys = [], ...request }, { by, describe }) {
      const { topic, id = `01${randomBytes(16).toString('hex').toUpperCase()}` } = request
      const effect = identifyMessage(topic, parseBody(body), request, request.id)
      const {
        offset,
        recallHandle,
        isDuplicate = false,
      } = await broker.send({
        ...blankEnvelope,
        ...request,
        id,
        keys,
        trace: effect === undefined ? [] : [toContentHeader(effect)],
        body: Buffer.from(body),
        producer: `${by}@by-hand`,
        bornAt: Math.floor(broker.store.clock.now()),
      })
      const text = `sent a message to ${nameTopic(topic)}${isDuplicate ? ' (a duplicate id, so nothing was stored)' : ''}`
      describe({ message: text, after: id })
      const groupCount = broker.state.topics.get(topic)?.subscriptions.size ?? 0
      return { id, offset: recallHandle === '' ? offset : null, groupCount, isDuplicate }
    },
    async remove({ topic }, { describe }) {
      await broker.admin.removeTopic(topic)
      describe({ message: `removed ${nameTopic(topic)}` })
      return { topic }
    },
  }
}

function groupActions(broker: Broker): Pick<Handlers, 'replay' | 'skip'> {
  async function locate(topic: string, group: string, position: string) {
    const requestedOffset = await offsetOf(broker.store, broker.topicOf(topic), position)
    const subscription = broker.subscriptionOf(topic, group)
    checkRange('offset', requestedOffset, 0, subscription.topic.end)
    // Skip messages that retention has removed, because they would otherwise count as lag.
    const offset = Math.max(
      requestedOffset,
      subscription.topic.pageFrom(requestedOffset)?.offset ?? subscription.topic.end,
    )
    const { open } = subscription.leases
    const openCountBefore = open.keys().reduce((sum, each) => sum + Number(each < offset), 0)
    return {
      offset,
      cursor: subscription.cursor,
      // The messages that the group has committed after its cursor, on either side of the offset.
      aheadBefore: await countAhead(broker.store, subscription, 0, offset),
      aheadFrom: await countAhead(broker.store, subscription, offset, Infinity),
      openBefore: openCountBefore,
      openFrom: open.size - openCountBefore,
    }
  }
  return {
    async replay({ topic, group, from, dryRun }, { describe }) {
      const { offset, cursor, openFrom, aheadFrom } = await locate(topic, group, from)
      const count = Math.max(Math.max(cursor - offset, 0) + aheadFrom - openFrom, 0)
      if (!dryRun) await broker.admin.seek(topic, group, 'replayed', offset)
      const text = `replayed up to ${several(count, 'message')} of ${nameTopic(topic)} to group "${group}"`
      describe({ message: text, before: `@${cursor}`, after: `@${Math.min(cursor, offset)}` })
      return { offset, count }
    },
    async skip({ topic, group, to, dryRun }, { describe }) {
      const { offset, cursor, openBefore, aheadBefore } = await locate(topic, group, to)
      const count = Math.max(offset - cursor, 0) - aheadBefore + openBefore
      if (!dryRun) await broker.admin.seek(topic, group, 'skipped', offset)
      const text = `skipped up to ${several(count, 'message')} of ${nameTopic(topic)} for group "${group}"`
      describe({ message: text, before: `@${cursor}`, after: `@${Math.max(cursor, offset)}` })
      return { offset, count }
    },
  }
}
