/**
 * The status of consumer groups, and the incidents of the queue. Both are computed synchronously
 * from memory. Values that need a disk read or elapsed time are sampled once a second.
 */
import type { Incident } from '@settee/boot/internal'
import { oneLine, several, type Task } from '@settee/kit/internal'
import type { GroupView } from '../api.ts'
import { rpcTarget, type Policy, type Subscription } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { entryAt } from '../core/topic-index.ts'
import type { Broker } from '../server/broker.ts'
import { onDeadLetterOf } from '../server/group-rules.ts'
import { describeRemedy, leftoverIncidents } from './leftover-incidents.ts'
import { findFailureWarning, limitIncidents } from './limit-incidents.ts'
import { closureOf, describePause, subscriptionPauseOf } from '../core/operator-options.ts'
import { suggestCommand } from '../core/suggested-command.ts'
import { mqMessages } from '../message-catalog.ts'

type QueueIncident = Omit<Incident, 'module'>

interface Samples {
  /**
   * When the group last had a consumer or had no lag (in queue time), and its delivery count at
   * that time.
   */
  served: { readonly atMs: number; readonly count: number }
  /**
   * When the message at the cursor was stored. It is sampled only if the message's page is not in
   * memory.
   */
  next?: { readonly cursor: number; readonly at: number }
  topReason?: { readonly version: string; readonly reason: string }
}

/**
 * How long a group may have no consumers, or a half message may stay undecided, before that becomes
 * an incident. This is longer than a typical deployment takes.
 */
export const incidentDelayMs = 5 * 60_000
/** How long a topic may be closed to producers, as for maintenance, without an incident. */
export const closedDelayMs = 3_600_000
/** This many consecutive timeouts of a target raise an incident. */
const maxTargetTimeouts = 3
/**
 * Time that a timed-out handler may keep blocking its order key before that becomes an incident.
 */
const overdueMs = 60_000
const maxNamedConsumers = 20
const maxListedFailures = 5
const maxComparedReasons = 2000

