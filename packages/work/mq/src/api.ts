/** The admin API of the queue, used by the console and the command line. */
import {
  Applied,
  countUpTo,
  requestFields,
  withPreconditions,
  type ShownBy,
} from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { maxCount } from './admin/bulk-api.ts'
import { leftoverMethods } from './admin/leftover-api.ts'
import { pauseMethods } from './admin/pause-api.ts'
import { DeadLetter, GroupView, MessageDetail, MessageList, Move } from './admin/views-api.ts'
import { Quarantined, ReplicaView, storeName, StoreView } from './admin/views-api.ts'
import { TopicDetail, TopicView } from './admin/views-api.ts'
import { halfMethods } from './half-api.ts'
import { toStoredTopic } from './protocol/topic-name.ts'

export * from './admin/views-api.ts'

const [number, string, boolean] = [v.number(), v.string(), v.boolean()]

const { text, whole, flag, dryRun, ifVersion } = requestFields
/** Accepts an array, or a comma-separated string as given on the command line. */
const listOf = <Item>(
  item: v.GenericSchema<Item>,
  parseItem: (text: string) => Item,
  summary: string,
) =>
  v.pipe(
    v.union([v.array(item), string]),
    v.description(summary),
    v.transform((input) =>
      typeof input === 'string' ? input.split(',').map((one) => parseItem(one.trim())) : input,
    ),
    v.array(item),
    v.maxLength(500),
  )

const topicFields = { topic: v.pipe(text('Name of the topic.'), v.transform(toStoredTopic)) }
const groupFields = { ...topicFields, group: text('Name of the consumer group.') }
const position = text(
  'Position in the topic: 10m (ago), 2027-01-04T08:00+08:00, @OFFSET, start or end.',
)
const limit = countUpTo(500, 20)
const bodyBytes = (defaultBytes: number) =>
  v.optional(
    v.pipe(whole('Truncate bodies after this many bytes.'), v.maxValue(4 * 2 ** 20)),
    defaultBytes,
  )
const offsets = v.optional(
  listOf(
    whole('An offset.'),
    (one) => Number(/^@?(\d+)$/.exec(one)?.[1]),
    'Only the dead letters at these offsets, such as 7,12.',
  ),
)
const deadFields = {
  ...groupFields,
  offsets,
  diedBy: v.optional(
    v.pipe(number, v.description('The "diedBy" of a list of dead letters; leaves out later ones.')),
  ),
  maxCount,
}
const countResponse = v.object({ count: number })

/** The options of a subscription. Omitted options keep their values. */
const Terms = v.strictObject({
  tags: v.optional(
    listOf(string, String, 'Tags to receive, such as paid,refunded; * receives all messages.'),
  ),
  maxAttempts: v.optional(
    whole('Attempts before a message becomes a dead letter, unless consumers set maxAttempts.'),
  ),
  onDeadLetter: v.optional(
    v.pipe(
      v.picklist(['hold', 'continue']),
      v.description("For a target: whether a dead letter holds its order key's later messages."),
    ),
  ),
  minBackoffMs: v.optional(whole('First retry delay for targets and RocketMQ clients.')),
  maxBackoffMs: v.optional(whole('Longest retry delay for targets and RocketMQ clients.')),
  target: v.optional(
    text('Where the queue pushes messages: rpc:NAME/METHOD, an HTTP URL, or none.', 2000),
  ),
  startsAtEnd: flag('Start a new group after the existing messages.'),
})
export type Terms = ShownBy<typeof Terms>
const termsByGroup = v.record(string, Terms)
const groups = v.lazy((input) =>
  typeof input === 'string' ? v.pipe(string, v.parseJson(), termsByGroup) : termsByGroup,
)

