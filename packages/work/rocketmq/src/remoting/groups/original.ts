/**
 * Finds the original of a copy that a client has sent to its group's retry topic. Orderly Java
 * consumers make dead letters this way, and all others do it when their send-back has failed.
 */
import { hash53, type Task } from '@settee/kit/internal'
import { nameOf, readTopic } from '@settee/mq/internal/broker'
import type { Entry, Store, Subscription } from '@settee/mq/internal/broker'
import { sentIdOf, type Envelope } from '@settee/mq/internal/protocol'
import { queueOf } from '../queues.ts'
import { toPlain } from './pull-result.ts'
import { isRetryTask } from './tasks.ts'

export type Copy = Pick<Envelope, 'id' | 'tag' | 'keys' | 'properties' | 'body'>

/** How many messages of each queue are compared. A client holds at most 1000 by default. */
const maxComparedCount = 2048

/**
 * Several messages can have one id, so an unfinished one with equal content is preferred: one in the
 * failed attempt, or else the first.
 * @param attempt the attempt that has failed, counted from 1; 0 if unknown.
 */
export async function findOriginal(
  store: Store,
  subscription: Subscription,
  copy: Copy,
  attempt: number,
): Promise<number | undefined> {
  let inOtherAttempt: number | undefined
  let withSameBody: number | undefined
  let withSameId: number | undefined
  for await (const { offset, message } of listCandidates(store, subscription, copy)) {
    if (message instanceof Error || sentIdOf(message) !== copy.id) continue
    const plain = toPlain(message)
    withSameId ??= offset
    if (plain instanceof Error || Buffer.compare(plain.body, copy.body) !== 0) continue
    const task = subscription.taskAt(offset)
    const queue = queueOf(subscription.topic.queues, message, offset)
    const isOpen =
      task === undefined
        ? offset >= subscription.finishedEndOf(queue)
        : mayBeHeld(task, store.steadyMs)
    const isEqual = hasSameFields(message, copy)
    if (isOpen && isEqual) {
      if (attempt === 0 || attempt === currentAttemptOf(task)) return offset
      inOtherAttempt ??= offset
    }
    if (withSameBody === undefined || (isEqual && task !== undefined)) withSameBody = offset
  }
  return inOtherAttempt ?? withSameBody ?? withSameId
}

function mayBeHeld({ phase, dueMs }: Task, nowMs: number): boolean {
  return phase === 'leased' || phase === 'ready' || (phase === 'waiting' && dueMs <= nowMs)
}

/** A task counts an attempt when it is leased. */
function currentAttemptOf(task: Task | undefined): number {
  return task?.phase === 'leased' ? task.attempt : (task?.attempt ?? 0) + 1
}

/** The consumer may have added properties. */
function hasSameFields({ tag, keys, properties }: Envelope, copy: Copy): boolean {
  const values = new Map(copy.properties.map(({ name, value }) => [name, value]))
  return (
    tag === copy.tag &&
    keys.join(' ') === copy.keys.join(' ') &&
    properties.every(({ name, value }) => (values.get(name) ?? value) === value)
  )
}

/** The client has not committed the message, so it has a task, or is near its queue's offset. */
async function* listCandidates(
  store: Store,
  subscription: Subscription,
  { id, tag }: Copy,
): AsyncGenerator<{ offset: number; message: Envelope | Error }> {
  const { topic, retries, leases } = subscription
  const remembered = store.state.recent.find(nameOf(topic, id)) ?? -1
  const queued = leases.open
    .values()
    .filter((task) => !isRetryTask(task))
    .take(maxComparedCount)
  const withTask = [...retries.places.keys(), ...queued.map(({ offset }) => offset)]
  await store.durable()
  for (const offset of remembered < 0 ? withTask : [remembered, ...withTask]) {
    const [message] = await store.messagesAt(topic, [offset])
    yield { offset, message: message! }
  }
  const tagHash = hash53(tag)
  const accepts = (entry: Entry): boolean => entry.tag === tagHash
  for (let queue = 0; queue < topic.queues.count; queue++) {
    let offset = subscription.finishedEndOf(queue)
    for (let count = 0; count < maxComparedCount && offset < topic.end;) {
      const { items, next } = await readTopic(store, topic, {
        offset,
        queue,
        accepts,
        maxCount: 64,
      })
      yield* items
      count += Math.max(items.length, 1)
      offset = next
    }
  }
}
