/**
 * Applies records to the state, both when they are appended and when they are replayed after a
 * restart. This file makes no decisions and reads no pages: a record contains everything that its
 * effect needs.
 */
import type { RecordPlace } from '@settee/journal/internal'
import type { Task, Work } from '@settee/kit/internal'
import { isUnknownBodyReason } from '../protocol/engine.ts'
import { copyToView, entryBytes, entryOf, readSegment, weightOf, type Entry } from './entry.ts'
import { markFailure, unmarkIfEnded } from './failure-marks.ts'
import type { Step } from './history.ts'
import { idUseOf } from './id-use.ts'
import { removeSuffix } from './message-id.ts'
import { exportKeyOf } from './position.ts'
import { fromChanges, resizeProgress, type Commit } from './queue-progress.ts'
import type { Content, LogRecord, RecordKind } from './records.ts'
import { isUnplacedDelivery } from './retry-places.ts'
import { endOf, nameOf, type Half, type QueueState } from './state.ts'
import { progressOf, Subscription } from './subscription.ts'
import { isLossReason } from './suspects.ts'
import { Topic } from './topic.ts'
import { producerGroupOf } from './queue-id.ts'

type Effect<Kind extends RecordKind> = (
  state: QueueState,
  content: Content<Kind>,
  at: number,
  place: RecordPlace,
) => void

/**
 * The outcome value in `state.recent` for a message that has not been committed, rolled back or
 * recalled.
 */
const notEnded = 2

export function applyRecord(state: QueueState, record: LogRecord, place: RecordPlace): void {
  state.steadyMs = record.steadyMs
  state.recent.advance(record.steadyMs)
  const { segmentTimes, firstSegment } = state
  // Also add times for skipped segments. A segment may contain no record, because the journal uses
  // some space each time it stops.
  while (firstSegment + segmentTimes.length < place.segment) segmentTimes.push(record.at)
  segmentTimes[place.segment - firstSegment] = record.at
  const effect = effects[record.kind] as Effect<RecordKind>
  effect(state, record.content, record.at, place)
}