const contract = defineContract('settee.Mq', {
  topics: method({
    http: 'GET /topics',
    summary: 'List all topics.',
    request: v.object({}),
    response: v.array(TopicView),
  }),
  topic: method({
    http: 'GET /topics/:topic',
    summary: 'Show a topic with its consumer groups and half messages.',
    request: v.object(topicFields),
    response: TopicDetail,
  }),
  lag: method({
    http: 'GET /lag',
    summary: 'Show the lag of each consumer group, in messages and in time.',
    request: v.object({}),
    response: v.array(GroupView),
  }),
  messages: method({
    http: 'GET /topics/:topic/messages',
    role: 'operator',
    summary: 'List the newest messages of a topic, or those from a given position.',
    request: v.object({
      ...topicFields,
      from: v.optional(position),
      limit,
      bodyBytes: bodyBytes(200),
    }),
    response: MessageList,
  }),
  message: method({
    http: 'GET /topics/:topic/messages/:id',
    role: 'operator',
    summary: 'Show a message and its delivery status in each consumer group.',
    request: v.object({
      ...topicFields,
      id: text('Id of the message, or @OFFSET.'),
      bodyBytes: bodyBytes(65_536),
      skip: v.optional(whole('Number of groups to skip, for a later page.'), 0),
    }),
    response: MessageDetail,
  }),
  send: method({
    http: 'POST /topics/:topic/messages',
    summary: 'Send a message.',
    request: v.object({
      ...topicFields,
      body: text('Message body, usually JSON. The whole request is limited to 64 KiB.', 65_536),
      keys: v.optional(listOf(string, String, 'Search keys, such as order-42,ada.')),
      tag: v.optional(text('Tag by which consumer groups can filter.'), ''),
      orderKey: v.optional(text('Messages with the same order key are handled in order.'), ''),
      delayMs: v.optional(whole('Delay before the message is delivered.'), 0),
      id: v.optional(text('Message id. A repeated send with the same id is stored only once.')),
    }),
    response: v.object({
      id: string,
      offset: v.nullable(number),
      groupCount: number,
      /**
       * Whether the id was already known, so that nothing was stored. `offset` is then the offset
       * of the original message.
       */
      isDuplicate: boolean,
    }),
  }),
  replay: method({
    http: 'POST /topics/:topic/groups/:group/replay',
    summary: 'Deliver all messages from a given position to a group again.',
    request: v.object({ ...groupFields, from: position, dryRun }),
    response: Move,
  }),
  skip: method({
    http: 'POST /topics/:topic/groups/:group/skip',
    summary: 'Skip all messages before a given position for a group; dead letters are kept.',
    request: v.object({ ...groupFields, to: position, dryRun }),
    response: Move,
  }),
  dead: method({
    http: 'GET /topics/:topic/groups/:group/dead',
    role: 'operator',
    summary: 'List the dead letters of a group, oldest first.',
    request: v.object({
      ...groupFields,
      from: v.optional(position),
      limit,
      bodyBytes: bodyBytes(200),
    }),
    response: v.object({
      count: number,
      items: v.array(DeadLetter),
      /** The offset at which the next page starts; absent on the last page. */
      next: v.optional(number),
      /** When the newest dead letter became one, by the queue's own clock. */
      diedBy: v.optional(number),
    }),
  }),
  revive: method({
    http: 'POST /topics/:topic/groups/:group/revive',
    summary: 'Redeliver dead letters to their group, with the attempt count reset.',
    request: v.strictObject(deadFields),
    response: countResponse,
  }),
  discard: method({
    http: 'POST /topics/:topic/groups/:group/discard',
    summary: 'Discard dead letters, or messages that wait for newer code.',
    request: v.object({
      ...deadFields,
      all: flag('Discard all dead letters of the group.'),
      rejected: flag('Discard all messages that the schemas of all running consumers reject.'),
    }),
    response: countResponse,
  }),
  subscribe: method({
    http: 'POST /topics/:topic/groups/:group/subscribe',
    role: 'admin',
    summary: 'Create or change a consumer group; with a target, the queue pushes its messages.',
    request: v.strictObject({ ...groupFields, ...Terms.entries }),
    response: GroupView,
  }),
  unsubscribe: method({
    http: 'POST /topics/:topic/groups/:group/unsubscribe',
    summary: 'Remove a consumer group with its unfinished messages and dead letters.',
    request: v.object(groupFields),
    response: countResponse,
  }),
  declare: method({
    http: 'POST /topics/:topic/declare',
    role: 'admin',
    summary: 'Create a topic and subscribe its "groups"; other groups are not changed.',
    applies: 'topics',
    request: v.object({
      ...topicFields,
      values: v.strictObject({ groups: v.optional(groups, {}) }),
      ifVersion,
      dryRun,
    }),
    response: Applied,
  }),
  remove: method({
    http: 'POST /topics/:topic/remove',
    summary: 'Remove a topic that has no groups, and delete its messages.',
    request: v.object(topicFields),
    response: v.object({ topic: string }),
  }),
  setQueues: method({
    http: 'POST /topics/:topic/queues',
    summary: "Create or grow a topic with a number of queues for RocketMQ's remoting clients.",
    request: v.object({ ...topicFields, count: whole('Number of queues, from 1 to 256.') }),
    response: v.object({ queueCount: number, previousCount: v.nullable(number) }),
  }),
  ...pauseMethods,
  ...leftoverMethods,
  store: method({
    http: 'GET /store',
    summary: 'Show where the messages are, and the progress of a move.',
    request: v.object({}),
    response: StoreView,
  }),
  move: method({
    http: 'POST /store/move',
    summary: "Move all messages into the journal's database, or back, while the queue runs.",
    request: v.object({
      to: v.optional(v.pipe(storeName, v.description('Store to move to.')), 'database'),
    }),
    response: StoreView,
  }),
  replicas: method({
    http: 'GET /replicas',
    summary: 'List the replicas of the queue in a cluster, and show which are in sync.',
    request: v.object({}),
    response: v.array(ReplicaView),
  }),
  acceptLoss: method({
    http: 'POST /replicas/accept-loss',
    role: 'admin',
    summary: 'Stop waiting for an in-sync replica; messages that the leader lacks are lost.',
    request: v.object({}),
    response: v.array(ReplicaView),
  }),
  quarantine: method({
    http: 'POST /quarantine',
    role: 'admin',
    summary:
      'Check all files, quarantine damage that no replica can repair, and list lost messages.',
    request: v.object({ dryRun }),
    response: Quarantined,
  }),
  lost: method({
    http: 'GET /quarantines/:name',
    role: 'admin',
    summary: 'List all messages that an earlier quarantine or repair has lost.',
    request: v.object({ name: text('Name of the quarantine, which is its time.') }),
    response: Quarantined,
  }),
  ...halfMethods,
})

