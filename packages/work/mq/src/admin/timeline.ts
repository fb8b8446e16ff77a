/** Timeline events of the queue for a key, xid, message id, topic or group. */
import { hasPart, type TimelineEvent } from '@settee/boot/internal'
import { several } from '@settee/kit/internal'
import { mqMessages } from '../message-catalog.ts'
import type { GroupDelivery, MessageDetail } from '../api.ts'
import { toStoredTopic, toWrittenTopic } from '../protocol/topic-name.ts'
import type { Broker } from '../server/broker.ts'
import type { Store } from '../server/store.ts'
import { detailOf } from './messages.ts'
import type { Search } from './search.ts'
import { pageOf } from './queue-monitor.ts'

/** A timeline holds 500 events, which all services share. */
const maxEvents = 200

/**
 * The event text for each kind of history step, and for each delivery status that has no
 * corresponding step.
 */
const eventMessages: Readonly<Record<string, (group: string) => string>> = {
  acknowledged: (group) => `acknowledged by group "${group}"`,
  failed: (group) => `failed in group "${group}"`,
  expired: (group) => `not acknowledged in time by group "${group}"`,
  released: (group) => `released without an attempt by group "${group}"`,
  dead: (group) => `became a dead letter of group "${group}"`,
  revived: (group) => `redriven to group "${group}"`,
  discarded: (group) => `discarded for group "${group}"`,
  forwarded: (group) => `moved to the dead-letter topic of group "${group}"`,
  ready: (group) => `waiting for a consumer of group "${group}"`,
  blocked: (group) => `blocked in group "${group}" by an earlier message with the same order key`,
  leased: (group) => `being processed by a consumer of group "${group}"`,
  retrying: (group) => `waiting for a retry in group "${group}"`,
  skipped: (group) => `skipped by group "${group}"`,
  forgotten: (group) => `finished in group "${group}"; the outcome is no longer recorded`,
}

export async function timelineOf(
  broker: Broker,
  search: Search,
  key: string,
): Promise<TimelineEvent[]> {
  const { store } = broker
  const { messages, unseenCount } = await search.find(key)
  const now = store.clock.now()
  const events = [...eventsForName(store, key, now).take(maxEvents)]
  let count = unseenCount
  for (const message of messages) {
    if (events.length >= maxEvents) count++
    else events.unshift(...eventsForMessage(await detailOf(broker, message), now))
  }
  if (count === 0) return events
  const text = `${several(count, 'more message')} may match, but not all were searched or listed`
  const why = messages.length === 0 ? mqMessages.format('mq.searchIncomplete') : ''
  const values = { count }
  return [
    ...events,
    { at: now, kind: 'unseen', message: text, subject: 'mq', why, values, page: '' },
  ]
}

function* eventsForName({ state }: Store, key: string, at: number): Generator<TimelineEvent> {
  const topicName = toStoredTopic(key)
  const isNamed = (name: string): boolean =>
    name === topicName || hasPart(toWrittenTopic(name), key)
  for (const { name, end: count } of state.topics.values().filter((one) => isNamed(one.name))) {
    const message = `topic with ${several(count, 'message')} in total`
    const subject = toWrittenTopic(name)
    yield { at, kind: 'topic', message, subject, why: '', values: { count }, page: pageOf(name) }
  }
  for (const { topic, group, lag, leases } of state.subscriptions.values()) {
    if (topic.name !== topicName && !hasPart(group, key)) continue
    const dead = leases.dead.size
    yield {
      at,
      kind: 'group',
      message: `consumer group with a lag of ${several(lag, 'message')} and ${several(dead, 'dead letter')}`,
      subject: `${toWrittenTopic(topic.name)} → ${group}`,
      why: '',
      values: { lag, dead },
      page: pageOf(topic.name, group),
    }
  }
}

function* eventsForMessage(detail: MessageDetail, now: number): Generator<TimelineEvent> {
  const { topic, state, offset, at, problem } = detail
  const name = offset === null ? detail.id : `@${offset}`
  const [producer = ''] = detail.producer.split('@', 1)
  const page = `${pageOf(topic)}/messages/${encodeURIComponent(name)}`
  const baseEvent = {
    at,
    subject: `${toWrittenTopic(topic)} ${name}`,
    why: problem,
    values: { producer },
    page,
  }
  const sentText = producer === '' ? 'sent' : `sent by "${producer}"`
  if (state === 'delayed') {
    const text = `${sentText} for delayed delivery`
    yield { ...baseEvent, at: Math.min(detail.bornAt || now, now), kind: state, message: text }
    yield { ...baseEvent, kind: 'due', message: 'will be delivered' }
  } else {
    const text =
      state === 'half' ? `${sentText} in a transaction, not yet committed or rolled back` : sentText
    yield { ...baseEvent, kind: state, message: text }
  }
  for (const delivery of detail.groups) {
    const { group, status } = delivery
    for (const { kind, note, ...step } of stepsOf(delivery, at)) {
      yield {
        ...baseEvent,
        ...step,
        kind,
        message: eventMessages[kind]!(group),
        why: kind === 'failed' || kind === 'dead' ? note : '',
        values: { group },
        page: kind === 'dead' && status === 'dead' ? pageOf(topic, group) : page,
      }
    }
  }
}

/**
 * Omits `delivered` steps, because each outcome implies a delivery. Consecutive failures are then
 * adjacent, and the timeline can merge them into one event.
 */
function stepsOf(
  { steps, status, reason }: GroupDelivery,
  storedAt: number,
): GroupDelivery['steps'] {
  const outcomes = steps.filter(({ kind }) => kind !== 'delivered')
  if (status === 'filtered' || status === outcomes.at(-1)?.kind) return outcomes
  return [...outcomes, { at: steps.at(-1)?.at ?? storedAt, kind: status, note: reason }]
}