export class QueueMonitor {
  /** Keyed by policy object, so a new target starts without timeouts. */
  readonly #targetTimeouts = new WeakMap<Policy, number>()
  readonly #broker: Broker
  readonly #samples = new WeakMap<Subscription, Samples>()
  /** When each topic was first seen closed to producers, in queue time. */
  readonly #closedTimes = new WeakMap<Topic, number>()
  /** Start times by incident id. */
  #incidentStartTimes = new Map<string, number>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** Samples all topics and groups. Call it every second. */
  async sample(): Promise<void> {
    const { state, store } = this.#broker
    for (const topic of state.topics.values()) {
      const closedTo = closureOf(state, topic.name)
      if (closedTo === undefined || closedTo === 'consumers') this.#closedTimes.delete(topic)
      else if (!this.#closedTimes.has(topic)) this.#closedTimes.set(topic, store.steadyMs)
    }
    for (const subscription of state.subscriptions.values()) {
      const { topic, cursor, totals } = subscription
      const samples = this.#samplesOf(subscription)
      // A consumer that does not use long polling is rarely waiting when the sample is taken, so
      // only the delivery count shows that it exists.
      const hasProgressed = subscription.lag === 0 || totals.delivered !== samples.served.count
      const isPaused = subscriptionPauseOf(state, subscription) !== undefined
      const isServed = !isPaused && this.#broker.consumersOf(subscription).size > 0
      if (hasProgressed || isServed || store.isHeld()) {
        samples.served = { atMs: store.steadyMs, count: totals.delivered }
      }
      const page = topic.pageFrom(cursor)
      if (page === undefined || page.entries !== undefined || samples.next?.cursor === cursor)
        continue
      // Ignore a read error here: the dispatcher reports an unreadable page when a consumer needs
      // that page.
      const loadedPage = await store.peek(page).catch(() => undefined)
      const at = loadedPage ? entryAt(loadedPage, Math.max(cursor, page.offset)).at : page.newestAt
      samples.next = { cursor, at }
    }
  }

  groupOf(subscription: Subscription): GroupView {
    const { topic, group, lag, leases, policy } = subscription
    const now = this.#broker.store.clock.now()
    const counts = { ready: lag - leases.open.size, leased: 0, waiting: 0 }
    let readyAt = Math.min(this.#cursorMessageTime(subscription), now)
    let oldestAt = readyAt
    const failures = []
    for (const { phase, at, offset, attempt, reason } of leases.open.values()) {
      if ((reason !== '' || attempt > 1) && failures.length < maxListedFailures) {
        failures.push({ offset, attempt, reason: oneLine(reason) })
      }
      oldestAt = Math.min(oldestAt, at)
      if (phase === 'ready') readyAt = Math.min(readyAt, at)
      if (phase === 'ready' || phase === 'leased' || phase === 'waiting') counts[phase]++
    }
    const consumers = [...this.#broker.consumersOf(subscription)].toSorted()
    const pausedBy = subscriptionPauseOf(this.#broker.state, subscription)
    return {
      topic: topic.name,
      group,
      lag,
      lagMs: Math.round(now - oldestAt),
      deadCount: leases.dead.size,
      leasedCount: counts.leased,
      retryingCount: counts.waiting,
      readyCount: counts.ready,
      readyMs: Math.round(now - readyAt),
      acknowledgedTotal: subscription.totals.acknowledged,
      consumerCount: consumers.length,
      consumers: consumers.slice(0, maxNamedConsumers),
      failures,
      ...(pausedBy && { pausedBy }),
      ...policy,
      target: showTarget(policy.target),
      ...(policy.target && { onDeadLetter: onDeadLetterOf(this.#broker.store, subscription) }),
    }
  }

  /** @param count the consecutive calls to the policy's target that have timed out. */
  readonly onTargetTimeouts = (policy: Policy, count: number): void => {
    this.#targetTimeouts.set(policy, count)
  }

  incidents(): readonly QueueIncident[] {
    const groupIncidents = this.#broker.state.subscriptions
      .values()
      .flatMap((one) => this.#groupIncidents(one))
    const incidents = [
      ...this.#queueIncidents(),
      ...this.#halfMessageIncidents(),
      ...this.#topicIncidents(),
      ...this.#closedIncidents(),
      ...leftoverIncidents(this.#broker),
      ...groupIncidents,
      ...limitIncidents(this.#broker.store),
    ].map((incident) => ({
      ...incident,
      since: this.#incidentStartTimes.get(incident.id) ?? incident.since,
    }))
    this.#incidentStartTimes = new Map(incidents.map(({ id, since }) => [id, since]))
    return incidents
  }

  *#queueIncidents(): Generator<QueueIncident> {
    const { retention, state } = this.#broker
    for (const [problemKey, { message: problem, since }] of retention.problems) {
      const message = `queue failure: ${problem}; the queue retries automatically and recovers when the cause is fixed`
      yield {
        ...this.#incident('problem', { problem }, message),
        id: `mq:problem:${problemKey}`,
        since,
      }
    }
    for (const { topic, group, former, message } of this.#broker.newGroups.waiting()) {
      yield { ...this.#incident('renamed', { topic, group, former }, message), page: pageOf(topic) }
    }
    for (const { topic, group, former, message } of this.#broker.newGroups.doubling()) {
      yield this.#incident('doubling', { topic, group, former }, message)
    }
    // An unused queue raises no incident for lack of space.
    const shortage = state.topics.size > 0 && retention.shortage
    if (shortage)
      yield this.#incident('full', { shortage }, `the queue rejects new messages: ${shortage}`)
    for (const topic of state.topics.values()) {
      const topicShortage = retention.shortageOf(topic)
      if (topicShortage === undefined) continue
      const remedy = describeRemedy(this.#broker, topic)
      yield this.#incident(
        'topicFull',
        { topic: topic.name, remedy },
        `the topic rejects new messages: ${topicShortage} (${remedy})`,
      )
    }
  }

  /** Reports topics without groups, because retention would delete their messages unread. */
  *#topicIncidents(): Generator<QueueIncident> {
    const { state, store } = this.#broker
    const waitMs = Math.min(incidentDelayMs, store.limits.retentionMs / 2)
    for (const topic of state.topics.values()) {
      if (topic.subscriptions.size > 0 || this.#broker.broadcasts.hasReader(topic)) continue
      const count = topic.end - topic.finishedCount
      // Uses the wall clock, as retention does.
      if (count === 0 || store.clock.now() - storedAt(topic, topic.end - count) < waitMs) continue
      const message =
        `topic "${topic.name}" has ${several(count, 'message')} but no consumer group, so retention will ` +
        'delete them; start a consumer, or remove the topic if it is not needed'
      yield this.#incident('unsubscribed', { topic: topic.name, count }, message)
    }
  }

  /** A Java producer only reports that such a topic has no route, and sends nothing to refuse. */
  *#closedIncidents(): Generator<QueueIncident> {
    const { state, store } = this.#broker
    for (const topic of state.topics.values()) {
      const sinceMs = this.#closedTimes.get(topic)
      if (sinceMs === undefined || store.steadyMs - sinceMs < closedDelayMs) continue
      const values = { topic: topic.name, command: suggestCommand('open', topic.name) }
      const message = `${mqMessages.format('mq.closedToProducers', values)}, or remove it if it is no longer used`
      yield this.#incident('closed', values, message, sinceMs)
    }
  }

  *#halfMessageIncidents(): Generator<QueueIncident> {
    const { state, store } = this.#broker
    const beforeMs = store.steadyMs - incidentDelayMs
    const undecidedHalves = state.halves.values().filter(({ checkAtMs }) => checkAtMs <= beforeMs)
    for (const [topic, halves] of Map.groupBy(undecidedHalves, (half) => half.topic.name)) {
      const count = halves.length
      const message =
        `no producer has committed or rolled back ${several(count, 'transactional message')} of topic "${topic}"; ` +
        'start a producer, or list them with `settee mq halves` and decide with `settee mq end-half` or `end-halves`'
      yield this.#incident('undecided', { topic, count }, message, halves[0]!.checkAtMs)
    }
  }

  *#groupIncidents(subscription: Subscription): Generator<QueueIncident> {
    const { steadyMs } = this.#broker.store
    const { group, leases } = subscription
    const topic = subscription.topic.name
    yield* this.#deadLetterIncidents(subscription)
    yield* this.#unknownBodyIncidents(subscription)
    if (this.#isJammed(subscription)) {
      const message =
        `group "${group}" receives no new messages of topic "${topic}", because ${leases.size} messages have failed ` +
        'or are blocked by a failed message; fix the cause, then redrive or discard the dead letters, or raise --mq.max-pending and --mq.max-pending-total'
      yield this.#incident('jammed', { topic, group, count: leases.size }, message)
    } else {
      const warning = findFailureWarning(this.#broker.store, subscription)
      if (warning) yield this.#incident('manyFailures', warning.values, warning.message)
    }
    const { policy } = subscription
    if ((this.#targetTimeouts.get(policy) ?? 0) >= maxTargetTimeouts && leases.open.size > 0) {
      const target = showTarget(policy.target)
      const message =
        `the target ${target} of group "${group}" does not respond in time, so messages of topic "${topic}" wait; ` +
        'check that service, and the queue retries automatically'
      yield this.#incident('targetHangs', { topic, group, target }, message)
    }
    const overdueTask = leases.leased
      .values()
      .find((task) => steadyMs - (this.#broker.overdueSince(task) ?? steadyMs) >= overdueMs)
    if (overdueTask !== undefined) {
      const { offset, consumer } = overdueTask
      const message =
        `a handler of ${consumer} is still running after its timeout, which blocks message @${offset} of ` +
        `topic "${topic}" and all later messages with the same order key; restart that process`
      const sinceMs = this.#broker.overdueSince(overdueTask)
      yield this.#incident('overdue', { topic, group, offset, consumer }, message, sinceMs)
    }
    if (subscription.heldFrom !== Infinity) yield* this.#waitIncidents(subscription)
  }

  *#deadLetterIncidents(subscription: Subscription): Generator<QueueIncident> {
    const {
      topic: { name: topic },
      group,
      leases,
    } = subscription
    const [firstDeadLetter] = leases.dead.values()
    if (firstDeadLetter === undefined) return
    const [count, reason] = [leases.dead.size, this.#mostFrequentReasonOf(subscription)]
    const reasonSuffix =
      reason === '' ? '' : ` (${count === 1 ? '' : 'most common reason: '}${reason})`
    const message =
      `group "${group}" has ${several(count, 'dead letter')} of topic "${topic}"${reasonSuffix}; ` +
      `fix the cause, then run \`${suggestCommand('redrive', topic, group)}\``
    yield this.#incident('dead', { topic, group, count, reason }, message, firstDeadLetter.dueMs)
    if (leases.heldCount === 0) return
    const heldMessage =
      `dead letters of group "${group}" hold back ${several(leases.heldCount, 'later message')} of their order keys in ` +
      `topic "${topic}"; redrive or discard what \`${suggestCommand('dead-letters', topic, group)}\` lists`
    yield this.#incident('held', { topic, group, count: leases.heldCount }, heldMessage)
  }

  *#unknownBodyIncidents(subscription: Subscription): Generator<QueueIncident> {
    const [first, ...others] = this.#broker.listUnknownBodies(subscription)
    if (first === undefined) return
    const [topic, { group }] = [subscription.topic.name, subscription]
    const [count, offset, reason] = [others.length + 1, first.offset, oneLine(first.reason)]
    const message =
      `no running consumer of group "${group}" understands ${several(count, 'message')} of topic "${topic}", such as @${offset} (${reason}); ` +
      `deploy a consumer whose schema accepts such bodies, or run \`${suggestCommand('discard', topic, group)} --rejected\``
    yield this.#incident('unknownBody', { topic, group, count, offset, reason }, message)
  }

  /** Reports messages that wait for a consumer, or for the end of a pause. */
  *#waitIncidents(subscription: Subscription): Generator<QueueIncident> {
    const { atMs } = this.#samplesOf(subscription).served
    if (this.#broker.store.steadyMs - atMs < incidentDelayMs) return
    const { topic, group, lag, readyCount, pausedBy } = this.groupOf(subscription)
    if (pausedBy !== undefined && lag > 0) {
      const remedy = describePause(pausedBy, topic, group)
      const message = `group "${group}" cannot receive ${several(lag, 'message')} of topic "${topic}": ${remedy}`
      yield this.#incident('paused', { topic, group, count: lag, remedy }, message, atMs)
    } else if (readyCount > 0) {
      const message =
        `group "${group}" has no consumer for ${several(lag, 'message')} of topic "${topic}"; ` +
        'start a consumer, or unsubscribe the group if it is no longer used'
      yield this.#incident('unserved', { topic, group, count: lag }, message, atMs)
    }
  }

  /**
   * A long backlog for one order key also reaches the task limit, but the group does not count as
   * jammed while that backlog makes progress.
   */
  #isJammed(subscription: Subscription): boolean {
    const { leases, cursor, topic } = subscription
    if (this.#broker.store.taskCapacityFor(subscription, 1) > 0 || cursor === topic.end)
      return false
    const isFirstAttempt = ({ phase, attempt }: Task): boolean =>
      (phase === 'ready' && attempt === 0) || (phase === 'leased' && attempt === 1)
    return !leases.open.values().some(isFirstAttempt)
  }

  #incident(
    kind: string,
    values: Incident['values'] & { readonly topic?: string; readonly group?: string },
    message: string,
    sinceMs?: number,
  ): QueueIncident {
    const { clock, steadyMs } = this.#broker.store
    const page = pageOf(values.topic, values.group)
    const since = clock.now() - (steadyMs - (sinceMs ?? steadyMs))
    return { id: `mq:${kind}:${page}`, kind, message, values, since, page }
  }

  #mostFrequentReasonOf(subscription: Subscription): string {
    const samples = this.#samplesOf(subscription)
    const version = `${subscription.totals.dead} ${subscription.leases.dead.size}`
    if (samples.topReason?.version !== version) {
      // Reasons that differ only in digits, such as an id or an amount, count as the same.
      const tasksByReason = Map.groupBy(
        subscription.leases.dead.values().take(maxComparedReasons),
        ({ reason }) => reason.replaceAll(/\d+/g, ''),
      )
      const largestGroup = tasksByReason
        .values()
        .reduce((best, each) => (each.length > best.length ? each : best))
      samples.topReason = { version, reason: oneLine(largestGroup[0]!.reason) }
    }
    return samples.topReason.reason
  }

  /**
   * When the message at the cursor was stored. Until the message's page has been read, the result
   * is only an upper bound.
   */
  #cursorMessageTime(subscription: Subscription): number {
    const page = subscription.topic.pageFrom(subscription.cursor)
    if (page === undefined) return Infinity
    if (page.entries !== undefined)
      return entryAt(page, Math.max(subscription.cursor, page.offset)).at
    const { next } = this.#samplesOf(subscription)
    return next?.cursor === subscription.cursor ? next.at : page.newestAt
  }

  #samplesOf(subscription: Subscription): Samples {
    if (!this.#samples.has(subscription)) {
      const served = { atMs: this.#broker.store.steadyMs, count: subscription.totals.delivered }
      this.#samples.set(subscription, { served })
    }
    return this.#samples.get(subscription)!
  }
}

/**
 * An upper bound on the time at which a message was stored; 0 if retention has removed its page.
 */
function storedAt(topic: Topic, offset: number): number {
  const page = topic.pageOf(offset)
  return page?.entries === undefined ? (page?.newestAt ?? 0) : entryAt(page, offset).at
}

/** The path of a console page. */
export function pageOf(topic?: string, group?: string): string {
  const page = topic === undefined ? '/topics' : `/topics/${encodeURIComponent(topic)}`
  return group === undefined ? page : `${page}/groups/${encodeURIComponent(group)}`
}

/** Formats a target without the parts that may be secret. Also safe for an invalid target. */
export function showTarget(target: string): string {
  if (target === '' || target === 'none' || rpcTarget.test(target)) return target
  const url = URL.parse(target)
  if (url === null || url.origin === 'null') return '…'
  return url.href === `${url.origin}/` ? url.origin : `${url.origin}/…`
}
