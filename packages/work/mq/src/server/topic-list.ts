/** Tells a client with a wildcard subscription which topics exist. */
import { hash } from 'node:crypto'
import { sleep } from '@settee/kit/internal'
import type { TopicList } from '../protocol/engine.ts'
import type { Broker } from './broker.ts'
import type { TopicAccess } from './topic-access.ts'

const checkIntervalMs = 100
const maxWaitMs = 30_000

/** If the list has the given digest, waits until the number of topics changes, or for `waitMs`. */
export async function listTopics(
  { state, store: { clock } }: Broker,
  access: TopicAccess,
  request: { readonly prefix: string; readonly digest: string; readonly waitMs: number },
  signal: AbortSignal,
): Promise<TopicList> {
  const list = (): TopicList => {
    const names = [...state.topics.keys()].filter(
      (name) => name.startsWith(request.prefix) && access.check('consume', name) === undefined,
    )
    return { names, digest: hash('sha1', names.join(' ')) }
  }
  const current = list()
  if (current.digest !== request.digest) return current
  const topicCount = state.topics.size
  const endMs = clock.monotonic() + Math.min(request.waitMs, maxWaitMs)
  while (state.topics.size === topicCount && !signal.aborted && clock.monotonic() < endMs)
    await sleep(checkIntervalMs, clock)
  return list()
}
