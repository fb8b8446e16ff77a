/**
 * What memory keeps of an ended firing with a long history. The archive gets the whole firing.
 *
 *     continued            nothing, because the next generation has the id
 *     a large history      a trimmed copy, with the summary and the result
 *     a large result       stays until newer large results, of any job, exceed their budget
 */
import { callName } from './call-ids.ts'
import { payloadLengthOf } from './eviction/stored-rows.ts'
import { addToEnded, dropFromEnded, maxSmallResultLength } from './ended-lists.ts'
import { keptSignalIds, longStateOf, type LongFiring } from './long-history.ts'
import { lengthOf } from './history.ts'
import type { State } from './state.ts'

/** In characters. */
const maxUntrimmedLength = 2 ** 20
const largeResultBudget = 2 ** 26

export function retireLong(state: State, firing: LongFiring): void {
  const long = longStateOf(state)
  const { job, key, memory } = firing
  const isLarge = payloadLengthOf(firing) + lengthOf(firing) > maxUntrimmedLength
  if (memory.isContinued || isLarge) long.omittedAt = state.at
  if (memory.isContinued) return
  const name = callName(job.name, key)
  if (state.recentCalls.get(name) === undefined) state.recentCalls.set(name, firing.id)
  const kept = isLarge ? copyTrimmed(firing) : firing
  state.durables.set(name, kept)
  addToEnded(state, kept)
  if (memory.replyTag !== '') long.endedChildren.push(kept)
  if (memory.result.length > maxSmallResultLength) addLargeResult(state, kept)
}

function copyTrimmed(firing: LongFiring): LongFiring {
  // prettier-ignore
  const memory = {
    ...firing.memory, entries: [], signals: [], entriesLength: 0, signalsLength: 0, seen: 0, sizeBytes: 0,
    signalIds: firing.memory.signalIds.slice(-keptSignalIds), isTrimmed: true,
  }
  delete memory.rows
  const copy = { ...firing, payload: '', memory }
  copy.runs = firing.runs.map((run) => ({ ...run, firing: copy }))
  return copy
}

function addLargeResult(state: State, firing: LongFiring): void {
  const { largeResults } = longStateOf(state)
  largeResults.add(firing)
  let length = largeResults.values().reduce((sum, { memory }) => sum + memory!.result!.length, 0)
  for (const oldest of largeResults) {
    if (length <= largeResultBudget) return
    length -= oldest.memory!.result!.length
    dropFromEnded(state, oldest)
    state.long!.omittedAt = Math.max(state.long!.omittedAt, oldest.endedAt)
  }
}
