/**
 * A commit that is a request of its own. RocketMQ stores any offset, so the late commit of a queue's
 * previous owner delivers finished messages again. Here a lower offset counts only if it is meant
 * as a reset, and a commit that does not count is refused.
 */
import type { Broker, Subscription } from '@settee/mq/internal/broker'
import type { Member, QueueReader } from './member.ts'
import type { PullContext } from './queue-pull.ts'
import { findLastMessage, hasMessageBetween } from './queue-search.ts'
import type { Reconnects } from './reconnects.ts'

export interface CommitTerms {
  /** Clients send their periodic commits one-way. */
  readonly isOneWay: boolean
  /** Whether the client has got this offset from a search by time. */
  readonly followsSearch: boolean
}

/** Returns the reason if the commit does not count. Does not wait for the disk. */
export async function applyCommit(
  { broker, committer, reconnects }: PullContext & { readonly reconnects: Reconnects },
  subscription: Subscription,
  reader: QueueReader,
  offset: number,
  terms: CommitTerms,
): Promise<string | undefined> {
  const { queue, hasPulled } = reader
  const differs = (from: number, to: number): Promise<boolean> =>
    hasMessageBetween(broker.store, subscription.topic, reader, { from, to })
  const reached = reachOf(reader, offset)
  const finishedEnd = subscription.finishedEndOf(queue)
  const isUsual = goesOn(reader, offset) && reached >= committedOf(subscription, queue)
  const isReset =
    terms.followsSearch ||
    (!isUsual &&
      !isPeriodic(reader, offset, terms) &&
      setsOffsets(broker, subscription, reader, terms))
  reader.postponedReset = undefined
  if (isReset && offset < finishedEnd && mayBeReconnecting(reconnects, reader, terms)) {
    reader.postponedReset = { subscription, offset, finishedEnd, moveCount: subscription.moveCount }
    if (!(await differs(offset, finishedEnd))) return undefined
    return 'a push consumer may be reconnecting; the reset of a script counts at its first heartbeat or its shutdown'
  }
  const mayRewind = isReset && reader.skipFinished(offset) === offset
  if (terms.followsSearch) reader.wasMoved = false
  if (!committer.add(subscription, reader, offset, mayRewind)) {
    const start = await committer.startOf(subscription, queue)
    if (!(await differs(Math.min(offset, start), Math.max(offset, start)))) return undefined
    return 'an operator has moved the group, and the client has not read the queue from there'
  }
  await committer.flush(subscription)
  await recoverOmissions(broker, subscription, reader, offset)
  if (isReset && !hasPulled && (await committer.startOf(subscription, queue)) < reader.lastCommit)
    return 'redriven or returned messages remain before the offset; use `settee mq skip`'
  if (isUsual || isReset) return undefined
  if (!(await differs(reached, Math.min(finishedEnd, subscription.finishedEndOf(queue)))))
    return undefined
  return 'the group has finished later messages, as is usual after a rebalance; to repeat them, use `settee mq replay`'
}

/** Call this for a heartbeat or a shutdown. A reset is void if its queue has moved meanwhile. */
export function settleResets({ committer }: PullContext, member: Member): void {
  const isScript = !(member.announcement?.isPush ?? member.pullsAsPush)
  for (const reader of member.readers.values().flatMap(({ queues }) => queues.values())) {
    if (reader.postponedReset === undefined) continue
    const { subscription, offset, finishedEnd, moveCount } = reader.postponedReset
    reader.postponedReset = undefined
    const isCurrent =
      subscription.moveCount === moveCount &&
      subscription.finishedEndOf(reader.queue) === finishedEnd
    if (isScript && isCurrent && committer.add(subscription, reader, offset, true))
      committer.flushInBackground(subscription)
  }
}

/** Whether both a script and a push consumer that has reconnected can send this commit. */
function mayBeReconnecting(
  reconnects: Reconnects,
  { parent, hasPulled }: QueueReader,
  terms: CommitTerms,
): boolean {
  const { announcement, group } = parent.member
  const isAnonymous = terms.isOneWay && !terms.followsSearch && !hasPulled && !announcement
  return isAnonymous && reconnects.isExpected(group)
}

/** The offset after the messages that a commit covers, with those that were left out. */
function reachOf(reader: QueueReader, offset: number): number {
  const repeated = goesOn(reader, offset) ? reader.committedEnd : 0
  return Math.max(reader.extend(offset), reader.skipFinished(offset), repeated)
}

function committedOf({ progress }: Subscription, queue: number): number {
  return progress?.offsets[queue] ?? 0
}

function isPeriodic(reader: QueueReader, offset: number, { isOneWay }: CommitTerms): boolean {
  return isOneWay && (goesOn(reader, offset) || reader.repeatsAnswer(offset))
}

function goesOn({ hasPulled, lastCommit }: QueueReader, offset: number): boolean {
  return hasPulled && lastCommit >= 0 && offset >= lastCommit
}

/**
 * A pull consumer commits only what it has received, and its new connection does not know which
 * messages were left out since. They would stay unfinished until the next one with its tags.
 */
async function recoverOmissions(
  { store }: Broker,
  subscription: Subscription,
  reader: QueueReader,
  offset: number,
): Promise<void> {
  const { deliveredEnd, queue, parent } = reader
  const { topic, policy } = subscription
  if (offset >= deliveredEnd || policy.tags.length === 0 || parent.member.hasRetryQueue) return
  const range = { from: offset, to: deliveredEnd }
  const wanted = await findLastMessage(store, topic, queue, range, (tag) => subscription.takes(tag))
  if (wanted !== undefined || reader.deliveredEnd !== deliveredEnd) return
  reader.deliveredEnd = offset
  reader.omittedEnd = Math.max(reader.omittedEnd, deliveredEnd)
}

/** Whether the application chooses the offsets of this client. */
function setsOffsets(
  broker: Broker,
  subscription: Subscription,
  { parent, hasPulled }: QueueReader,
  { isOneWay }: CommitTerms,
): boolean {
  const { announcement, pullsAsPush } = parent.member
  if (announcement !== undefined) return !announcement.isPush || (!isOneWay && !hasPulled)
  if (isOneWay && pullsAsPush) return false
  // Before its first heartbeat, a script looks like a consumer that has reconnected.
  return !isOneWay || hasPulled || broker.findRunning(subscription) === undefined
}
