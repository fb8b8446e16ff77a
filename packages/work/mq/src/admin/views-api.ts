/** The responses of the queue's admin API. */
import { forOperators, type ShownBy } from '@settee/boot/internal/api'
import * as v from 'valibot'

const [number, string, boolean] = [v.number(), v.string(), v.boolean()]
const strings = v.array(string)

export const storeName = v.picklist(['folder', 'database'])
export type StoreName = v.InferOutput<typeof storeName>

/** Where the messages are. */
export const StoreView = v.object({
  store: v.picklist([...storeName.options, 'memory']),
  /** The leader's folder, or the database without user and password. */
  place: string,
  move: v.nullable(
    v.object({ to: storeName, copiedCount: number, fileCount: number, isHalted: boolean }),
  ),
  /** Why this leader's last move has stopped; otherwise empty. */
  problem: string,
})
export type StoreView = ShownBy<typeof StoreView>

/** The status of one consumer group in one topic. */
export const GroupView = v.object({
  topic: string,
  group: string,
  /**
   * The number of unfinished messages, excluding dead letters. Messages whose tags the group does
   * not receive are counted until the cursor has moved past them.
   */
  lag: number,
  /** Age of the oldest unfinished message. */
  lagMs: number,
  deadCount: number,
  leasedCount: number,
  retryingCount: number,
  /**
   * The number of messages that are waiting only for a free consumer. `readyMs` is the age of the
   * oldest of these messages.
   */
  readyCount: number,
  readyMs: number,
  acknowledgedTotal: number,
  /** Present if an operator has paused the group, or closed the topic to consumers. */
  pausedBy: v.optional(v.picklist(['group', 'topic'])),
  consumerCount: number,
  /** The first 20 consumers. */
  consumers: strings,
  /** The first five messages that have failed and are still being retried. */
  failures: v.array(v.object({ offset: number, attempt: number, reason: forOperators(string) })),
  tags: strings,
  /**
   * The group's SQL92 filter, which replaces `tags`. During a deployment there may be several, and a
   * message must match one of them.
   */
  filters: v.optional(strings),
  maxAttempts: number,
  minBackoffMs: number,
  maxBackoffMs: number,
  /**
   * For an HTTP target, only the origin is shown, because the path and query may contain secrets.
   */
  target: string,
  /** Present for a group with a target. */
  onDeadLetter: v.optional(v.picklist(['hold', 'continue'])),
})
export type GroupView = ShownBy<typeof GroupView>

/**
 * Returns the applications that have a listed consumer in the group. Settee's consumers are named
 * `APPLICATION@HOST/ID`, with the first 64 characters of the application's name.
 */
export function applicationsOfGroup({ consumers }: Pick<GroupView, 'consumers'>): string[] {
  return consumers.flatMap((name) => /^(.+)@[^@]*\/[\da-f]{8}$/s.exec(name)?.[1] ?? [])
}

/** Whether the application consumes in the group, or the group has the application's name. */
export function isGroupOf(application: string, view: GroupView): boolean {
  return view.group === application || applicationsOfGroup(view).includes(application.slice(0, 64))
}

export const TopicView = v.object({
  topic: string,
  /** The number of messages ever published, which is also the next offset. */
  messageTotal: number,
  /** The queues that remoting clients see. Servers before 0.4.0 omit it, and have 8. */
  queueCount: v.optional(number),
  /** Present if an operator has restricted the topic's `perm`. */
  closedTo: v.optional(v.picklist(['producers', 'consumers', 'both'])),
  groupCount: number,
  delayedCount: number,
  halfCount: number,
  backlogBytes: number,
  lastAt: v.nullable(number),
})
export type TopicView = ShownBy<typeof TopicView>

export const TopicDetail = v.object({
  ...TopicView.entries,
  version: number,
  /** Why the topic rejects new messages; empty if it accepts them. */
  shortage: string,
  groups: v.array(GroupView),
  /** The oldest 100 half messages. */
  halves: v.array(v.object({ id: string, at: number })),
})
export type TopicDetail = ShownBy<typeof TopicDetail>

