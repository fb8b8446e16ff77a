/**
 * Finds the original of a copy that a client has sent to its group's retry topic. Orderly Java
 * consumers make dead letters this way, and all others do it when their send-back has failed.
 */
import { hash53 } from '@settee/kit/internal'
import type { Entry } from '../../core/entry.ts'
import { nameOf } from '../../core/state.ts'
import type { Subscription } from '../../core/subscription.ts'
import type { Envelope } from '../../protocol/message.ts'
import type { Store } from '../../server/store.ts'
import { readTopic } from '../../server/topic-reader.ts'
import { senderIdOf } from '../protocol/properties.ts'
import { toPlain } from './pull-result.ts'

export type Copy = Pick<Envelope, 'id' | 'tag' | 'body'>

/** How many messages of each queue are compared. A client holds at most 1000 by default. */
const maxComparedCount = 2048

/** Several messages can have one id, so the first with the same body is preferred. */
export async function findOriginal(
  store: Store,
  subscription: Subscription,
  copy: Copy,
): Promise<number | undefined> {
  let withSameId: number | undefined
  for await (const { offset, message } of listCandidates(store, subscription, copy)) {
    if (message instanceof Error || senderIdOf(message.id) !== copy.id) continue
    const plain = toPlain(message)
    if (!(plain instanceof Error) && Buffer.compare(plain.body, copy.body) === 0) return offset
    withSameId ??= offset
  }
  return withSameId
}

/** The client has not committed the message, so it is a retry, or near its queue's offset. */
async function* listCandidates(
  store: Store,
  subscription: Subscription,
  { id, tag }: Copy,
): AsyncGenerator<{ offset: number; message: Envelope | Error }> {
  const { topic, retries } = subscription
  const remembered = store.state.recent.find(nameOf(topic, id)) ?? -1
  const retried = [...retries.places.keys()]
  await store.durable()
  for (const offset of remembered < 0 ? retried : [remembered, ...retried]) {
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