const topicOf = (action: { readonly topic: string }): { topic: string } => ({ topic: action.topic })

function findGroup(detail: TopicDetail, name: string): GroupView | undefined {
  return detail.groups.find(({ group }) => group === name)
}

function selectTerms(view: GroupView | undefined): unknown {
  if (view === undefined) return undefined
  const { tags, filters = [], maxAttempts, minBackoffMs, maxBackoffMs, target } = view
  return [tags, filters, maxAttempts, minBackoffMs, maxBackoffMs, target, view.onDeadLetter ?? '']
}

export const mqApi = withPreconditions(contract, {
  subscribe: {
    read: 'topic',
    request: topicOf,
    select: (detail, { group }) => selectTerms(findGroup(detail, group)),
  },
  declare: {
    read: 'topic',
    request: topicOf,
    select: (detail, { values }) =>
      Object.keys(values.groups).map((group) => selectTerms(findGroup(detail, group)) ?? null),
  },
  unsubscribe: {
    read: 'topic',
    request: topicOf,
    select(detail, { group }) {
      const view = findGroup(detail, group)
      return view && { deadCount: view.deadCount, hasLag: view.lag > 0 }
    },
  },
  remove: { read: 'topic', request: topicOf, select: ({ messageTotal }) => messageTotal },
  setQueues: { read: 'topic', request: topicOf, select: (detail) => detail.queueCount ?? 8 },
  open: { read: 'topic', request: topicOf, select: (detail) => detail.closedTo ?? '' },
  resume: {
    read: 'lag',
    select: (views, { group }) =>
      views.some((one) => one.group === group && one.pausedBy === 'group'),
  },
  move: { read: 'store', select: ({ store, move }) => [store, move?.to ?? ''] },
})