const effects: { readonly [Kind in RecordKind]: Effect<Kind> } = {
  tick(state, { position }) {
    if (position !== undefined) state.positions.set(position.key, position)
  },
  topicAdded(state, { name }) {
    state.addTopic(new Topic(++state.lastId, name, state.pageLength))
  },
  topicRemoved(state, { topicId }) {
    const topic = state.topicsById.get(topicId)!
    for (const page of topic.pages.values()) state.unwritten.delete(page)
    state.topics.delete(topic.name)
    state.topicsById.delete(topicId)
    state.attributes.values.delete(topicId)
  },
  queuesSet(state, { topic: name, count, keptKeys }) {
    const topic = state.topics.get(name)!
    topic.queues.resize(count, topic.end, keptKeys)
    for (const one of topic.subscriptions.values())
      one.progress &&= resizeProgress(count, one.progress)
  },

  // ---- publishing ------------------------------------------------------------------------------

  message(state, { message, checkAfterMs, position }, at, place) {
    if (position !== undefined) state.positions.set(position.key, position)
    const { id, deliverAt } = message
    const topic = state.topics.get(message.topic)!
    const name = nameOf(topic, id, message.originTopic)
    const entry = entryOf(message, place, Math.max(at, deliverAt))
    // The id of a recalled message is being reused, and the earlier recall does not apply to this
    // message.
    if (state.recent.find(name) !== undefined) state.recent.set(endOf(name), notEnded)
    const idUse = idUseOf(message)
    if (idUse !== undefined) state.ids.set(name, topic.id, idUse, state.steadyMs)
    const sentId = removeSuffix(id)
    if (sentId !== id) state.markReused(topic, sentId)
    if (checkAfterMs > 0) {
      const half: Half = { topic, id, entry, checkAtMs: state.steadyMs + checkAfterMs }
      const group = producerGroupOf(message)
      if (group !== undefined) half.group = group
      state.halves.set(name, half)
      topic.heldBytes += weightOf(entry)
    } else if (deliverAt > at) {
      state.recent.set(name, -1 - state.delayed.add(topic.id, id, entry))
      topic.heldBytes += weightOf(entry)
      topic.delayedCount++
    } else {
      state.recent.set(name, topic.end)
      publish(state, topic, entry)
    }
  },
  due(state, { rows, attributes = [] }, at) {
    for (const attribute of attributes) state.applyAttribute(attribute)
    for (const row of rows) {
      const { topic, entry } = takeDelayed(state, row)
      publish(state, topic, { ...entry, at })
    }
  },
  recalled(state, { row, id }) {
    const { topic } = takeDelayed(state, row)
    recordOutcome(state, nameOf(topic, id), false, -1 - row)
    state.ids.delete(nameOf(topic, id), topic.id)
  },
  idRenewed({ ids, topicsById, steadyMs }, { topicId, id, contentHash }) {
    const topic = topicsById.get(topicId)
    // A repair may have lost the topic's record.
    if (topic) ids.set(nameOf(topic, id), topicId, { contentHash, isDerived: false }, steadyMs)
  },
  halfEnded(state, { name, isCommit }, at) {
    const { topic, entry } = state.halves.get(name)!
    state.halves.delete(name)
    recordOutcome(state, name, isCommit, 0)
    topic.heldBytes -= weightOf(entry)
    if (isCommit) publish(state, topic, { ...entry, at })
  },

  // ---- consuming -------------------------------------------------------------------------------

  subscribed(state, { topicId, group, policy, startsAtEnd }) {
    const topic = state.topicsById.get(topicId)!
    if (!topic.subscriptions.has(group)) {
      const subscription = new Subscription(++state.lastId, topic, group)
      subscription.cursor = startsAtEnd ? topic.end : (topic.pageFrom(0)?.offset ?? topic.end)
      state.addSubscription(subscription)
      state.revivalCount++
    }
    topic.subscriptions.get(group)!.policy = policy
    topic.version++
  },
  unsubscribed(state, { id }) {
    state.attributes.values.delete(id)
    const { topic, group, lag, leases, retries } = state.subscriptions.get(id)!
    topic.finishedCount = Math.max(topic.finishedCount, topic.end - lag - leases.dead.size)
    state.subscriptions.delete(id)
    for (const other of retries.end > 0 ? state.subscriptions.values() : [])
      if (other.group === group) other.retries.end = Math.max(other.retries.end, retries.end)
    state.positions.delete(exportKeyOf(id))
    topic.subscriptions.delete(group)
    topic.version++
  },
  admitted(state, { id, cursor, work, position, commit }, at) {
    const subscription = state.subscriptions.get(id)!
    if (position !== undefined) {
      state.positions.set(position.key, position)
      if (cursor < subscription.cursor) state.revivalCount++
      else subscription.totals.delivered += cursor - subscription.cursor
    }
    if (commit !== undefined) {
      if (cursor < subscription.cursor || isRevival(subscription, work, commit))
        state.revivalCount++
      applyCommit(state, subscription, commit, at)
    }
    if (work.length > 0 && subscription.cursor < subscription.heldFrom) state.revivalCount++
    subscription.cursor = cursor
    for (const one of work) subscription.leases.add(one)
  },
  committed(state, { id, cursor, work, changes }, at, place) {
    const commit = fromChanges(progressOf(state.subscriptions.get(id)!), changes)
    effects.admitted(state, { id, cursor, work, commit }, at, place)
  },
  leased(state, terms, at) {
    const { id, group, leases, totals, retries } = state.subscriptions.get(terms.id)!
    const step: Step = { kind: 'delivered', at, note: terms.consumer }
    for (const offset of terms.offsets) {
      const task = leases.open.get(offset)!
      leases.lease(task, terms)
      totals.delivered++
      totals.deliveredBytes += task.sizeBytes
      state.history.add(id, offset, step)
      retries.remove(offset)
    }
    if (terms.places !== undefined) retries.add(terms.places)
    else if (isUnplacedDelivery(terms.consumer, terms.dueMs - state.steadyMs))
      for (const one of state.subscriptions.values())
        if (one.group === group) one.retries.places.clear()
  },
  settled(state, outcome, at) {
    const { id, offset, kind, reason } = outcome
    const subscription = state.subscriptions.get(id)!
    const task = subscription.taskAt(offset)!
    subscription.leases.settle(task, outcome, state.steadyMs, subscription.policy.maxAttempts)
    if (kind !== 'release') subscription.retries.remove(offset)
    if (kind === 'ack') {
      subscription.totals.acknowledged++
      unmarkIfEnded(state, subscription, offset)
      state.history.add(id, offset, { kind: 'acknowledged', at, note: task.consumer })
    } else if (kind === 'release') {
      if (isLossReason(reason) || isUnknownBodyReason(reason)) task.reason = reason
      else if (isUnknownBodyReason(task.reason)) task.reason = ''
      state.history.add(id, offset, { kind: 'released', at, note: task.consumer })
    } else if (kind !== 'renew') {
      recordFailure(state, subscription, task, { kind: 'failed', at, note: reason })
    }
  },
  expired(state, { id, offset }, at) {
    const subscription = state.subscriptions.get(id)!
    const task = subscription.taskAt(offset)!
    subscription.leases.expire(task, state.steadyMs, subscription.policy.maxAttempts)
    subscription.retries.remove(offset)
    recordFailure(state, subscription, task, { kind: 'expired', at, note: task.consumer })
  },
  deadEnded(state, { id, offsets, how }, at) {
    const subscription = state.subscriptions.get(id)!
    const { leases } = subscription
    for (const offset of offsets) {
      const task = leases.dead.get(offset)!
      leases.remove(task)
      unmarkIfEnded(state, subscription, offset)
      if (how === 'revived') leases.add(task)
      state.history.add(id, offset, { kind: how, at, note: '' })
    }
    if (how === 'revived' && leases.holdsKeys) leases.reorder()
  },
  replayed(state, { id, offset }) {
    const subscription = state.subscriptions.get(id)!
    subscription.cursor = Math.min(subscription.cursor, offset)
    subscription.leases.keep((task) => task.offset < offset)
    for (const marked of subscription.notices.open.keys())
      unmarkIfEnded(state, subscription, marked)
    subscription.onMoved(offset)
    subscription.progress &&= { ...subscription.progress, replayedEnd: subscription.topic.end }
    state.revivalCount++
  },
  skipped(state, { id, offset }) {
    const subscription = state.subscriptions.get(id)!
    subscription.cursor = Math.max(subscription.cursor, offset)
    subscription.leases.keep((task) => task.offset >= offset || task.phase === 'dead')
    subscription.onMoved(Infinity)
  },

  // ---- storage locations -----------------------------------------------------------------------

  page(state, { topicId, offset, entries }, _at, place) {
    const topic = state.topicsById.get(topicId)!
    const page = topic.pages.get(offset)!
    const view = copyToView(entries, topic.pageLength * entryBytes)
    const segments = Array.from({ length: entries.length / entryBytes }, (_, i) =>
      readSegment(view, i * entryBytes),
    )
    page.entries = view
    page.oldestSegment = Math.min(...segments)
    page.newestSegment = Math.max(...segments)
    if (topic.isFull(page)) page.place = place
    state.unwritten.delete(page)
  },
  copy() {},
  delayedMoved(state, { row, place }) {
    state.delayed.move(row, place)
  },
  halfMoved(state, { name, place }) {
    const half = state.halves.get(name)!
    half.entry = { ...half.entry, ...place }
  },
  segmentDropped(state) {
    state.firstSegment++
    state.segmentTimes.shift()
    for (const topic of state.topics.values()) {
      for (const page of topic.pages.values()) {
        // A page is written after its messages, so the segment that holds the page is never dropped
        // before the segments that hold those messages.
        if (page.newestSegment >= state.firstSegment || !topic.isFull(page)) continue
        topic.pages.delete(page.offset)
        state.unwritten.delete(page)
      }
    }
  },
}