export const MessageView = v.object({
  topic: string,
  state: v.picklist(['stored', 'delayed', 'half']),
  /** null unless the state is `stored`. */
  offset: v.nullable(number),
  /** When the message was published to its topic; for a delayed message, when it is due. */
  at: number,
  id: string,
  tag: string,
  keys: strings,
  orderKey: string,
  xid: string,
  traceId: string,
  producer: string,
  /** The send time by the producer's clock. */
  bornAt: number,
  originTopic: string,
  properties: v.array(v.object({ name: string, value: string })),
  /** The stored size of the body. */
  sizeBytes: number,
  isGzip: boolean,
  /**
   * The decompressed body. `encoding` is `text` for UTF-8 without control characters other than
   * tabs and line breaks.
   */
  body: string,
  encoding: v.picklist(['text', 'hex']),
  isCut: boolean,
  /** Why the message cannot be read. If this is not empty, most other fields are empty. */
  problem: string,
})
export type MessageView = ShownBy<typeof MessageView>

/**
 * `skipped` includes messages from before the group subscribed. `forgotten` means that the message is
 * finished, but the history no longer shows how.
 */
// prettier-ignore
const deliveryStatus = v.picklist([
  'ready', 'blocked', 'leased', 'retrying', 'dead',
  'acknowledged', 'discarded', 'forwarded', 'filtered', 'skipped', 'forgotten',
])

/** The delivery status and history of a message in one group. */
export const GroupDelivery = v.object({
  group: string,
  status: deliveryStatus,
  /**
   * `attempt`, `reason` and `leftMs` are set only while the message is unfinished or a dead letter.
   */
  attempt: number,
  reason: string,
  /** The remaining time of the lease or the retry delay. */
  leftMs: number,
  /** The last 100 steps. `note` is the consumer, or the reason of a failure. */
  steps: v.array(v.object({ at: number, kind: string, note: string })),
  mayLackSteps: boolean,
  /** Present if the message is `retrying` because a consumer's schema has rejected it. */
  awaitsNewCode: v.optional(boolean),
  /** What the current or last attempt has reported with `message.progress`. */
  progress: v.optional(v.object({ done: number, total: number })),
  /** The last 200 lines of `message.log`, while the message is unfinished or a dead letter. */
  lines: v.optional(v.array(v.object({ at: number, text: forOperators(string) }))),
})
export type GroupDelivery = ShownBy<typeof GroupDelivery>

/** A message with its delivery status in up to 100 of its `groupCount` groups. */
export const MessageDetail = v.object({
  ...MessageView.entries,
  groupCount: number,
  groups: v.array(GroupDelivery),
})
export type MessageDetail = ShownBy<typeof MessageDetail>

export const MessageList = v.object({
  /** Changes when the topic is removed and created again. */
  topicId: number,
  /** The offset at which to continue; `end` is the offset after the newest message. */
  next: number,
  end: number,
  /** The number of messages between the requested offset and `next` that retention has removed. */
  goneCount: number,
  items: v.array(MessageView),
})
export type MessageList = ShownBy<typeof MessageList>

export const DeadLetter = v.object({ ...MessageView.entries, attempt: number, reason: string })
export type DeadLetter = ShownBy<typeof DeadLetter>

/**
 * A group's new offset, and an upper bound on the number of affected messages (messages are counted
 * regardless of their tags).
 */
export const Move = v.object({ offset: number, count: number })
export type Move = ShownBy<typeof Move>

/**
 * The replica on one cluster node. A write is confirmed once it is stored on all `complete`
 * (in-sync) replicas.
 */
export const ReplicaView = v.object({
  node: string,
  state: v.picklist(['complete', 'copying', 'behind', 'away']),
  /** Why the replica is behind. */
  problem: string,
})
export type ReplicaView = ShownBy<typeof ReplicaView>

/** A damaged file. If no record was lost, the file was restored from its checksums. */
export const DamagedFile = v.object({ file: string, ranges: string, lostRecordCount: number })
export type DamagedFile = ShownBy<typeof DamagedFile>

export const LostMessage = v.object({
  topic: string,
  state: v.picklist(['stored', 'delayed', 'half']),
  offset: v.nullable(number),
  /** When the message was published or was due; 0 if this time was also lost. */
  at: number,
  /** `id` and `keys` are read from the damaged bytes, so they may be wrong or empty. */
  id: string,
  keys: strings,
  /** The groups that had not finished the message. */
  groups: strings,
})
export type LostMessage = ShownBy<typeof LostMessage>

export const Quarantined = v.object({
  files: v.array(DamagedFile),
  /** The first 500 of the `lostCount` messages. */
  lost: v.array(LostMessage),
  lostCount: number,
  /** The directory with the damaged bytes and the full list; empty if nothing was changed. */
  keptIn: string,
})
export type Quarantined = ShownBy<typeof Quarantined>
