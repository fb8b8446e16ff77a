/**
 * The progress of one group in one topic. The set of acknowledged messages is exact: every offset
 * before the cursor that has no task.
 *
 *     offset   0 1 2 3 4 5 6 7 8 9 …
 *              ✓ ✓ t ✓ ✓ t t │ not read yet        t: a task, open or dead
 *                            cursor
 *
 * A group that commits offsets may also have finished messages after the cursor; see
 * queue-progress.ts.
 */
import { hash53, Leases, type Task, type Work } from '@settee/kit/internal'
import { badOption, mqError } from '../errors.ts'
import { defaultBackoff, defaultMaxAttempts, maxLeaseOrDelayMs } from '../protocol/engine.ts'
import { checkText, maxPropertyBytes } from '../protocol/message.ts'
import {
  moveProgress,
  resizeProgress,
  toCommit,
  type Commit,
  type QueueProgress,
} from './queue-progress.ts'
import { RetryPlaces } from './retry-places.ts'
import type { Selection } from './selection.ts'
import { entryAt, queueAt, type Page, type TopicIndex } from './topic-index.ts'

export interface Policy extends Selection {
  readonly maxAttempts: number
  /**
   * The range of the retry delay, which doubles after each attempt. It applies to consumers that
   * have no backoff setting of their own: targets and RocketMQ clients.
   */
  readonly minBackoffMs: number
  readonly maxBackoffMs: number
  /** Where the queue pushes each message; empty if consumers pull them. */
  readonly target: string
}

export const defaultPolicy: Policy = {
  tags: [],
  maxAttempts: defaultMaxAttempts,
  minBackoffMs: defaultBackoff.minMs,
  maxBackoffMs: defaultBackoff.maxMs,
  target: '',
}

