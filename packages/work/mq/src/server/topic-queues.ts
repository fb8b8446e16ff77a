/** Sets the number of queues of a topic. The rules are in core/queue-layout.ts. */
import { pinnedCountName } from '../core/operator-options.ts'
import { defaultQueueCount, maxQueueCount } from '../core/queue-id.ts'
import { KeyFilterBuilder } from '../core/queue-layout.ts'
import { checkRange } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { entryAt } from '../core/topic-index.ts'
import { mqError } from '../errors.ts'
import type { Broker } from './broker.ts'
import type { Store } from './store.ts'

/**
 * Creates the topic if needed, and resolves when the number is on disk.
 * @throws SETTEE_MQ_BAD_OPTION, _FULL, _REFUSED.
 */
export async function setQueueCount(
  broker: Pick<Broker, 'store' | 'openTopic'>,
  name: string,
  count: number,
): Promise<void> {
  const { store } = broker
  checkRange('queues', count, 1, maxQueueCount)
  const current = store.state.topics.get(name)?.queues.count ?? defaultQueueCount
  const topic = broker.openTopic(name)
  if (count !== current) await resize(store, topic, count)
  await store.durable()
}

/** Keeps senders from changing an operator's number, as they may until the first message. */
export function pinQueueCount(store: Store, name: string): void {
  const topic = store.state.topics.get(name)
  if (topic?.isUnused) store.setAttribute(topic.id, pinnedCountName, 'true')
}

/** Sends go on while it reads the index. It does not wait between the last page and the record. */
async function resize(store: Store, topic: Topic, count: number): Promise<void> {
  checkResize(store, topic, count)
  const keys = new KeyFilterBuilder(topic.queues)
  for (let page = topic.pageFrom(0); page; page = topic.pageFrom(topic.endOf(page))) {
    const loaded = page.entries === undefined ? await store.peek(page) : page
    for (let offset = page.offset; loaded && offset < topic.endOf(page); offset++)
      keys.add(entryAt(loaded, offset).order)
  }
  checkResize(store, topic, count)
  if (count !== topic.queues.count)
    store.append('queuesSet', { topic: topic.name, count, keptKeys: keys.finish() })
}

function checkResize({ state }: Store, topic: Topic, count: number): void {
  if (!state.topicsById.has(topic.id))
    throw mqError('SETTEE_MQ_NOT_FOUND', `topic "${topic.name}" has been removed`)
  if (topic.mayResize(count)) return
  throw mqError(
    'SETTEE_MQ_REFUSED',
    `topic "${topic.name}" has ${topic.queues.count} queues and has had messages, so it cannot shrink to ${count}; ` +
      `ask for ${topic.queues.count} or more, or create another topic`,
  )
}