/** Whether a commit goes back, or comes with a task for a message that may be finished. */
function isRevival(
  subscription: Subscription,
  work: readonly Work[],
  { progress }: Commit,
): boolean {
  const before = subscription.progress?.offsets ?? []
  return work.length > 0 || before.some((offset, queue) => progress.offsets[queue]! < offset)
}

function applyCommit(
  state: QueueState,
  subscription: Subscription,
  { progress, consumer, acknowledged, acknowledgedBytes }: Commit,
  at: number,
): void {
  const { id, totals } = subscription
  subscription.progress = progress
  totals.delivered += acknowledged.length
  totals.deliveredBytes += acknowledgedBytes
  totals.acknowledged += acknowledged.length
  const step: Step = { kind: 'acknowledged', at, note: consumer }
  for (const offset of acknowledged) state.history.add(id, offset, step)
}

function publish(state: QueueState, topic: Topic, entry: Entry): void {
  const page = topic.append(entry)
  if (topic.isFull(page)) state.unwritten.set(page, topic)
}

/**
 * Stores the outcome first and the id second. The outcome therefore expires from `recent` first,
 * and a new message with the same id cannot inherit it.
 */
function recordOutcome(
  { recent }: QueueState,
  name: string,
  isCommit: boolean,
  location: number,
): void {
  recent.set(endOf(name), Number(isCommit))
  recent.set(name, location)
}

function takeDelayed(
  { delayed, topicsById }: QueueState,
  row: number,
): { topic: Topic; entry: Entry } {
  const topic = topicsById.get(delayed.topicIdAt(row))!
  const entry = delayed.entryAt(row)!
  delayed.remove(row)
  topic.heldBytes -= weightOf(entry)
  topic.delayedCount--
  return { topic, entry }
}

function recordFailure(
  state: QueueState,
  subscription: Subscription,
  task: Task,
  step: Step,
): void {
  const [{ history }, { id, totals }] = [state, subscription]
  totals.failed++
  history.add(id, task.offset, step)
  if (task.phase !== 'dead') return
  totals.dead++
  markFailure(state, subscription, task.offset)
  history.add(id, task.offset, { kind: 'dead', at: step.at, note: task.reason })
}