/** `rpc:shop.MailService/send`, with `:VERSION` before the slash unless the version is 1.0. */
export const rpcTarget =
  /^rpc:(?<name>[\w.$]+)(?::(?<version>[\w.-]+))?\/(?<method>[\w$]+)(?:\?namespace=(?<namespace>[^#&\s]+))?$/
const httpTarget = /^https?:\/\/[^\s/?#@]+(?:[/?]\S*)?$/
const maxTargetLength = 2000

/** @throws SETTEE_MQ_BAD_OPTION. */
export function checkPolicy({
  tags,
  filters,
  maxAttempts,
  minBackoffMs,
  maxBackoffMs,
  target,
}: Policy): void {
  // A remoting consumer may subscribe to every tag that its expression can contain.
  for (const tag of tags)
    if (tag === '' || tag.includes('||') || !tag.isWellFormed()) checkText('tag', tag)
  if (tags.join('').length > maxPropertyBytes) throw badOption('there are too many tags', 'tag')
  if (filters !== undefined && target !== '')
    throw badOption('a group with a target cannot have a filter; set its tags instead', 'target')
  checkRange('maxAttempts', maxAttempts, 1, 1_000_000)
  checkRange('minBackoffMs', minBackoffMs, 1, maxLeaseOrDelayMs)
  checkRange('maxBackoffMs', maxBackoffMs, minBackoffMs, maxLeaseOrDelayMs)
  const isHttpUrl = httpTarget.test(target) && URL.canParse(target)
  if (target.length <= maxTargetLength && (target === '' || isHttpUrl || rpcTarget.test(target)))
    return
  throw badOption(
    'target must be an RPC method such as rpc:shop.MailService/send, or an HTTP URL without credentials',
    'target',
  )
}

/** @throws SETTEE_MQ_BAD_OPTION. */
export function checkRange(name: string, value: number, min: number, max: number): void {
  if (Number.isInteger(value) && value >= min && value <= max) return
  throw badOption(`${name} must be a whole number from ${min} to ${max}, not ${value}`, name)
}

/** The index that a subscription reads, with the state that all groups of the topic share. */
export interface SubscribedTopic extends TopicIndex {
  /** By group. */
  readonly subscriptions: Map<string, Subscription>
  /** The lowest cursor of all groups; `end` if there is no group. */
  readonly slowestCursor: number
  /** Incremented when a subscription is created, changed or removed. */
  version: number
  /** The highest number of messages that any removed group had finished. */
  finishedCount: number
}

export class Subscription {
  readonly id: number
  readonly topic: SubscribedTopic
  readonly group: string
  readonly leases = new Leases()
  readonly retries = new RetryPlaces()
  /** A task for each dead letter that is marked for `onFailure`. Their leases are not stored. */
  readonly notices = new Leases()
  /** About how many open tasks wait for newer code, or behind such a task. It is not stored. */
  parkedCount = 0
  cursor = 0
  /** Retention keeps no unread message before this offset for the group; Infinity if released. */
  heldFrom = 0
  /** Whether its filters compare numbers by value. It is not stored: each receive sets it. */
  isByValue = false
  /** Defined once a consumer that commits offsets has joined. */
  progress: QueueProgress | undefined
  /** Counters since the subscription was created. */
  readonly totals = { delivered: 0, deliveredBytes: 0, acknowledged: 0, failed: 0, dead: 0 }
  #policy = defaultPolicy
  #moveCount = 0
  #tagHashes = new Set<number>()

  constructor(id: number, topic: SubscribedTopic, group: string) {
    this.id = id
    this.topic = topic
    this.group = group
  }

  get policy(): Policy {
    return this.#policy
  }

  set policy(policy: Policy) {
    this.#policy = policy
    this.#tagHashes = new Set(policy.tags.map(hash53))
  }

  /**
   * The number of unfinished messages, excluding dead letters. Messages whose tags the group does
   * not receive are counted until the cursor has moved past them.
   */
  get lag(): number {
    const { topic, cursor, leases, progress } = this
    const lag = topic.end - cursor + leases.open.size
    if (progress === undefined) return lag
    let countedTwice = 0
    for (const offset of [...leases.open.keys(), ...leases.dead.keys()]) {
      const page = offset >= cursor ? topic.pageOf(offset) : undefined
      if (page?.entries && offset >= progress.offsets[queueAt(topic, page, offset)]!) countedTwice++
    }
    return lag - progress.aheadCount - countedTwice
  }

  /** The number of replays and skips since the queue started. It is not stored. */
  get moveCount(): number {
    return this.#moveCount
  }

  /** Applies a replay or a skip to the committed offsets: none stays beyond `maxOffset`. */
  onMoved(maxOffset: number): void {
    this.progress &&= moveProgress(this.progress, maxOffset)
    this.#moveCount++
    for (const offset of this.retries.places.keys())
      if (!this.leases.open.has(offset)) this.retries.remove(offset)
  }

  /** The messages of `queue` before this offset are finished, unless they have a task. */
  finishedEndOf(queue: number): number {
    return Math.max(this.cursor, this.progress?.offsets[queue] ?? 0)
  }

  taskAt(offset: number): Task | undefined {
    return this.leases.open.get(offset) ?? this.leases.dead.get(offset)
  }

  /**
   * Whether the task is ready for delivery. False for a task that a replay or a skip has replaced.
   */
  isReady(task: Task): boolean {
    return task.phase === 'ready' && this.leases.open.get(task.offset) === task
  }

  /** Whether the group's tags include a tag hash. A group with SQL92 filters takes all tags. */
  takes(tag: number): boolean {
    return this.#tagHashes.size === 0 || this.#tagHashes.has(tag)
  }

  /**
   * Returns this group's messages after the cursor on `page`, and the cursor position after them.
   */
  lookAhead(
    page: Page,
    firstSegment: number,
    maxCount: number,
    before = Infinity,
  ): { cursor: number; work: Work[]; commit?: Commit } {
    const { progress } = this
    const work: Work[] = []
    let passedCount = 0
    const end = Math.min(this.topic.endOf(page), before)
    let offset = Math.max(this.cursor, page.offset)
    for (; offset < end && work.length < maxCount; offset++) {
      if (progress !== undefined) {
        const isCommitted = offset < progress.offsets[queueAt(this.topic, page, offset)]!
        if (isCommitted) passedCount++
        if (isCommitted || this.taskAt(offset) !== undefined) continue
      }
      const { segment, tag, order, sizeBytes, at } = entryAt(page, offset)
      if (segment >= firstSegment && this.takes(tag)) work.push({ offset, order, sizeBytes, at })
    }
    if (progress === undefined || progress.aheadCount === 0) return { cursor: offset, work }
    const isPastAll = offset >= Math.max(...progress.offsets)
    const aheadCount = isPastAll ? 0 : Math.max(progress.aheadCount - passedCount, 0)
    return { cursor: offset, work, commit: toCommit({ ...progress, aheadCount }) }
  }

  /** @param callCount the value of the mark, which is empty if it was removed. */
  onFailureMark(offset: number, callCount: string): void {
    const { notices } = this
    if (!notices.open.has(offset)) notices.add({ offset, order: 0, sizeBytes: 0, at: 0 })
    const notice = notices.open.get(offset)!
    if (callCount === '') notices.remove(notice)
    else notice.attempt = Number(callCount)
  }

  noticeReceiptOf(notice: Task): string {
    return noticePrefix + this.receiptOf(notice)
  }

  /** A receipt stays the same for the whole lease, including across renewals and restarts. */
  receiptOf({ offset, token }: Task): string {
    return `${this.id}.${offset}.${token}`
  }

  /**
   * Returns the task that a receipt may settle. Returns undefined if the receipt acknowledges a
   * message that is already finished, because the client may be retrying its acknowledgement.
   * @throws SETTEE_MQ_LEASE_LOST.
   */
  holderOf(receipt: string, isAck: boolean): Task | undefined {
    if (isNoticeReceipt(receipt)) return this.#noticeOf(receipt, isAck)
    const [, id, offset = 0, token = 0] = /^(\d+)\.(\d+)\.(\d+)$/.exec(receipt)?.map(Number) ?? []
    if (id === this.id && token > 0 && token <= this.leases.lastToken) {
      const task = this.taskAt(offset)
      // Accept a late acknowledgement of a dead letter: the work was done, so no operator is
      // needed.
      if (task?.token === token && (isAck || task.phase !== 'dead')) return task
      if (task === undefined && isAck && offset < this.cursor) return undefined
    }
    throw leaseLost(this.topic.name, this.group)
  }

  #noticeOf(receipt: string, isAck: boolean): Task | undefined {
    const notice = this.notices.open.get(Number(receipt.split('.')[1]))
    if (notice === undefined && isAck) return undefined
    if (notice !== undefined && notice.token > 0 && this.noticeReceiptOf(notice) === receipt)
      return notice
    throw leaseLost(this.topic.name, this.group)
  }
}

const noticePrefix = 'failure:'

/** Whether the receipt is that of a delivery for `onFailure`. */
export function isNoticeReceipt(receipt: string): boolean {
  return receipt.startsWith(noticePrefix)
}

/** The progress of a group, or the one with which it starts to commit offsets. */
export function progressOf({ progress, topic }: Subscription): QueueProgress {
  return progress ?? resizeProgress(topic.queues.count)
}

export function leaseLost(topic: string, group: string): Error {
  return mqError(
    'SETTEE_MQ_LEASE_LOST',
    `this consumer of group "${group}" has lost its lease on a message of topic "${topic}": the lease was not ` +
      'renewed in time, or the group was replayed or skipped; another attempt may be running',
  )
}
