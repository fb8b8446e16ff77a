/** The history that a workflow hands to an activity, a child or its next generation. */
import type { Instance } from './instance.ts'
import { propagatedHistory } from './messages.ts'

/** The scope that includes what the workflow has itself received. */
const lineage = 2

export function readReceivedHistory({ start }: Instance): Buffer | undefined {
  return start.propagated === undefined ? undefined : Buffer.from(start.propagated, 'base64')
}

/** As in Dapr, the next generation gets the scope that this one has received. 0 means none. */
export function readReceivedScope(instance: Instance): number {
  const received = readReceivedHistory(instance)
  return received === undefined ? 0 : propagatedHistory.decode(received).scope
}

/** @param eventCount the length of the past before the actions of the caller's turn. */
export function propagate(
  instance: Instance,
  scope: number | undefined,
  eventCount = instance.lastTurnEnd,
): Buffer | undefined {
  if (!scope) return undefined
  const received = scope === lineage ? readReceivedHistory(instance) : undefined
  const earlier = received === undefined ? [] : propagatedHistory.decode(received).chunks
  const { identity, start, past } = instance
  const own = { ...identity, name: start.name, events: past.slice(0, eventCount) }
  return propagatedHistory.encode({ scope, chunks: [...earlier, own] })
}
